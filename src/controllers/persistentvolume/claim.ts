// Computes the next step in binding a PVC
// (k8s.io/kubernetes/pkg/controller/volume/persistentvolume, syncClaim).

import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import { canonicalQuantity } from "../../api/quantity.ts";
import {
  findVolume,
  hasAccessModes,
  isDelayBindingMode,
  isVolumeBoundToClaim,
  storageClassOf,
  volumeAnnotations,
  volumeMismatchReason,
} from "../../api/rules/volumes.ts";
import type { EventType } from "../../client/events.ts";
import { persistentVolumeClaims, persistentVolumes } from "../../client/resources.ts";
import { event, update, updateStatus, type Write } from "../framework/write.ts";
import { updateVolumePhase } from "./volume.ts";

export interface ClaimInput {
  claim: core.PersistentVolumeClaim;
  volumes: readonly core.PersistentVolume[];
  classes: readonly storage.StorageClass[];
  /** The names of the unscheduled pods that use the PVC. */
  unscheduledPods: readonly string[];
  /** Default: true. */
  enableDynamicProvisioning?: boolean;
}

const defaultClassAnnotations = [
  "storageclass.kubernetes.io/is-default-class",
  "storageclass.beta.kubernetes.io/is-default-class",
];
/** On a PV that was expanded without a PVC: the size that its file system still has. */
const PRE_RESIZE_CAPACITY = "volume.alpha.kubernetes.io/pre-resize-capacity";

/**
 * Returns the default StorageClass. As upstream, the newest wins if several are marked as the
 * default.
 */
export const defaultStorageClass = (
  classes: readonly storage.StorageClass[],
): storage.StorageClass | undefined =>
  classes
    .filter((c) => defaultClassAnnotations.some((key) => c.metadata.annotations?.[key] === "true"))
    .sort((a, b) => {
      const [x = "", y = ""] = [a.metadata.creationTimestamp, b.metadata.creationTimestamp];
      return x === y ? (a.metadata.name! < b.metadata.name! ? -1 : 1) : x > y ? -1 : 1;
    })[0];

/**
 * Returns the writes for the next binding step. Each write requeues the PVC, which triggers the
 * following step.
 */
export function syncClaim(input: ClaimInput): Write[] {
  const { claim, volumes } = input;
  const requested = volumes.find((v) => v.metadata.name === claim.spec.volumeName);
  if (claim.metadata.annotations?.[volumeAnnotations.bindCompleted] !== undefined)
    return syncBoundClaim(claim, requested);
  if (!claim.spec.volumeName) return syncUnboundClaim(input);
  if (!requested) return markPending(claim);
  if (!requested.spec.claimRef) {
    const cause = volumeMismatchReason(requested, claim);
    if (cause === undefined) return bind(claim, requested);
    return markPending(
      claim,
      "Warning",
      "VolumeMismatch",
      `Cannot bind to requested volume ${JSON.stringify(requested.metadata.name)}: ${cause}`,
    );
  }
  if (isVolumeBoundToClaim(requested, claim)) return bind(claim, requested);
  return markPending(
    claim,
    "Warning",
    "FailedBinding",
    `volume ${JSON.stringify(requested.metadata.name)} already bound to a different claim.`,
  );
}

function syncBoundClaim(
  claim: core.PersistentVolumeClaim,
  volume: core.PersistentVolume | undefined,
): Write[] {
  if (!claim.spec.volumeName)
    return markLost(
      claim,
      "ClaimLost",
      "Bound claim has lost reference to PersistentVolume. Data on the volume is lost!",
    );
  if (!volume)
    return markLost(
      claim,
      "ClaimLost",
      "Bound claim has lost its PersistentVolume. Data on the volume is lost!",
    );
  if (volume.spec.claimRef && volume.spec.claimRef.uid !== claim.metadata.uid)
    return markLost(
      claim,
      "ClaimMisbound",
      "Two claims are bound to the same volume, this one is bound incorrectly",
    );
  return bind(claim, volume);
}

