// Whether the deferred resize of a pod fits on its node (upstream's DeferredPodScheduling, and NodeResourcesFit
// for such a pod). No other filter, custom plugin or extender has a say, as the pod is already there.
import { RESOURCE_PODS } from "../../wasm/scheduler/layout.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { disablesResizePreemption, isResizeDeferred } from "../api/rules/deferred-resize.ts";
import type { Cache } from "./cache.ts";
import type { Columns } from "./columns.ts";
import { type Diagnosis, lacking, type Refusal, unavailable } from "./diagnosis.ts";
import type { Profile } from "./framework/profile.ts";
import type { NodeInfo } from "./node-info.ts";
import { type PodInfo, podInfo } from "./pod-info.ts";

const NAME = "DeferredPodScheduling";

export const evaluatesResizes = ({ on }: Profile): boolean => on.filter.has(NAME) && on.bind.has(NAME);

/** A pod as it is queued for its resize. It has its host ports already, and its place among the node's pods. */
export function resizeInfo(pod: coreV1.Pod, columns: Columns, profile: Profile): PodInfo {
  const info = podInfo(pod, columns, profile);
  return { ...info, ports: [], usage: { ...info.usage, slots: info.usage.slots.filter(([slot]) => slot !== RESOURCE_PODS) } };
}

/** A pod that counts with what it was allocated and has, as one does whose resize will never happen. */
function withoutResize(info: PodInfo, columns: Columns): PodInfo {
  const conditions: coreV1.PodCondition[] = [{ type: "PodResizePending", status: "True", reason: "Infeasible" }];
  return { ...info, usage: podInfo({ ...info.pod, status: { ...info.pod.status, conditions } }, columns).usage };
}

/** Does something while the node looks as it does to its kubelet: without the pod, and without the deferred resizes of others. */
export function asKubeletSees<R>(info: PodInfo, at: NodeInfo, cache: Cache, work: () => R): R {
  const deferred = [...at.pods.values()].filter((p) => p.key === info.key || isResizeDeferred(p.pod));
  const allocated = deferred.filter((p) => p.key !== info.key).map((p) => withoutResize(p, cache.columns));
  const swap = (out: readonly PodInfo[], into: readonly PodInfo[]) => {
    for (const p of out) cache.suppose(p, at, -1);
    for (const p of into) cache.suppose(p, at, 1);
  };
  swap(deferred, allocated);
  try {
    return work();
  } finally {
    swap(allocated, deferred);
  }
}

function refusal(info: PodInfo, at: NodeInfo, cache: Cache): Refusal | undefined {
  if (disablesResizePreemption(at.node!)) return { plugin: NAME, reasons: ["node had resize preemption disabled"], resolvable: false };
  const short = lacking(info, at, cache);
  if (short.length === 0) return undefined;
  return { plugin: "NodeResourcesFit", reasons: short.map((s) => s.reason), resolvable: short.every((s) => s.wanted <= s.allocatable) };
}

/** Why the resize does not fit, or undefined if it does. Call it within `asKubeletSees`. */
export function diagnoseResize(info: PodInfo, at: NodeInfo, cache: Cache): Diagnosis | undefined {
  const found = refusal(info, at, cache);
  if (!found) return undefined;
  const message = unavailable(1, new Map(found.reasons.map((reason) => [reason, 1])));
  return { nodes: 1, plugins: new Set([found.plugin]), message, candidates: found.resolvable ? [at] : [] };
}
