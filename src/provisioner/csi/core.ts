// Builds CSI requests from Kubernetes objects, and PVs from the responses (kubernetes-csi's
// external-provisioner, -attacher and -resizer).

import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import { compareQuantity, fromValue, toValue } from "../../api/quantity.ts";
import { volumeName } from "../../api/rules/local-volumes.ts";
import { storageClassOf, volumeAnnotations } from "../../api/rules/volumes.ts";
import {
  type CreateVolumeRequestSchema,
  VolumeCapability_AccessMode_Mode as Mode,
  type Topology,
  type Volume,
  type VolumeCapabilitySchema,
} from "../../rpc/gen/csi/v1_pb.ts";
import type { Parameters } from "./parameters.ts";

type Capability = MessageInitShape<typeof VolumeCapabilitySchema>;

const deletionSecretAnnotations = ["name", "namespace"].map(
  (what) => `volume.kubernetes.io/provisioner-deletion-secret-${what}`,
) as [string, string];

/**
 * Whether the PVC waits for this driver. A WaitForFirstConsumer PVC must have its selected node.
 */
export function shouldProvision(
  { metadata, spec }: core.PersistentVolumeClaim,
  driver: string,
  storageClass?: storage.StorageClass,
): boolean {
  const { annotations = {}, deletionTimestamp } = metadata;
  if (spec.volumeName || deletionTimestamp) return false;
  if (
    (annotations[volumeAnnotations.provisioner] ??
      annotations[volumeAnnotations.betaProvisioner]) !== driver
  )
    return false;
  return (
    storageClass?.volumeBindingMode !== "WaitForFirstConsumer" ||
    annotations[volumeAnnotations.selectedNode] !== undefined
  );
}

const modes: Record<string, Mode> = {
  ReadWriteOnce: Mode.SINGLE_NODE_WRITER,
  ReadWriteOncePod: Mode.SINGLE_NODE_WRITER,
  ReadOnlyMany: Mode.MULTI_NODE_READER_ONLY,
  ReadWriteMany: Mode.MULTI_NODE_MULTI_WRITER,
};

export interface Access {
  accessModes?: readonly string[];
  volumeMode?: string;
  fsType?: string;
  mountOptions?: readonly string[];
}

/** Returns one capability per access mode. */
export function capabilities({
  accessModes = [],
  volumeMode,
  fsType = "",
  mountOptions = [],
}: Access): Capability[] {
  const accessType: Capability["accessType"] =
    volumeMode === "Block"
      ? { case: "block", value: {} }
      : { case: "mount", value: { fsType, mountFlags: [...mountOptions] } };
  return accessModes.map((mode) => ({
    accessType,
    accessMode: { mode: modes[mode] ?? Mode.UNKNOWN },
  }));
}

export interface ProvisionOptions {
  claim: core.PersistentVolumeClaim;
  storageClass: storage.StorageClass;
  parameters: Parameters;
  secrets: Record<string, string>;
  /** The topology from which the volume must be accessible, if the driver supports that. */
  topology?: Record<string, string>;
}

export function createRequest({
  claim,
  storageClass,
  parameters,
  secrets,
  topology,
}: ProvisionOptions): MessageInitShape<typeof CreateVolumeRequestSchema> {
  const { accessModes, volumeMode, resources } = claim.spec;
  const at = topology && { segments: topology };
  return {
    name: volumeName(claim),
    capacityRange: {
      requiredBytes: BigInt(toValue(resources?.requests?.storage ?? "0")),
      limitBytes: BigInt(toValue(resources?.limits?.storage ?? "0")),
    },
    volumeCapabilities: capabilities({
      accessModes,
      volumeMode,
      fsType: parameters.fsType,
      mountOptions: storageClass.mountOptions,
    }),
    parameters: parameters.driverParameters,
    secrets,
    ...(at ? { accessibilityRequirements: { requisite: [at], preferred: [at] } } : {}),
  };
}