function syncUnboundClaim({
  claim,
  volumes,
  classes,
  unscheduledPods,
  enableDynamicProvisioning,
}: ClaimInput): Write[] {
  const name = storageClassOf(claim);
  const storageClass = classes.find((c) => c.metadata.name === name);
  const delayBinding = isDelayBindingMode(storageClass);
  const found = findBestMatch(claim, volumes, delayBinding);
  if (found) return bind(claim, found);
  const annotatedClass = claim.metadata.annotations?.[volumeAnnotations.betaClass];
  if (claim.spec.storageClassName === undefined && annotatedClass === undefined) {
    // The PVC was created before there was a default StorageClass.
    const defaultClass = defaultStorageClass(classes);
    if (defaultClass)
      return [
        update(persistentVolumeClaims, {
          ...claim,
          spec: { ...claim.spec, storageClassName: defaultClass.metadata.name! },
        }),
      ];
  }
  if (delayBinding && !claim.metadata.annotations?.[volumeAnnotations.selectedNode])
    return unscheduledPods.length === 0
      ? markPending(
          claim,
          "Normal",
          "WaitForFirstConsumer",
          "waiting for first consumer to be created before binding",
        )
      : markPending(
          claim,
          "Normal",
          "WaitForPodScheduled",
          `waiting for ${unscheduledPods.length > 1 ? "pods" : "pod"} ${unscheduledPods.join(",")} to be scheduled`,
        );
  if (name === "")
    return markPending(
      claim,
      "Normal",
      "FailedBinding",
      "no persistent volumes available for this claim and no storage class is set",
    );
  if (enableDynamicProvisioning === false) return markPending(claim);
  if (!storageClass)
    return markPending(
      claim,
      "Warning",
      "ProvisioningFailed",
      `storageclass.storage.k8s.io ${JSON.stringify(name)} not found`,
    );
  return provisionClaim(claim, storageClass.provisioner);
}

/**
 * Prefers a PV that is reserved for the PVC, and then the PVs with the fewest access modes, which
 * leaves the others to the PVCs that need them.
 */
function findBestMatch(
  claim: core.PersistentVolumeClaim,
  volumes: readonly core.PersistentVolume[],
  preBoundOnly: boolean,
): core.PersistentVolume | undefined {
  const usable = volumes.filter((volume) => hasAccessModes(volume, claim));
  const reserved = findVolume(claim, usable, { preBoundOnly: true });
  if (reserved || preBoundOnly) return reserved;
  const byModeCount = Map.groupBy(usable, ({ spec }) => new Set(spec.accessModes).size);
  for (const [, group] of [...byModeCount].sort(([a], [b]) => a - b)) {
    const found = findVolume(claim, group);
    if (found) return found;
  }
  return undefined;
}

/** Annotates the PVC with its provisioner. External provisioners watch for that annotation. */
function provisionClaim(claim: core.PersistentVolumeClaim, provisioner: string): Write[] {
  // This StorageClass has only manually created PVs.
  if (provisioner === "kubernetes.io/no-provisioner")
    return markPending(
      claim,
      "Warning",
      "ProvisioningFailed",
      `no volume plugin matched name: ${provisioner}`,
    );
  const annotations = {
    ...claim.metadata.annotations,
    [volumeAnnotations.provisioner]: provisioner,
    [volumeAnnotations.betaProvisioner]: provisioner,
  };
  if (!deepEqual(annotations, claim.metadata.annotations))
    return [
      update(persistentVolumeClaims, { ...claim, metadata: { ...claim.metadata, annotations } }),
    ];
  const message =
    `Waiting for a volume to be created either by the external provisioner '${provisioner}' or manually by the system administrator. ` +
    "If volume creation is delayed, please verify that the provisioner is running and correctly registered.";
  return markPending(claim, "Normal", "ExternalProvisioning", message);
}

/**
 * Updates the PV before the PVC, so that a crash between the two updates leaves the PV reserved for
 * this PVC.
 */
