// Checks whether a pod's deferred resize fits on its node (upstream's DeferredPodScheduling, and
// NodeResourcesFit for such a pod). No other filter, custom plugin or extender runs, because the
// pod is already bound to the node.
import { RESOURCE_PODS } from "../../wasm/scheduler/layout.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { disablesResizePreemption, isResizeDeferred } from "../api/rules/deferred-resize.ts";
import type { Cache } from "./cache.ts";
import type { Columns } from "./columns.ts";
import {
  type Diagnosis,
  fitErrorMessage,
  insufficientResources,
  type Rejection,
} from "./diagnosis.ts";
import type { Profile } from "./framework/profile.ts";
import type { NodeInfo } from "./node-info.ts";
import { type PodFootprint, type PodInfo, podFootprint, podInfo } from "./pod-info.ts";

const NAME = "DeferredPodScheduling";

export const evaluatesResizes = ({ enabledPlugins }: Profile): boolean =>
  enabledPlugins.filter.has(NAME) && enabledPlugins.bind.has(NAME);

/**
 * The PodInfo to queue for a resize. It omits the host ports and the pod slot, which the pod
 * already holds.
 */
export function resizeInfo(pod: coreV1.Pod, columns: Columns, profile: Profile): PodInfo {
  const info = podInfo(pod, columns, profile);
  return {
    ...info,
    ports: [],
    usage: { ...info.usage, slots: info.usage.slots.filter(([slot]) => slot !== RESOURCE_PODS) },
  };
}

/** Counts the pod with its allocated resources, as if its resize were infeasible. */
function withoutResize(info: PodFootprint, columns: Columns): PodFootprint {
  const conditions: coreV1.PodCondition[] = [
    { type: "PodResizePending", status: "True", reason: "Infeasible" },
  ];
  return {
    ...info,
    usage: podFootprint({ ...info.pod, status: { ...info.pod.status, conditions } }, columns).usage,
  };
}

/**
 * Runs `work` on the kubelet's view of the node: without this pod, and without other pods' deferred
 * resizes.
 */
export function withKubeletNodeView<R>(
  info: PodInfo,
  nodeInfo: NodeInfo,
  cache: Cache,
  work: () => R,
): R {
  const deferred = [...nodeInfo.pods.values()].filter(
    (p) => p.key === info.key || isResizeDeferred(p.pod),
  );
  const allocated = deferred
    .filter((p) => p.key !== info.key)
    .map((p) => withoutResize(p, cache.columns));
  const swap = (out: readonly PodFootprint[], into: readonly PodFootprint[]) => {
    for (const p of out) cache.simulatePod(p, nodeInfo, -1);
    for (const p of into) cache.simulatePod(p, nodeInfo, 1);
  };
  swap(deferred, allocated);
  try {
    return work();
  } finally {
    swap(allocated, deferred);
  }
}

function filterResize(info: PodInfo, nodeInfo: NodeInfo, cache: Cache): Rejection | undefined {
  if (disablesResizePreemption(nodeInfo.node!))
    return { plugin: NAME, reasons: ["node had resize preemption disabled"], resolvable: false };
  const insufficient = insufficientResources(info, nodeInfo, cache);
  if (insufficient.length === 0) return undefined;
  return {
    plugin: "NodeResourcesFit",
    reasons: insufficient.map((s) => s.reason),
    resolvable: insufficient.every((s) => s.wanted <= s.allocatable),
  };
}

/** Why the resize does not fit, or undefined if it does. Call it within `withKubeletNodeView`. */
export function diagnoseResize(
  info: PodInfo,
  nodeInfo: NodeInfo,
  cache: Cache,
): Diagnosis | undefined {
  const rejection = filterResize(info, nodeInfo, cache);
  if (!rejection) return undefined;
  const message = fitErrorMessage(1, new Map(rejection.reasons.map((reason) => [reason, 1])));
  return {
    nodeCount: 1,
    unschedulablePlugins: new Set([rejection.plugin]),
    message,
    preemptionCandidates: rejection.resolvable ? [nodeInfo] : [],
  };
}
