// Decides from the state of an object's owners whether to delete it (k8s.io/kubernetes/pkg/controller/garbagecollector,
// attemptToDeleteItem).
import type * as metaV1 from "../../api/gen/meta/v1.ts";

export const FOREGROUND_FINALIZER = "foregroundDeletion";
export const ORPHAN_FINALIZER = "orphan";

/** "solid": the owner exists. "dangling": it does not exist. "waiting": it waits for its dependents in a foreground deletion. */
export type OwnerState = "solid" | "dangling" | "waiting";

export type Decision =
  | { do: "nothing" }
  /** Removes the references to dangling and waiting owners. `keep` holds the remaining references, to solid owners. */
  | { do: "unlink"; keep: metaV1.OwnerReference[] }
  | { do: "delete"; policy: "Background" | "Foreground" | "Orphan"; unblock: boolean };

/** @param hasDeletingDependent Whether one of the object's own dependents is in a foreground deletion. */
export function decideDeletion(
  owners: readonly (readonly [metaV1.OwnerReference, OwnerState])[],
  finalizers: readonly string[],
  hasDependents: boolean,
  hasDeletingDependent: boolean,
): Decision {
  if (owners.length === 0) return { do: "nothing" };
  const keep = owners.filter(([, state]) => state === "solid").map(([ref]) => ref);
  if (keep.length > 0) return keep.length === owners.length ? { do: "nothing" } : { do: "unlink", keep };
  if (owners.some(([, state]) => state === "waiting") && hasDependents) {
    // A cycle of blocking references would deadlock, so unblock this object's references.
    return { do: "delete", policy: "Foreground", unblock: hasDeletingDependent };
  }
  if (finalizers.includes(ORPHAN_FINALIZER)) return { do: "delete", policy: "Orphan", unblock: false };
  if (finalizers.includes(FOREGROUND_FINALIZER)) return { do: "delete", policy: "Foreground", unblock: false };
  return { do: "delete", policy: "Background", unblock: false };
}
