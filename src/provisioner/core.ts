// What the provisioner of one node does for claims and volumes, as
// sig-storage-lib-external-provisioner decides it.
import { createHash } from "node:crypto";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import type * as storage from "../api/gen/storage/v1.ts";
import { compareQuantity } from "../api/quantity.ts";
import { localPathOf } from "../api/rules/local-volumes.ts";
import { volumeAnnotations as note, storageClassOf } from "../api/rules/volumes.ts";
import { PROVISIONER } from "./settings.ts";

const HOSTNAME_LABEL = "kubernetes.io/hostname";

const hostnameOf = ({ metadata }: core.Node): string => metadata.labels?.[HOSTNAME_LABEL] ?? metadata.name!;

/** Whether the claim waits for a volume of this node. */
export function isWanted({ metadata, spec }: core.PersistentVolumeClaim, node: string): boolean {
  const { annotations = {} } = metadata;
  return (
    !spec.volumeName &&
    !metadata.deletionTimestamp &&
    annotations[note.provisioner] === PROVISIONER &&
    annotations[note.selectedNode] === node
  );
}

/** Why folders of a node can't be what the claim asks for. */
export function refusal({ spec }: core.PersistentVolumeClaim, { parameters = {} }: storage.StorageClass): string | undefined {
  const modes = spec.accessModes ?? [];
  if (modes.some((mode) => mode === "ReadWriteMany" || mode === "ReadOnlyMany"))
    return `local volumes support only ReadWriteOnce and ReadWriteOncePod, not ${modes.join(", ")}`;
  if (spec.volumeMode === "Block") return "block volumes are not supported by the local volume provisioner";
  if (spec.selector) return "claim Selector is not supported";
  if (spec.dataSource || spec.dataSourceRef) return "data sources are not supported";
  if (spec.volumeAttributesClassName) return "VolumeAttributesClasses are not supported by the local volume provisioner";
  const [unknown] = Object.keys(parameters);
  return unknown === undefined ? undefined : `unknown parameter ${JSON.stringify(unknown)} of the StorageClass`;
}

/** The project that a volume's folder is, for its quota: a number that other programs, which count from 1 on, don't have. */
export const projectOf = (volume: string): number =>
  (createHash("sha256").update(volume).digest().readUInt32LE(0) & 0x3fff_ffff) | 0x4000_0000;

/** Always the same for a claim, so that a crash in between leaves no second one. */
export const volumeName = ({ metadata }: core.PersistentVolumeClaim): string => `pvc-${metadata.uid}`;

export function volumeFor(
  claim: core.PersistentVolumeClaim,
  storageClass: storage.StorageClass,
  node: core.Node,
  path: string,
): core.PersistentVolume {
  const { namespace, name, uid, resourceVersion } = claim.metadata;
  return {
    metadata: { name: volumeName(claim), annotations: { [note.provisionedBy]: PROVISIONER } },
    spec: {
      capacity: { storage: claim.spec.resources?.requests?.storage ?? "0" },
      accessModes: claim.spec.accessModes,
      claimRef: { apiVersion: "v1", kind: "PersistentVolumeClaim", namespace, name, uid, resourceVersion },
      persistentVolumeReclaimPolicy: storageClass.reclaimPolicy ?? "Delete",
      storageClassName: storageClassOf(claim),
      volumeMode: "Filesystem",
      local: { path },
      nodeAffinity: {
        required: { nodeSelectorTerms: [{ matchExpressions: [{ key: HOSTNAME_LABEL, operator: "In", values: [hostnameOf(node)] }] }] },
      },
    },
  };
}

/**
 * Whether the volume is a directory of its own name below `root`. Only such a directory is ever deleted:
 * whoever may write volumes may not delete other directories of the node by that.
 */
export function isBelow(volume: core.PersistentVolume, root: string): boolean {
  const { name = "", annotations } = volume.metadata;
  return annotations?.[note.provisionedBy] === PROVISIONER && /^pvc-[\w-]+$/.test(name) && localPathOf(volume, root) === join(root, name);
}

/** The path alone does not tell: machines have the same paths, and a data directory can be moved. */
export function isOnNode({ spec }: core.PersistentVolume, node: core.Node): boolean {
  const hostnames = spec.nodeAffinity?.required?.nodeSelectorTerms[0]?.matchExpressions?.[0]?.values;
  return hostnames?.includes(hostnameOf(node)) ?? true;
}

/** Whether the data of a volume is to go. */
export const isOver = ({ spec, status }: core.PersistentVolume): boolean =>
  status?.phase === "Released" && spec.persistentVolumeReclaimPolicy === "Delete";

/** The size that the claim asks for now, if that is more than its volume has. */
export function growth(claim: core.PersistentVolumeClaim, volume: core.PersistentVolume): string | undefined {
  const wanted = claim.spec.resources?.requests?.storage ?? "0";
  return compareQuantity(wanted, volume.spec.capacity?.storage ?? "0") > 0 ? wanted : undefined;
}
