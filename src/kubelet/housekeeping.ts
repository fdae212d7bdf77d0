// The periodic work that keeps a node usable: log rotation, image garbage collection and eviction.

import type * as coreV1 from "../api/gen/core/v1.ts";
import { isTerminal } from "../api/rules/pods.ts";
import { every } from "../platform/time/clock.ts";
import { waitAtMost } from "../platform/time/wait.ts";
import { onClockStep } from "../platform/time/wall-clock.ts";
import { EvictionManager } from "./eviction/manager.ts";
import { ImageCollector } from "./images/collector.ts";
import { LogRotation } from "./log-rotation.ts";
import { type Threshold, withAllocatable } from "./model/thresholds.ts";
import type { NodeAgent } from "./node/agent.ts";
import type { nodeResources } from "./node/resources.ts";
import type { KubeletOptions } from "./options.ts";
import { removeAllContainers } from "./pod/collect.ts";
import type { PodContext } from "./pod/context.ts";
import type { PodManager } from "./pod/manager.ts";
import type { KubeletSettings } from "./settings.ts";

export interface HousekeepingParts {
  context: PodContext;
  manager: PodManager;
  node: NodeAgent;
  resources: ReturnType<typeof nodeResources>;
  thresholds: readonly Threshold[];
}

export interface Housekeeping {
  readonly eviction: EvictionManager;
  stop(): void;
}

/** Milliseconds for which finished pods that are slow to clean up may delay an eviction. */
const MAX_RECLAIM_WAIT = 10_000;
/** Milliseconds between checks for a backup that was killed together with its guard process. */
const PAUSE_CHECK_PERIOD = 5000;

export function startHousekeeping(
  o: KubeletOptions & KubeletSettings,
  { context, manager, node, resources, thresholds }: HousekeepingParts,
): Housekeeping {
  const { cri, pleg, log, clock } = context;
  const rotation = new LogRotation({
    cri,
    pleg,
    log: log,
    clock: clock,
    maxSize: o.containerLogMaxSize,
    maxFiles: o.containerLogMaxFiles,
    period: o.containerLogMonitorInterval,
  });
  const activePods = (): coreV1.Pod[] => manager.activePods;
  const warn = (reason: string, message: string): void => node.warn(reason, message);
  const collector = new ImageCollector(cri, context.images, { ...o, activePods, warn }, log, clock);
  context.images.makeRoom = (isFull) => collector.makeRoom(isFull);
  let isStopped = false;
  const freeDiskOf = async (pod: coreV1.Pod): Promise<void> => {
    await manager.waitForCleanup(pod);
    // Without its containers and its final status, a restarted kubelet would run the pod again.
    await context.statuses.waitForFlush(pod.metadata.uid!);
    if (!isStopped) await removeAllContainers(context, pod.metadata.uid!);
  };
  const finishedPods = (): coreV1.Pod[] =>
    manager.pods.filter(
      (pod) => isTerminal(pod) && pleg.get(pod.metadata.uid!).containers.length > 0,
    );
  const eviction = new EvictionManager({
    context,
    thresholds: resources.isEnforced ? withAllocatable(thresholds) : thresholds,
    pressureTransitionPeriod: o.evictionPressureTransitionPeriod,
    maxPodGracePeriodSeconds: o.evictionMaxPodGracePeriod,
    enforceStorageLimits: o.localStorageCapacityIsolation,
    watchesMemory: o.kernelMemcgNotification,
    memoryForPods: resources.memoryForPods,
    isOnTrial: o.isOnTrial,
    activePods,
    killPod(pod, why) {
      manager.terminate(pod, why);
      return freeDiskOf(pod);
    },
    async reclaimDisk() {
      await waitAtMost(Promise.allSettled(finishedPods().map(freeDiskOf)), MAX_RECLAIM_WAIT, clock);
      await collector.removeUnused();
    },
    fullDisk: o.evictsDiskHogs ? { finishedPods, removeContainers: freeDiskOf } : undefined,
    onConditionsChanged: () => void node.update(),
    warn,
    log: log,
  });
  const periodic = [rotation, collector, eviction, ...(context.topology ? [context.topology] : [])];
  for (const work of periodic) work.start();
  const clockWatch = onClockStep(clock, (step) => {
    log.info("The wall clock has jumped", { seconds: Math.round(step / 1000) });
    // The pods' tokens and certificates may have expired, or not be valid yet.
    for (const { metadata } of manager.activePods) manager.refreshVolumes(metadata.uid!);
  });
  const { pauses } = o;
  const pauseWatch =
    pauses &&
    every(clock, PAUSE_CHECK_PERIOD, () =>
      pauses.endIfAbandoned().then(
        (hasEnded) => hasEnded && log.warn("Resumed the containers that a backup had left paused"),
        (error: unknown) => log.error("Failed to resume paused containers", error),
      ),
    );
  return {
    eviction,
    stop() {
      isStopped = true;
      for (const work of periodic) work.stop();
      clockWatch.cancel();
      pauseWatch?.cancel();
    },
  };
}
