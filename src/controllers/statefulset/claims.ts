// The PVCs of a StatefulSet's pods, and the owner references that implement their retention policy
// (KEP-1847).
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { type Collection, pods, statefulSets } from "../../client/resources.ts";
import { controllerReference } from "../framework/controller-ref-manager.ts";

type StatefulSet = appsV1.StatefulSet;
type Claim = coreV1.PersistentVolumeClaim;

/** Builds the pod's PVCs from the volumeClaimTemplates. */
export function claimsOf(set: StatefulSet, pod: string): Claim[] {
  return (set.spec.volumeClaimTemplates ?? []).map((template) => ({
    ...template,
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      ...template.metadata,
      name: `${template.metadata.name}-${pod}`,
      namespace: set.metadata.namespace,
      labels: { ...template.metadata.labels, ...set.spec.selector.matchLabels },
    },
    status: undefined,
  }));
}

/** Compares the kind and name, but not the UID. */
const matchesRef = <T extends KubeObject>(
  ref: metaV1.OwnerReference,
  collection: Collection<T>,
  object: KubeObject,
) =>
  ref.apiVersion === apiVersion(collection) &&
  ref.kind === collection.kind &&
  ref.name === object.metadata.name;

const hasStaleOwnerRef = <T extends KubeObject>(
  claim: Claim,
  collection: Collection<T>,
  object: KubeObject,
) =>
  claim.metadata.ownerReferences?.some(
    (ref) => matchesRef(ref, collection, object) && ref.uid !== object.metadata.uid,
  ) ?? false;

/**
 * Whether an earlier pod with this name owns the PVC. The new pod must wait until that PVC is
 * deleted.
 */
export const isClaimStale = (set: StatefulSet, claim: Claim, pod: coreV1.Pod): boolean =>
  set.spec.persistentVolumeClaimRetentionPolicy?.whenScaled === "Delete" &&
  hasStaleOwnerRef(claim, pods, pod);

export interface ClaimOwners {
  /** Undefined if the PVC's owner references are up to date. */
  owners?: metaV1.OwnerReference[];
  /** The PVC has another controller, so the retention policy does not apply. */
  hasUnexpectedController: boolean;
}

/** @param isInRange Whether the pod's ordinal is within the desired range. */
export function desiredClaimOwners(
  set: StatefulSet,
  claim: Claim,
  pod: coreV1.Pod,
  isInRange: boolean,
): ClaimOwners {
  const { whenDeleted, whenScaled } = {
    whenDeleted: "Retain",
    whenScaled: "Retain",
    ...set.spec.persistentVolumeClaimRetentionPolicy,
  };
  const present = claim.metadata.ownerReferences ?? [];
  // Stale owner references are left to the garbage collector.
  if (hasStaleOwnerRef(claim, statefulSets, set) || hasStaleOwnerRef(claim, pods, pod))
    return { hasUnexpectedController: false };
  const others = present.filter(
    (ref) => !matchesRef(ref, statefulSets, set) && !matchesRef(ref, pods, pod),
  );
  const hasUnexpectedController =
    (whenDeleted === "Delete" || whenScaled === "Delete") && others.some((ref) => ref.controller);
  const desired = [
    ...(whenDeleted === "Delete" && (isInRange || whenScaled === "Retain")
      ? [controllerReference(statefulSets, set)]
      : []),
    ...(whenScaled === "Delete" && !isInRange ? [controllerReference(pods, pod)] : []),
  ];
  const owners = hasUnexpectedController ? others : [...others, ...desired];
  const key = (refs: readonly metaV1.OwnerReference[]) =>
    refs
      .map((ref) => `${ref.uid} ${ref.controller ?? false}`)
      .sort()
      .join();
  return key(owners) === key(present)
    ? { hasUnexpectedController }
    : { owners, hasUnexpectedController };
}
