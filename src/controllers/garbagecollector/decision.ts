// Decides from the state of an object's owners whether to delete it
// (k8s.io/kubernetes/pkg/controller/garbagecollector, attemptToDeleteItem).
import type * as metaV1 from "../../api/gen/meta/v1.ts";

export const FOREGROUND_FINALIZER = "foregroundDeletion";
export const ORPHAN_FINALIZER = "orphan";

/**
 * "solid": the owner exists. "dangling": it does not exist. "waiting": it waits for its dependents
 * in a foreground deletion.
 */
export type OwnerState = "solid" | "dangling" | "waiting";

export type Decision =
  | { action: "nothing" }
  /**
   * Removes the references to dangling and waiting owners. `remainingOwners` holds the remaining
   * references, to solid owners.
   */
  | { action: "unlink"; remainingOwners: metaV1.OwnerReference[] }
  | { action: "delete"; policy: "Background" | "Foreground" | "Orphan"; unblockOwners: boolean };

/**
 * @param hasDeletingDependent Whether one of the object's own dependents is in a foreground
 *   deletion.
 */
export function decideDeletion(
  owners: readonly (readonly [metaV1.OwnerReference, OwnerState])[],
  finalizers: readonly string[],
  hasDependents: boolean,
  hasDeletingDependent: boolean,
): Decision {
  if (owners.length === 0) return { action: "nothing" };
  const remainingOwners = owners.filter(([, state]) => state === "solid").map(([ref]) => ref);
  if (remainingOwners.length > 0)
    return remainingOwners.length === owners.length
      ? { action: "nothing" }
      : { action: "unlink", remainingOwners };
  if (owners.some(([, state]) => state === "waiting") && hasDependents) {
    // A cycle of blocking references would deadlock, so unblock this object's references.
    return { action: "delete", policy: "Foreground", unblockOwners: hasDeletingDependent };
  }
  if (finalizers.includes(ORPHAN_FINALIZER))
    return { action: "delete", policy: "Orphan", unblockOwners: false };
  if (finalizers.includes(FOREGROUND_FINALIZER))
    return { action: "delete", policy: "Foreground", unblockOwners: false };
  return { action: "delete", policy: "Background", unblockOwners: false };
}
