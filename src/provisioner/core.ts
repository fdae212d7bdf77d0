// The local volume provisioner's decisions, which follow sig-storage-lib-external-provisioner.
import { createHash } from "node:crypto";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import type * as storage from "../api/gen/storage/v1.ts";
import {
  isWaitingForVolume,
  provisionedVolume,
  RECLAIM_FINALIZER,
} from "../api/rules/local-volumes.ts";
import { volumeAnnotations } from "../api/rules/volumes.ts";
import { localVolumes, type VolumeType } from "./volume-types.ts";

const HOSTNAME_LABEL = "kubernetes.io/hostname";

const hostnameOf = ({ metadata }: core.Node): string =>
  metadata.labels?.[HOSTNAME_LABEL] ?? metadata.name!;

/** Whether the PVC is waiting to be provisioned, and the scheduler selected this node if that matters. */
export const shouldProvision = (
  claim: core.PersistentVolumeClaim,
  node: string,
  type: VolumeType,
): boolean =>
  isWaitingForVolume(claim, type.provisioner) &&
  (type.isShared || claim.metadata.annotations?.[volumeAnnotations.selectedNode] === node);

/** Returns why a local directory cannot satisfy the PVC, or undefined. */
export function unsupportedReason(
  { spec }: core.PersistentVolumeClaim,
  { parameters = {} }: storage.StorageClass,
  type: VolumeType,
): string | undefined {
  const modes = spec.accessModes ?? [];
  if (!type.isShared && modes.some((mode) => mode === "ReadWriteMany" || mode === "ReadOnlyMany"))
    return `local volumes support only ReadWriteOnce and ReadWriteOncePod, not ${modes.join(", ")}`;
  if (spec.volumeMode === "Block")
    return "block volumes are not supported by the local volume provisioner";
  if (spec.selector) return "claim Selector is not supported";
  if (spec.dataSource || spec.dataSourceRef) return "data sources are not supported";
  if (spec.volumeAttributesClassName)
    return "VolumeAttributesClasses are not supported by the local volume provisioner";
  const unknown = Object.keys(parameters).find(type.rejectsParameter);
  return unknown === undefined
    ? undefined
    : `unknown parameter ${JSON.stringify(unknown)} of the StorageClass`;
}

/**
 * The project ID for a volume's disk quota. It is large, to avoid collisions with programs that
 * allocate project IDs from 1.
 */
export const quotaProjectId = (volume: string): number =>
  (createHash("sha256").update(volume).digest().readUInt32LE(0) & 0x3fff_ffff) | 0x4000_0000;

export function volumeFor(
  claim: core.PersistentVolumeClaim,
  storageClass: storage.StorageClass,
  node: core.Node,
  path: string,
  type: VolumeType = localVolumes,
): core.PersistentVolume {
  const { metadata, spec } = provisionedVolume(claim, storageClass, type.provisioner);
  if (type.isShared) return { metadata, spec: { ...spec, ...type.source(path) } };
  // kind's provisioner has no finalizer.
  if (type === localVolumes && spec.persistentVolumeReclaimPolicy === "Delete")
    metadata.finalizers = [RECLAIM_FINALIZER];
  return {
    metadata,
    spec: {
      ...spec,
      ...type.source(path),
      nodeAffinity: {
        required: {
          nodeSelectorTerms: [
            {
              matchExpressions: [
                { key: HOSTNAME_LABEL, operator: "In", values: [hostnameOf(node)] },
              ],
            },
          ],
        },
      },
    },
  };
}

/** Whether the PV's directory outlasts it: the PV is retained, or was deleted without a claim. */
export const keepsData = ({ metadata, spec }: core.PersistentVolume): boolean =>
  spec.persistentVolumeReclaimPolicy !== "Delete" ||
  (metadata.deletionTimestamp !== undefined && !spec.claimRef?.uid);

/**
 * Whether the PV's path is `root`/NAME. Only such directories are deleted, so that permission to
 * write PVs does not allow deleting other directories.
 */
export function isProvisionedUnder(
  volume: core.PersistentVolume,
  root: string,
  type: VolumeType,
): boolean {
  const { name = "", annotations } = volume.metadata;
  const directory = type.directoryName(name, volume.spec.claimRef);
  return (
    annotations?.[volumeAnnotations.provisionedBy] === type.provisioner &&
    /^pvc-[\w-]+$/.test(name) &&
    !directory.includes("/") &&
    type.pathOf(volume, root) === join(root, directory)
  );
}

/**
 * Checks the PV's node affinity. The path cannot identify the node: nodes use identical paths, and
 * a data directory can be moved.
 */
export function isOnNode({ spec }: core.PersistentVolume, node: core.Node): boolean {
  const hostnames =
    spec.nodeAffinity?.required?.nodeSelectorTerms[0]?.matchExpressions?.[0]?.values;
  return hostnames?.includes(hostnameOf(node)) ?? true;
}
