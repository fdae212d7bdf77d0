// Gracefully stops a node's containers for `kubun down`, after the kubelet has exited. The pods
// stay in the API.

import { constants } from "node:os";
import { struct } from "../api/codec/go-types.ts";
import { decodeReply } from "../api/codec/reply.ts";
import type { KubernetesVersion } from "../api/version.ts";
import { type Logger, logger } from "../platform/log.ts";
import { reactsToSignal } from "../platform/process.ts";
import { realClock } from "../platform/time/clock.ts";
import { isLive, type RuntimePod, restoredPod } from "../pod/runtime-pod.ts";
import { Signal } from "../rpc/gen/cri/runtime_pb.ts";
import { type Cri, dial, formatRpcError, isRpcNotFound } from "./cri/client.ts";
import { Pleg } from "./cri/pleg.ts";
import { isOwnPod } from "./model/ownership.ts";
import { GracePeriod } from "./pod/grace.ts";
import { gracePeriod, killContainers } from "./pod/killer.ts";

export interface TerminatePodsOptions {
  /** Selects the pods of the kubelet with this root directory. Defaults to all pods. */
  rootDir?: string;
  runtimeEndpoint: string;
  /** For the User-Agent of preStop hooks. */
  kubernetesVersion: KubernetesVersion;
  /** Ends all grace periods this many seconds after the call. */
  maxGraceSeconds?: number;
  /** Leaves the critical pods running, for the pods of other nodes. */
  sparesCritical?: boolean;
  /** Aborting it shortens all grace periods to two seconds. */
  skipWait?: AbortSignal;
  /** Called after a delay with the pods that still run and the longest remaining grace period. */
  onWaiting?(pods: string[], seconds: number): void;
}

/** Milliseconds before `onWaiting` is called. */
const PROGRESS_DELAY = 2000;

/** Common stop signals, for older runtimes that do not report a container's stop signal. */
const stopSignals = ["SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGWINCH"];

const containerInfo = struct("server.ContainerInfo", { pid: "int" });

async function handlesStopSignal(cri: Cri, containerId: string, log: Logger): Promise<boolean> {
  try {
    const { status, info } = await cri.runtime.containerStatus({ containerId, verbose: true });
    const { pid } = decodeReply<{ pid?: number }>(info.info ?? "{}", containerInfo);
    const names = status?.stopSignal ? [Signal[status.stopSignal]!] : stopSignals;
    const numbers = names.map(
      (name) => (constants.signals as Record<string, number | undefined>)[name],
    );
    // If the PID or the signal is unknown, assume that the signal is handled.
    return !pid || numbers.some((signal) => signal === undefined || reactsToSignal(pid, signal));
  } catch (error) {
    if (!isRpcNotFound(error))
      log.warn("Failed to check whether the container handles its stop signal", {
        containerId,
        err: formatRpcError(error),
      });
    return true;
  }
}

const isCritical = ({ containers }: RuntimePod): boolean =>
  containers.some(({ termination }) => termination?.isCritical);

/** Stops the pods' containers without removing them, those of critical pods last. */
export async function terminatePods(options: TerminatePodsOptions): Promise<void> {
  const { rootDir, maxGraceSeconds = Number.POSITIVE_INFINITY, skipWait, onWaiting } = options;
  const log = logger("kubelet");
  const cri = await dial(options.runtimeEndpoint);
  try {
    const pleg = new Pleg({
      clock: realClock,
      cri,
      log,
      onPodChanged: () => {},
      onRuntimeError: () => {},
    });
    await pleg.relist();
    const pods = [...pleg.pods.values()].filter(
      (rt) => (rootDir === undefined || isOwnPod(rt, rootDir)) && rt.containers.some(isLive),
    );
    const context = {
      cri,
      log,
      hostIPs: [],
      version: options.kubernetesVersion,
      clock: realClock,
      events: { event: () => {} },
      handlesStopSignal: (id: string) => handlesStopSignal(cri, id, log),
    };
    const pending = new Map<string, GracePeriod>();
    const total = new GracePeriod(maxGraceSeconds, realClock);
    const terminate = async (rt: RuntimePod): Promise<void> => {
      const pod = restoredPod(rt);
      const name = `${rt.namespace}/${rt.name}`;
      const grace = new GracePeriod(
        Math.min(Math.ceil(total.remainingSeconds), gracePeriod(pod)),
        realClock,
      );
      pending.set(name, grace);
      try {
        await killContainers(context, pod, rt, grace);
      } catch (error) {
        log.warn("Failed to stop pod", { pod: name, err: formatRpcError(error) });
      }
      pending.delete(name);
    };
    const shortenGracePeriods = () => {
      total.shorten(0);
      for (const grace of pending.values()) grace.shorten(0);
    };
    if (skipWait?.aborted) shortenGracePeriods();
    skipWait?.addEventListener("abort", shortenGracePeriods, { once: true });
    const reportProgress = () => {
      // Pods whose grace period has expired are already being killed.
      const withinGrace = [...pending].filter(([, grace]) => grace.remainingSeconds > 0);
      if (withinGrace.length > 0)
        onWaiting?.(
          withinGrace.map(([name]) => name),
          Math.ceil(Math.max(...withinGrace.map(([, grace]) => grace.remainingSeconds))),
        );
    };
    // As in upstream's graceful node shutdown, pods such as a DNS server serve the others to the end.
    const critical = options.sparesCritical ? [] : pods.filter(isCritical);
    for (const group of [pods.filter((rt) => !isCritical(rt)), critical]) {
      const timer = realClock.after(PROGRESS_DELAY, reportProgress);
      await Promise.all(group.map(terminate));
      timer.cancel();
    }
    skipWait?.removeEventListener("abort", shortenGracePeriods);
  } finally {
    await cri.close();
  }
}
