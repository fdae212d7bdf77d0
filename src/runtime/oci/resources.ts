// Converts the CRI's resource limits for the OCI runtime.
import type { LinuxContainerResources } from "../../rpc/gen/cri/runtime_pb.ts";
import type { OciResources } from "./types.ts";

const positive = (n: bigint | undefined) => (n !== undefined && n > 0n ? Number(n) : undefined);

/** Converts CRI resources to OCI resources, omitting unset values. */
export function toOciResources(r: LinuxContainerResources | undefined): OciResources {
  const out: OciResources = {};
  if (r === undefined) return out;
  const memory = positive(r.memoryLimitInBytes);
  const swap = positive(r.memorySwapLimitInBytes);
  if (memory !== undefined || swap !== undefined) out.memory = { limit: memory, swap };
  const cpu = {
    shares: positive(r.cpuShares),
    quota: r.cpuQuota !== 0n ? Number(r.cpuQuota) : undefined,
    period: positive(r.cpuPeriod),
    cpus: r.cpusetCpus || undefined,
    mems: r.cpusetMems || undefined,
  };
  if (Object.values(cpu).some((v) => v !== undefined)) out.cpu = cpu;
  if (r.hugepageLimits.length > 0)
    out.hugepageLimits = r.hugepageLimits.map((h) => ({
      pageSize: h.pageSize,
      limit: Number(h.limit),
    }));
  if (Object.keys(r.unified).length > 0) out.unified = { ...r.unified };
  return out;
}

/**
 * Drops limits whose cgroup controller is missing, which the OCI runtime would reject. Upstream's
 * kubelet sends a limit for every huge page size, even if unused.
 */
export function dropUnsupportedLimits(
  resources: OciResources,
  hasController: (name: string) => boolean,
): OciResources {
  const {
    memory,
    pids,
    hugepageLimits,
    cpu: { cpus, mems, ...time } = {},
    unified = {},
    ...rest
  } = resources;
  const cpu = {
    ...(hasController("cpu") ? time : {}),
    ...(hasController("cpuset") && (cpus || mems) ? { cpus, mems } : {}),
  };
  const files = Object.entries(unified).filter(
    ([name]) => name.startsWith("cgroup.") || hasController(name.split(".")[0]!),
  );
  return {
    ...rest,
    ...(Object.keys(cpu).length > 0 ? { cpu } : {}),
    ...(memory && hasController("memory") ? { memory } : {}),
    ...(pids && hasController("pids") ? { pids } : {}),
    ...(hugepageLimits && hasController("hugetlb") ? { hugepageLimits } : {}),
    ...(files.length > 0 ? { unified: Object.fromEntries(files) } : {}),
  };
}
