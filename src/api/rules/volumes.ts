// Matches PersistentVolumes to PVCs, for the binding controller and the scheduler
// (k8s.io/component-helpers/storage/volume).
import type * as core from "../gen/core/v1.ts";
import type * as storage from "../gen/storage/v1.ts";
import { compareQuantity } from "../quantity.ts";
import { labelMatcher } from "./label-matcher.ts";
import { matchesTerm } from "./node-affinity.ts";

type Claim = core.PersistentVolumeClaim;
type Volume = core.PersistentVolume;

export const volumeAnnotations = {
  /** On a claim: its binding is complete. */
  bindCompleted: "pv.kubernetes.io/bind-completed",
  /** On a claim or a volume: the controller made the binding, not the user. */
  boundByController: "pv.kubernetes.io/bound-by-controller",
  /** On a volume: which provisioner made it. */
  provisionedBy: "pv.kubernetes.io/provisioned-by",
  /** On a claim: the provisioner that should create its volume. */
  provisioner: "volume.kubernetes.io/storage-provisioner",
  betaProvisioner: "volume.beta.kubernetes.io/storage-provisioner",
  /** On a claim: the node where its first pod will run. */
  selectedNode: "volume.kubernetes.io/selected-node",
  /** The predecessor of storageClassName. */
  betaClass: "volume.beta.kubernetes.io/storage-class",
} as const;

/** Returns the StorageClass name of a PVC or PV, or "" if it has none. */
export const storageClassOf = ({ metadata, spec }: Claim | Volume): string =>
  metadata.annotations?.[volumeAnnotations.betaClass] ?? spec.storageClassName ?? "";

/** Whether binding waits until a pod that uses the claim is scheduled. */
export const isDelayBindingMode = (storageClass: storage.StorageClass | undefined): boolean =>
  storageClass?.volumeBindingMode === "WaitForFirstConsumer";

/** Whether the volume's claimRef points to this claim. */
export function isVolumeBoundToClaim(volume: Volume, { metadata }: Claim): boolean {
  const ref = volume.spec.claimRef;
  return (
    ref !== undefined &&
    ref.name === metadata.name &&
    ref.namespace === metadata.namespace &&
    (!ref.uid || ref.uid === metadata.uid)
  );
}

/** Whether pods of the node can use the volume. */
export function volumeMatchesNode({ spec }: Volume, node: core.Node): boolean {
  const required = spec.nodeAffinity?.required;
  return !required || required.nodeSelectorTerms.some((term) => matchesTerm(term, node));
}

/** The indexes for finding a PVC's candidate volumes. */
export const volumeIndexes = {
  "claim of volume": ({ spec: { claimRef } }: Volume): string[] =>
    claimRef ? [`${claimRef.namespace}/${claimRef.name}`] : [],
  "class of free volume": (volume: Volume): string[] =>
    volume.spec.claimRef ? [] : [storageClassOf(volume)],
};

/** The volumes that are pre-bound to the claim, and the unbound ones of its StorageClass. */
export const candidateVolumes = (
  claim: Claim,
  volumes: { byIndex(index: string, value: string): Volume[] },
): Volume[] => [
  ...volumes.byIndex(
    "claim of volume" satisfies keyof typeof volumeIndexes,
    `${claim.metadata.namespace}/${claim.metadata.name}`,
  ),
  ...volumes.byIndex(
    "class of free volume" satisfies keyof typeof volumeIndexes,
    storageClassOf(claim),
  ),
];

const requested = ({ spec }: Claim): string => spec.resources?.requests?.storage ?? "0";
const capacity = ({ spec }: Volume): string => spec.capacity?.storage ?? "0";
export const hasVolumeMode = (volume: Volume, claim: Claim): boolean =>
  (volume.spec.volumeMode ?? "Filesystem") === (claim.spec.volumeMode ?? "Filesystem");
const sameAttributes = (volume: Volume, claim: Claim) =>
  (volume.spec.volumeAttributesClassName ?? "") === (claim.spec.volumeAttributesClassName ?? "");
export const hasAccessModes = (volume: Volume, claim: Claim): boolean =>
  (claim.spec.accessModes ?? []).every((mode) => volume.spec.accessModes?.includes(mode) ?? false);

/**
 * Returns the reason why a PVC cannot bind to the PV in its spec.volumeName, or undefined if it
 * can.
 */
export function volumeMismatchReason(volume: Volume, claim: Claim): string | undefined {
  if (volume.metadata.deletionTimestamp)
    return `the volume is marked for deletion ${JSON.stringify(volume.metadata.name)}`;
  if (compareQuantity(capacity(volume), requested(claim)) < 0) return "requested PV is too small";
  if (storageClassOf(volume) !== storageClassOf(claim)) return "storageClassName does not match";
  if (!sameAttributes(volume, claim)) return "volumeAttributesClassName does not match";
  if (!hasVolumeMode(volume, claim)) return "incompatible volumeMode";
  if (!hasAccessModes(volume, claim)) return "incompatible accessMode";
  return undefined;
}

export interface FindVolumeOptions {
  /** Restricts the search to volumes that pods on this node can use. */
  node?: core.Node;
  /** The names of volumes to skip, because they are already assigned. */
  excludedVolumes?: ReadonlySet<string>;
  /** Only a volume that is pre-bound to the claim. */
  preBoundOnly?: boolean;
}

/** The pre-bound volume, or else the smallest matching one. */
export function findVolume(
  claim: Claim,
  volumes: Iterable<Volume>,
  { node, excludedVolumes, preBoundOnly }: FindVolumeOptions = {},
): Volume | undefined {
  const matches = claim.spec.selector ? labelMatcher(claim.spec.selector) : () => true;
  let best: Volume | undefined;
  for (const volume of volumes) {
    if (excludedVolumes?.has(volume.metadata.name!) || volume.metadata.deletionTimestamp) continue;
    const reserved = isVolumeBoundToClaim(volume, claim);
    if (volume.spec.claimRef && !reserved) continue;
    if (
      compareQuantity(capacity(volume), requested(claim)) < 0 ||
      !hasVolumeMode(volume, claim) ||
      !sameAttributes(volume, claim)
    )
      continue;
    const reachable = !node || volumeMatchesNode(volume, node);
    // A pre-bound PV is the only candidate: binding the PVC to another PV would leave the pre-bound
    // PV reserved forever.
    if (reserved) return reachable ? volume : undefined;
    if (preBoundOnly || !reachable) continue;
    if (
      storageClassOf(volume) !== storageClassOf(claim) ||
      !matches(volume.metadata.labels) ||
      !hasAccessModes(volume, claim)
    )
      continue;
    if (!best || compareQuantity(capacity(volume), capacity(best)) < 0) best = volume;
  }
  return best;
}

/** Whether the PV's own PVC exists and uses it. Unlike the phase, no write of a status changes this. */
export function isClaimed(
  volume: Volume,
  claims: { get(key: string): Claim | undefined },
): boolean {
  const { namespace, name, uid } = volume.spec.claimRef ?? {};
  const claim = claims.get(`${namespace}/${name}`);
  return claim?.metadata.uid === uid && claim?.spec.volumeName === volume.metadata.name;
}
