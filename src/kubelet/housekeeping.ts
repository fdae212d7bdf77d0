// The periodic work that keeps a node usable: log rotation, image garbage collection and eviction.

import { onClockStep } from "../platform/time/wall-clock.ts";
import { EvictionManager } from "./eviction/manager.ts";
import { ImageCollector } from "./images/collector.ts";
import { LogRotation } from "./log-rotation.ts";
import { type Threshold, withAllocatable } from "./model/thresholds.ts";
import type { NodeAgent } from "./node/agent.ts";
import type { nodeResources } from "./node/resources.ts";
import type { KubeletOptions } from "./options.ts";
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
  const collector = new ImageCollector(cri, context.images, o, log, clock);
  context.images.makeRoom = (isFull) => collector.makeRoom(manager.activePods, isFull);
  const eviction = new EvictionManager({
    context,
    thresholds: resources.isEnforced ? withAllocatable(thresholds) : thresholds,
    pressureTransitionPeriod: o.evictionPressureTransitionPeriod,
    maxPodGracePeriodSeconds: o.evictionMaxPodGracePeriod,
    enforceStorageLimits: o.localStorageCapacityIsolation,
    watchesMemory: o.kernelMemcgNotification,
    memoryForPods: resources.memoryForPods,
    isOnTrial: o.isOnTrial,
    activePods: () => manager.activePods,
    killPod: (pod, why) => manager.terminate(pod, why),
    reclaimDisk: () => collector.removeUnused(),
    onConditionsChanged: () => void node.update(),
    warn: (reason, message) => node.warn(reason, message),
    log: log,
  });
  const periodic = [rotation, collector, eviction, ...(context.topology ? [context.topology] : [])];
  for (const work of periodic) work.start();
  const clockWatch = onClockStep(clock, (step) => {
    log.info("The wall clock has jumped", { seconds: Math.round(step / 1000) });
    // The pods' tokens and certificates may have expired, or not be valid yet.
    for (const { metadata } of manager.activePods) manager.refreshVolumes(metadata.uid!);
  });
  return {
    eviction,
    stop() {
      for (const work of periodic) work.stop();
      clockWatch.cancel();
    },
  };
}