function bind(claim: core.PersistentVolumeClaim, volume: core.PersistentVolume): Write[] {
  const { metadata } = claim;
  if (volume.spec.claimRef?.uid !== metadata.uid) {
    const boundByController: Record<string, string> = isVolumeBoundToClaim(volume, claim)
      ? {}
      : { [volumeAnnotations.boundByController]: "yes" };
    const claimRef: core.ObjectReference = {
      kind: "PersistentVolumeClaim",
      namespace: metadata.namespace,
      name: metadata.name,
      uid: metadata.uid,
      apiVersion: "v1",
      resourceVersion: metadata.resourceVersion,
    };
    const annotations = { ...volume.metadata.annotations, ...boundByController };
    return [
      update(persistentVolumes, {
        ...volume,
        metadata: { ...volume.metadata, annotations },
        spec: { ...volume.spec, claimRef },
      }),
    ];
  }
  // A client that has waited for the PVC finds the PV bound too, and protected from deletion.
  if (claim.status?.phase !== "Bound" && volume.status?.phase !== "Bound")
    return updateVolumePhase(volume, "Bound");
  const annotations = {
    ...metadata.annotations,
    ...(claim.spec.volumeName ? {} : { [volumeAnnotations.boundByController]: "yes" }),
    [volumeAnnotations.bindCompleted]: "yes",
  };
  if (
    claim.spec.volumeName !== volume.metadata.name ||
    !deepEqual(annotations, metadata.annotations)
  ) {
    const spec = { ...claim.spec, volumeName: volume.metadata.name! };
    return [
      update(persistentVolumeClaims, { ...claim, metadata: { ...metadata, annotations }, spec }),
    ];
  }
  const { phase, accessModes, capacity } = claim.status ?? {};
  // Once the PVC is bound, the resizer maintains its capacity.
  const size =
    phase === "Bound" && capacity?.storage
      ? capacity
      : { ...capacity, storage: usableCapacity(volume) };
  const attributes = volume.spec.volumeAttributesClassName;
  const status = {
    ...claim.status,
    phase: "Bound" as const,
    accessModes: volume.spec.accessModes,
    capacity: size,
    ...(attributes && phase !== "Bound" ? { currentVolumeAttributesClassName: attributes } : {}),
  };
  if (phase === "Bound" && deepEqual(accessModes, status.accessModes) && deepEqual(capacity, size))
    return [];
  return [updateStatus(persistentVolumeClaims, { ...claim, status })];
}

/** A smaller capacity in the PVC's status makes the kubelet expand the file system. */
function usableCapacity({ metadata, spec }: core.PersistentVolume): string {
  const size = spec.capacity?.storage ?? "0";
  const before = metadata.annotations?.[PRE_RESIZE_CAPACITY];
  if (before === undefined) return size;
  try {
    return canonicalQuantity(before);
  } catch {
    return size;
  }
}

/** Drops what described the PV. The other fields of the status belong to the resizer. */
function updateUnbound(claim: core.PersistentVolumeClaim, phase: "Pending" | "Lost"): Write {
  const {
    accessModes: _a,
    capacity: _c,
    currentVolumeAttributesClassName: _v,
    ...others
  } = claim.status ?? {};
  return updateStatus(persistentVolumeClaims, { ...claim, status: { ...others, phase } });
}

function markPending(
  claim: core.PersistentVolumeClaim,
  type?: EventType,
  reason = "",
  message = "",
): Write[] {
  const events = type ? [event(persistentVolumeClaims, claim, type, reason, message)] : [];
  if (claim.status?.phase === "Pending") return events;
  return [...events, updateUnbound(claim, "Pending")];
}

function markLost(claim: core.PersistentVolumeClaim, reason: string, message: string): Write[] {
  if (claim.status?.phase === "Lost") return [];
  return [
    updateUnbound(claim, "Lost"),
    event(persistentVolumeClaims, claim, "Warning", reason, message),
  ];
}
