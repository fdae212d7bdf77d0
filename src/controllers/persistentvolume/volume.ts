// Computes a PV's phase, and reclaims it (k8s.io/kubernetes/pkg/controller/volume/persistentvolume,
// syncVolume).

import type * as core from "../../api/gen/core/v1.ts";
import { hasReclaimFinalizer, RECLAIM_FINALIZER } from "../../api/rules/local-volumes.ts";
import { hasVolumeMode, volumeAnnotations, volumeMatchesNode } from "../../api/rules/volumes.ts";
import { persistentVolumeClaims, persistentVolumes } from "../../client/resources.ts";
import { event, update, updateStatus, type Write } from "../framework/write.ts";

type Volume = core.PersistentVolume;

/** `claim` is the PVC that has the name in the PV's claimRef, if it exists. */
export function syncVolume(volume: Volume, claim: core.PersistentVolumeClaim | undefined): Write[] {
  const ref = volume.spec.claimRef;
  if (!ref?.uid) return updateVolumePhase(volume, "Available");
  // A recreated PVC is a different claim.
  if (claim?.metadata.uid !== ref.uid) return reclaimVolume(volume);
  if (!claim.spec.volumeName)
    return hasVolumeMode(volume, claim) ? [] : reportVolumeMode(volume, claim);
  if (claim.spec.volumeName === volume.metadata.name) return updateVolumePhase(volume, "Bound");
  // The PVC is bound to another PV.
  const { provisionedBy, boundByController } = volumeAnnotations;
  const { annotations = {} } = volume.metadata;
  if (
    annotations[provisionedBy] !== undefined &&
    volume.spec.persistentVolumeReclaimPolicy === "Delete"
  )
    return reclaimVolume(volume);
  if (annotations[boundByController] !== undefined) {
    const { [boundByController]: _, ...rest } = annotations;
    return [
      update(persistentVolumes, {
        ...volume,
        metadata: { ...volume.metadata, annotations: rest },
        spec: { ...volume.spec, claimRef: undefined },
      }),
    ];
  }
  // A user pre-bound the PV, so clear only the UID.
  const { uid: _, ...reserved } = ref;
  return [update(persistentVolumes, { ...volume, spec: { ...volume.spec, claimRef: reserved } })];
}

/** Whether the deletion of a PV waits for the provisioner of its node. */
export const waitsForNode = (volume: Volume): boolean =>
  volume.metadata.deletionTimestamp !== undefined && hasReclaimFinalizer(volume);

/** Lets a deleted local PV go if its Node is gone, because no provisioner would. */
export function abandonVolume(volume: Volume, nodes: readonly core.Node[]): Write[] {
  if (volume.status?.phase === "Bound" || nodes.some((node) => volumeMatchesNode(volume, node)))
    return [];
  const finalizers = volume.metadata.finalizers!.filter((name) => name !== RECLAIM_FINALIZER);
  return [update(persistentVolumes, { ...volume, metadata: { ...volume.metadata, finalizers } })];
}

/** The PV is reserved for a PVC that can never use it. */
function reportVolumeMode(volume: Volume, claim: core.PersistentVolumeClaim): Write[] {
  const quoted = ({ metadata }: Volume | core.PersistentVolumeClaim): string =>
    JSON.stringify(metadata.name);
  const message = (from: string, to: string): string =>
    `Cannot bind ${from} to requested ${to} due to incompatible volumeMode.`;
  const onVolume = message("PersistentVolume", `PersistentVolumeClaim ${quoted(claim)}`);
  const onClaim = message(`PersistentVolume ${quoted(volume)}`, "PersistentVolumeClaim");
  return [
    event(persistentVolumes, volume, "Warning", "VolumeMismatch", onVolume),
    event(persistentVolumeClaims, claim, "Warning", "VolumeMismatch", onClaim),
  ];
}

/**
 * As upstream, only hostPath directories below /tmp are deleted. "/tmp//" and "/tmp/." are /tmp
 * itself.
 */
const isBelowTmp = (path: string): boolean =>
  path.startsWith("/tmp/") && !/^\/tmp(\/\.?)*$/.test(path);

const wasReleased = ({ status }: Volume) =>
  status?.phase === "Released" || status?.phase === "Failed";

/** Whether an external provisioner deletes the PV once it is released. */
const hasDeleter = ({ metadata, spec }: Volume) =>
  spec.csi !== undefined || metadata.annotations?.[volumeAnnotations.provisionedBy] !== undefined;

/**
 * The directory to remove before a released hostPath PV is deleted. Undefined for all other PVs.
 */
export function hostPathToDelete(
  volume: Volume,
  claim: core.PersistentVolumeClaim | undefined,
): string | undefined {
  const { claimRef, hostPath, persistentVolumeReclaimPolicy: policy } = volume.spec;
  if (
    !claimRef?.uid ||
    claim?.metadata.uid === claimRef.uid ||
    policy !== "Delete" ||
    !wasReleased(volume) ||
    hasDeleter(volume)
  )
    return undefined;
  return hostPath && isBelowTmp(hostPath.path) ? hostPath.path : undefined;
}

function noDeleterMessage({ metadata, spec }: Volume): string {
  if (spec.hostPath)
    return `host_path deleter only supports /tmp/.+ but received provided ${spec.hostPath.path}`;
  const cause =
    spec.nfs || spec.local ? "no deletable volume plugin matched" : "no volume plugin matched";
  return `error getting deleter volume plugin for volume ${JSON.stringify(metadata.name)}: ${cause}`;
}

/**
 * A provisioner deletes its own released PVs. Other PVs that should be deleted or recycled become
 * Failed, and keep their data.
 */
function reclaimVolume(volume: Volume): Write[] {
  const policy = volume.spec.persistentVolumeReclaimPolicy;
  if (!wasReleased(volume)) return updateVolumePhase(volume, "Released");
  if (policy === "Retain" || (policy === "Delete" && hasDeleter(volume))) return [];
  if (policy === "Recycle")
    return failVolume(volume, "VolumeFailedRecycle", "No recycler plugin found for the volume!");
  return failVolume(volume, "VolumeFailedDelete", noDeleterMessage(volume));
}

/** Reports, once, that a PV could not be reclaimed. */
export function failVolume(volume: Volume, reason: string, message: string): Write[] {
  if (volume.status?.phase === "Failed") return [];
  return [
    ...updateVolumePhase(volume, "Failed", message),
    event(persistentVolumes, volume, "Warning", reason, message),
  ];
}

export function updateVolumePhase(
  volume: Volume,
  to: core.PersistentVolumePhase,
  message?: string,
): Write[] {
  if (volume.status?.phase === to) return [];
  return [
    updateStatus(persistentVolumes, {
      ...volume,
      status: { phase: to, ...(message ? { message } : {}) },
    }),
  ];
}
