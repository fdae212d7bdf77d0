// Decides what becomes of a saved PVC's volume, given what the cluster has now.
import type * as core from "../../api/gen/core/v1.ts";
import { pvcNamesOf } from "../../api/rules/pod-references.ts";

export interface ClaimState {
  /** The PersistentVolume as it was saved. */
  saved: core.PersistentVolume;
  /** The objects that have the saved names now. */
  liveClaim: core.PersistentVolumeClaim | undefined;
  liveVolume: core.PersistentVolume | undefined;
  /** Set for a volume whose data belongs in a node's directory of volumes. */
  provisioned?: {
    /** Whether the backup or the volume's node has its data. */
    hasData: boolean;
    /** Whether the node of `liveVolume` was removed. */
    hasLostNode: boolean;
  };
}

export type ClaimDecision =
  /** The PV is there for the PVC, or comes back; then its node gets any data that it lacks. */
  | "keep"
  | "create"
  /** The PV was retained with its data, which is newer than the backup's. */
  | "rebind"
  /** The PV waits in vain for its node to delete it. */
  | "recreate"
  /** The PVC or the PV is still being deleted. */
  | "wait"
  /** The PVC exists and has another volume. */
  | "superseded"
  /** The PV belongs to another PVC. */
  | "taken"
  | "no data";

export function decideClaim(state: ClaimState): ClaimDecision {
  const { saved, liveClaim, liveVolume, provisioned } = state;
  if (liveClaim?.metadata.deletionTimestamp) return "wait";
  if (liveClaim && liveClaim.spec.volumeName !== saved.metadata.name) return "superseded";
  // A driver deletes the data of such a volume with its PV.
  const hasData = provisioned?.hasData ?? saved.spec.persistentVolumeReclaimPolicy !== "Delete";
  if (!liveVolume) return hasData ? "create" : "no data";
  const { claimRef, persistentVolumeReclaimPolicy: policy } = liveVolume.spec;
  const { namespace, name } = saved.spec.claimRef ?? {};
  if (claimRef && (claimRef.namespace !== namespace || claimRef.name !== name)) return "taken";
  const isReleased = claimRef?.uid !== undefined && claimRef.uid !== liveClaim?.metadata.uid;
  const isDoomed = isReleased && policy === "Delete";
  if (isDoomed || (liveVolume.metadata.deletionTimestamp && !liveClaim))
    return !provisioned?.hasLostNode ? "wait" : hasData ? "recreate" : "no data";
  if (provisioned?.hasData === false) return "no data";
  return isReleased || !claimRef ? "rebind" : "keep";
}

/** The names of the pods that keep a deleted PVC until somebody deletes them too. */
export const podsHolding = (
  { metadata }: core.PersistentVolumeClaim,
  pods: readonly core.Pod[],
): string[] =>
  pods
    .filter((pod) => pod.spec.nodeName && !pod.metadata.deletionTimestamp)
    .filter((pod) => pvcNamesOf(pod).has(metadata.name!))
    .map((pod) => pod.metadata.name!);

/** The saved PV, reserved for its PVC, which gets a new UID unless it exists. */
export function volumeForCreation(
  { metadata, spec }: core.PersistentVolume,
  liveClaim: core.PersistentVolumeClaim | undefined,
): core.PersistentVolume {
  const { name, labels, annotations, finalizers } = metadata;
  const claimRef = { ...spec.claimRef, uid: liveClaim?.metadata.uid, resourceVersion: undefined };
  // Without this annotation, a PV stays reserved for a PVC that does not exist yet.
  const { "pv.kubernetes.io/bound-by-controller": _, ...others } = annotations ?? {};
  return {
    metadata: { name, labels, annotations: others, finalizers },
    spec: { ...spec, claimRef },
  };
}
