// Pod helpers for controllers (k8s.io/kubernetes/pkg/api/v1/pod).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { nameWithSuffix } from "../../api/rules/generated-names.ts";
import type { Collection } from "../../client/resources.ts";
import { controllerReference } from "./controller-ref-manager.ts";

/**
 * When the Ready condition last changed, in milliseconds since the epoch; undefined when not ready
 * or not known.
 */
export function readySince(pod: coreV1.Pod): number | undefined {
  const ready = condition(pod, "Ready");
  return ready?.status === "True" && ready.lastTransitionTime
    ? Date.parse(ready.lastTransitionTime)
    : undefined;
}

/** Whether the pod has been ready for `minReadySeconds`. */
export function isAvailable(pod: coreV1.Pod, minReadySeconds: number, now: number): boolean {
  if (!isReady(pod)) return false;
  if (minReadySeconds === 0) return true;
  const since = readySince(pod);
  return since !== undefined && since + minReadySeconds * 1000 <= now;
}

/**
 * Returns the milliseconds until the next ready pod becomes available, or undefined if none is
 * waiting.
 */
export function timeUntilAvailable(
  pods: Iterable<coreV1.Pod>,
  minReadySeconds: number,
  now: number,
): number | undefined {
  if (minReadySeconds === 0) return undefined;
  let soonest: number | undefined;
  for (const pod of pods) {
    const since = readySince(pod);
    if (since === undefined) continue;
    const left = since + minReadySeconds * 1000 - now;
    if (left > 0 && (soonest === undefined || left < soonest)) soonest = left;
  }
  return soonest;
}

/** A new pod from a controller's template; the apiserver completes its name. */
export function podFromTemplate<T extends KubeObject>(
  ownerCollection: Collection<T>,
  owner: T,
  template: coreV1.PodTemplateSpec,
): coreV1.Pod {
  const m = template.metadata;
  return {
    apiVersion: apiVersion({ group: "", version: "v1" }),
    kind: "Pod",
    metadata: {
      generateName: nameWithSuffix(owner.metadata.name, "-"),
      namespace: owner.metadata.namespace,
      ...(m?.labels ? { labels: m.labels } : {}),
      ...(m?.annotations ? { annotations: m.annotations } : {}),
      ...(m?.finalizers ? { finalizers: m.finalizers } : {}),
      ownerReferences: [controllerReference(ownerCollection, owner)],
    },
    spec: template.spec!,
  };
}
