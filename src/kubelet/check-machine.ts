import { isIP } from "node:net";
import { gatesOf } from "../api/features/gates.ts";
import { UsageError } from "../api/options/usage-error.ts";
import { canLimit, cgroups, cgroupsError } from "../platform/linux/cgroup.ts";
import type { Logger } from "../platform/log.ts";
import { givenIPs } from "./node/addresses.ts";
import type { Machine } from "./node/machine.ts";
import type { KubeletSettings } from "./settings.ts";

function checkLimits(o: KubeletSettings, machine: Machine, log: Pick<Logger, "warn">): void {
  const hasHugePages = Object.values(machine.hugePages).some((bytes) => bytes > 0);
  const needed = ["cpu", "memory", ...(hasHugePages ? ["hugetlb"] : [])];
  const lacking = needed.filter((controller) => !canLimit(controller));
  if (lacking.length === 0) return;
  const reason = cgroupsError() ?? "the cgroup controller is missing";
  if (!o.allowUnenforcedLimits)
    throw new UsageError(
      `cannot enforce the ${lacking.join(" and ")} limits of pods (${reason}): to run pods without them, add --allow-unenforced-limits`,
    );
  log.warn("Pods run without some of their limits", { controllers: lacking.join(), reason });
}

/** Throws if the machine cannot support a setting, and logs the settings that have no effect. */
export function checkMachine(
  o: KubeletSettings,
  machine: Machine,
  log: Pick<Logger, "warn">,
): void {
  if (o.failSwapOn && machine.info.swap)
    throw new UsageError(
      "running with swap on is not supported, please disable swap! or set --fail-swap-on flag to false",
    );
  if (o.memorySwapBehavior === "LimitedSwap" && cgroups().version === 1)
    log.warn("LimitedSwap requires cgroup v2; containers get no swap beyond their memory limit");
  if (
    (o.cpuManagerPolicy === "static" || o.memoryManagerPolicy === "Static") &&
    !canLimit("cpuset")
  )
    throw new UsageError(
      "the static CPU and memory manager policies need the cpuset cgroup controller, which this machine lacks or does not let the kubelet use",
    );
  if (o.podPidsLimit > 0 && !canLimit("pids"))
    throw new UsageError(
      "--pod-max-pids needs the pids cgroup controller, which this machine lacks or does not let the kubelet use",
    );
  checkLimits(o, machine, log);
  if (Object.keys(o.defaultPodSysctls).length > 0 && !gatesOf(o).enabled("DefaultPodSysctls"))
    log.warn(
      "--default-pod-sysctls is ignored: it needs Kubernetes 1.38, or the feature gate DefaultPodSysctls in 1.37",
    );
  if (o.nodeIP && givenIPs(o.nodeIP).length === 0 && !isIP(o.nodeIP))
    log.warn("--node-ip is ignored: it is not an IP address", { value: o.nodeIP });
  if (o.qosReserved.memory && !gatesOf(o).enabled("QOSReserved"))
    log.warn("--qos-reserved is ignored: it needs the feature gate QOSReserved");
}
