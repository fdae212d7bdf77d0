import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition } from "../../api/rules/conditions.ts";
import { pvcNameOf } from "../../api/rules/pod-references.ts";
import { isDoneWithVolumes } from "../../api/rules/pods.ts";
import { timestamp } from "../../api/rules/time.ts";

/**
 * The keys of the PVCs whose deletion the pod blocks, even after it has finished. An unscheduled
 * pod blocks none, because it cannot start with a terminating PVC. Ephemeral PVCs are free once the
 * kubelet has shut the pod down.
 */
export function protectedClaims({ metadata, spec }: core.Pod): string[] {
  if (!spec.nodeName) return [];
  const isShutDown =
    metadata.deletionTimestamp !== undefined && metadata.deletionGracePeriodSeconds === 0;
  const kept = (spec.volumes ?? []).filter((volume) => !(volume.ephemeral && isShutDown));
  return kept
    .flatMap((volume) => pvcNameOf({ metadata }, volume) ?? [])
    .map((name) => `${metadata.namespace}/${name}`);
}

/** Returns the new finalizers, or undefined if they are up to date. */
export function changedFinalizers(
  { metadata }: KubeObject,
  finalizer: string,
  isUsed: boolean,
): string[] | undefined {
  const { finalizers = [], deletionTimestamp } = metadata;
  const hasFinalizer = finalizers.includes(finalizer);
  if (!deletionTimestamp) return hasFinalizer ? undefined : [...finalizers, finalizer];
  return hasFinalizer && !isUsed ? finalizers.filter((f) => f !== finalizer) : undefined;
}

/** Returns the keys of the PVCs that a non-terminal pod uses, even if it is unscheduled. */
export function claimsInUse(pod: core.Pod): string[] {
  const { metadata, spec } = pod;
  if (isDoneWithVolumes(pod)) return [];
  return (spec.volumes ?? [])
    .flatMap((volume) => pvcNameOf(pod, volume) ?? [])
    .map((name) => `${metadata.namespace}/${name}`);
}

/** Updates the Unused condition of a bound PVC. Returns undefined if it is up to date. */
export function withUnusedCondition(
  claim: core.PersistentVolumeClaim,
  isUsed: boolean,
  now: number,
): core.PersistentVolumeClaim | undefined {
  const next = isUsed
    ? ({
        status: "False",
        reason: "PodUsingPVC",
        message: "A pod is currently referencing this PVC",
      } as const)
    : ({
        status: "True",
        reason: "NoPodsUsingPVC",
        message: "No pods are currently referencing this PVC",
      } as const);
  if (
    claim.metadata.deletionTimestamp ||
    claim.status?.phase !== "Bound" ||
    condition(claim, "Unused")?.status === next.status
  )
    return undefined;
  const others = (claim.status.conditions ?? []).filter(({ type }) => type !== "Unused");
  return {
    ...claim,
    status: {
      ...claim.status,
      conditions: [...others, { type: "Unused", lastTransitionTime: timestamp(now), ...next }],
    },
  };
}