const term = ({ segments }: Pick<Topology, "segments">): core.NodeSelectorTerm => ({
  matchExpressions: Object.entries(segments).map(([key, value]) => ({
    key,
    operator: "In",
    values: [value],
  })),
});

/** Builds the PV for a created volume. */
export function volumeFor(
  driver: string,
  { claim, storageClass, parameters }: ProvisionOptions,
  created: Volume,
): core.PersistentVolume {
  const { namespace, name, uid, resourceVersion } = claim.metadata;
  const { secrets, fsType } = parameters;
  const requested = claim.spec.resources?.requests?.storage ?? "0";
  const isBlock = claim.spec.volumeMode === "Block";
  return {
    metadata: {
      name: volumeName(claim),
      annotations: {
        [volumeAnnotations.provisionedBy]: driver,
        ...(secrets.provisioner
          ? {
              [deletionSecretAnnotations[0]]: secrets.provisioner.name,
              [deletionSecretAnnotations[1]]: secrets.provisioner.namespace,
            }
          : {}),
      },
    },
    spec: {
      // A capacity of 0 means unknown, so assume the requested size.
      capacity: {
        storage:
          created.capacityBytes > 0n ? fromValue(created.capacityBytes, "BinarySI") : requested,
      },
      accessModes: claim.spec.accessModes,
      claimRef: {
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        namespace,
        name,
        uid,
        resourceVersion,
      },
      persistentVolumeReclaimPolicy: storageClass.reclaimPolicy ?? "Delete",
      storageClassName: storageClassOf(claim),
      volumeMode: claim.spec.volumeMode ?? "Filesystem",
      ...(storageClass.mountOptions?.length ? { mountOptions: storageClass.mountOptions } : {}),
      csi: {
        driver,
        volumeHandle: created.volumeId,
        ...(isBlock || !fsType ? {} : { fsType }),
        ...(Object.keys(created.volumeContext).length > 0
          ? { volumeAttributes: created.volumeContext }
          : {}),
        ...(secrets["controller-publish"]
          ? { controllerPublishSecretRef: secrets["controller-publish"] }
          : {}),
        ...(secrets["node-stage"] ? { nodeStageSecretRef: secrets["node-stage"] } : {}),
        ...(secrets["node-publish"] ? { nodePublishSecretRef: secrets["node-publish"] } : {}),
        ...(secrets["controller-expand"]
          ? { controllerExpandSecretRef: secrets["controller-expand"] }
          : {}),
        ...(secrets["node-expand"] ? { nodeExpandSecretRef: secrets["node-expand"] } : {}),
      },
      ...(created.accessibleTopology.length > 0
        ? {
            nodeAffinity: { required: { nodeSelectorTerms: created.accessibleTopology.map(term) } },
          }
        : {}),
    },
  };
}

export const shouldDelete = (
  { metadata, spec, status }: core.PersistentVolume,
  driver: string,
): boolean =>
  metadata.annotations?.[volumeAnnotations.provisionedBy] === driver &&
  status?.phase === "Released" &&
  spec.persistentVolumeReclaimPolicy === "Delete";

/** The Secret for DeleteVolume. */
export function deletionSecret({
  metadata,
}: core.PersistentVolume): core.SecretReference | undefined {
  const [name, namespace] = deletionSecretAnnotations.map((key) => metadata.annotations?.[key]);
  return name && namespace ? { name, namespace } : undefined;
}

/** The requested size of a bound PVC, if it exceeds the capacity in its status. */
export function expandedSize({ spec, status }: core.PersistentVolumeClaim): string | undefined {
  const requested = spec.resources?.requests?.storage ?? "0";
  return status?.phase === "Bound" &&
    compareQuantity(requested, status.capacity?.storage ?? "0") > 0
    ? requested
    : undefined;
}

/** Keeps a VolumeAttachment until the driver has detached the volume. */
export const finalizer = (driver: string): string =>
  `external-attacher/${driver.replace(/[^\w-]/g, "-")}`;
