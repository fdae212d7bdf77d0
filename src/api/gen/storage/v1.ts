// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

export type VolumeBindingMode = "Immediate" | "WaitForFirstConsumer";

export type FSGroupPolicy = "ReadWriteOnceWithFSType" | "File" | "None" | (string & {});

export type VolumeLifecycleMode = "Persistent" | "Ephemeral" | (string & {});

export type StorageHealthStatusType = "StorageHealthUnknown" | "StorageUnreachable" | "StorageDegraded" | "StorageHealthy";

/** A kind of storage that is provisioned on demand for PVCs that name it. */
export interface StorageClass {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The driver that creates the volumes. Immutable. */
  provisioner: string;
  /** Options for the provisioner. Immutable. */
  parameters?: Record<string, string>;
  /** Whether a provisioned volume and its data are deleted or retained when its PVC is deleted. Allowed values: Delete, Retain. Defaults to "Delete". Immutable. */
  reclaimPolicy?: coreV1.PersistentVolumeReclaimPolicy;
  /** Mount options of the volumes. They are not validated. */
  mountOptions?: string[];
  /** Whether PVCs can be enlarged. */
  allowVolumeExpansion?: boolean;
  /** Immediate provisions at once. WaitForFirstConsumer waits until a pod is scheduled, so that the volume is where the pod runs. Allowed values: Immediate, WaitForFirstConsumer. Defaults to "Immediate". Immutable. */
  volumeBindingMode?: VolumeBindingMode;
  /** Where volumes may be created; empty is anywhere. */
  allowedTopologies?: coreV1.TopologySelectorTerm[];
}

/** A list of StorageClass objects. */
export interface StorageClassList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: StorageClass[];
}

/** Asks a CSI driver to attach a volume to a node. Deleting it detaches the volume. */
export interface VolumeAttachment {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The volume and the node. Immutable. */
  spec: VolumeAttachmentSpec;
  /** Written by the driver's attacher. */
  status?: VolumeAttachmentStatus;
}

/** A list of VolumeAttachment objects. */
export interface VolumeAttachmentList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: VolumeAttachment[];
}

/** What to attach where. */
export interface VolumeAttachmentSpec {
  /** The driver's name. */
  attacher: string;
  /** The volume. */
  source: VolumeAttachmentSource;
  /** The node. */
  nodeName: string;
}

/** The volume to attach. Set exactly one of the fields. */
export interface VolumeAttachmentSource {
  /** The name of a PersistentVolume. */
  persistentVolumeName?: string;
  /** A pod's own in-tree volume, translated for its CSI driver. */
  inlineVolumeSpec?: coreV1.PersistentVolumeSpec;
}

/** The result of attaching. */
export interface VolumeAttachmentStatus {
  /** Whether the volume is attached. */
  attached: boolean;
  /** What the driver returned, which is passed to it again when the volume is mounted. */
  attachmentMetadata?: Record<string, string>;
  /** The last failure to attach. */
  attachError?: VolumeError;
  /** The last failure to detach. */
  detachError?: VolumeError;
}

/** A failure of a volume operation. */
export interface VolumeError {
  /** When it happened. */
  time?: string;
  /** The error's text. */
  message?: string;
  /** The gRPC status code from the driver. Needs the feature gate MutableCSINodeAllocatableCount (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  errorCode?: number;
}

/** Describes how Kubernetes should work with the CSI driver of the same name. */
export interface CSIDriver {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The driver's needs and abilities. */
  spec: CSIDriverSpec;
}

/** A list of CSIDriver objects. */
export interface CSIDriverList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: CSIDriver[];
}

/** The needs and abilities of a CSI driver. */
export interface CSIDriverSpec {
  /** Whether volumes need a VolumeAttachment before they are mounted. Defaults to true. Immutable. */
  attachRequired?: boolean;
  /** Whether the driver gets the pod's name, namespace, UID and ServiceAccount in the volume context. Defaults to false. */
  podInfoOnMount?: boolean;
  /** Persistent for PersistentVolumes, and Ephemeral for csi volumes written in a pod. Defaults to ["Persistent"]. Immutable. */
  volumeLifecycleModes?: VolumeLifecycleMode[];
  /** Whether the scheduler checks the driver's CSIStorageCapacity objects. Defaults to false. */
  storageCapacity?: boolean;
  /** When a pod's fsGroup changes the owner of files: File always, None never, and ReadWriteOnceWithFSType for ReadWriteOnce volumes with an fsType. Defaults to "ReadWriteOnceWithFSType". */
  fsGroupPolicy?: FSGroupPolicy;
  /** Tokens of the pod's ServiceAccount that the driver gets when it mounts. */
  tokenRequests?: TokenRequest[];
  /** Whether NodePublishVolume is repeated periodically, for example to pass new tokens. Defaults to false. */
  requiresRepublish?: boolean;
  /** Whether volumes can be mounted with the option -o context. Defaults to false. Needs the feature gate SELinuxMountReadWriteOncePod (on by default). Otherwise, the API server silently drops the field when it is first set. */
  seLinuxMount?: boolean;
  /** How often the kubelet asks the driver for the node's volume limit; at least 10. By default, only at registration. Needs the feature gate MutableCSINodeAllocatableCount (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  nodeAllocatableUpdatePeriodSeconds?: number;
  /** Passes the tokens in the request's secrets instead of its volume context, which is often logged. Needs the feature gate CSIServiceAccountTokenSecrets (on by default). Otherwise, the API server silently drops the field when it is first set. */
  serviceAccountTokenInSecrets?: boolean;
  /** Keeps pods with this driver's volumes off nodes where it is not installed. Defaults to false. Needs the feature gate VolumeLimitScaling (off by default before 1.37). Otherwise, the API server silently drops the field when it is first set. */
  preventPodSchedulingIfMissing?: boolean;
}

/** A token that a driver needs. */
export interface TokenRequest {
  /** Who may accept it; empty is the API server. */
  audience: string;
  /** Its lifetime; 3600 by default. */
  expirationSeconds?: number;
}

/** The CSI drivers on the node of the same name, kept by its kubelet. */
export interface CSINode {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The drivers. */
  spec: CSINodeSpec;
  /** The observed state, written by the system. Defaults to {}. */
  status?: CSINodeStatus;
}

/** The CSI drivers of a node. */
export interface CSINodeSpec {
  /** One entry for each registered driver. */
  drivers: CSINodeDriver[] | null;
  /** The drivers whose topology and volume limit come from their controller. Needs the feature gate CSIControllerGetNodeInfo (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  driverRegistrations?: CSINodeDriverRegistration[];
}

/** A CSI driver on a node. */
export interface CSINodeDriver {
  /** The driver's name. */
  name: string;
  /** What the storage system calls the node. */
  nodeID: string;
  /** The node labels that describe where the driver's volumes can be reached. */
  topologyKeys?: string[] | null;
  /** The node's limits for this driver. */
  allocatable?: VolumeNodeResources;
}

/** A node's limits for a driver. */
export interface VolumeNodeResources {
  /** The most volumes that can be in use on the node. No limit if unset. */
  count?: number;
}

/** A list of CSINode objects. */
export interface CSINodeList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: CSINode[];
}

/** How much storage of a class is free in one part of the cluster, for the scheduler. */
export interface CSIStorageCapacity {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The nodes that can reach the storage. Empty selects all, and unset selects none. Immutable. */
  nodeTopology?: metaV1.LabelSelector;
  /** The StorageClass. Immutable. */
  storageClassName: string;
  /** The free space. */
  capacity?: string;
  /** The largest volume that can be created. If set, the scheduler uses this instead of capacity. */
  maximumVolumeSize?: string;
}

/** A list of CSIStorageCapacity objects. */
export interface CSIStorageCapacityList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: CSIStorageCapacity[];
}

/** Settings of a volume that can change while it exists, such as IOPS. A PVC switches by naming another class. */
export interface VolumeAttributesClass {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The CSI driver. Immutable. */
  driverName: string;
  /** Options for the driver. Immutable. */
  parameters?: Record<string, string>;
}

/** A list of VolumeAttributesClass objects. */
export interface VolumeAttributesClassList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: VolumeAttributesClass[];
}

/** The state of a node's storage. */
export interface CSINodeStatus {
  /** The health of each driver's backend. Needs the feature gate CSIVolumeHealth (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  storageHealth?: StorageHealth[];
}

/** The health of a CSI driver's backend, as one node sees it. */
export interface StorageHealth {
  /** The driver's name. */
  name: string;
  /** Up to 16 conditions that the driver reports. */
  healthConditions?: StorageHealthCondition[];
}

/** One aspect of a storage backend's health. */
export interface StorageHealthCondition {
  /** The category, such as StorageDegraded. Allowed values: StorageDegraded, StorageHealthUnknown (since 1.38), StorageHealthy (since 1.38), StorageUnreachable. */
  status: StorageHealthStatusType;
  /** The cause, as one word in camel case. */
  reason: string;
  /** Details, for people. */
  message?: string;
  /** The access mode that is affected; all if absent. Allowed values: ReadOnlyMany, ReadWriteMany, ReadWriteOnce, ReadWriteOncePod. */
  accessMode?: coreV1.PersistentVolumeAccessMode;
  /** The volume mode that is affected; both if absent. Allowed values: Block, Filesystem. */
  volumeMode?: coreV1.PersistentVolumeMode;
  /** When this state began. */
  lastTransitionTime?: string;
}

/** A CSI driver that runs on a node. */
export interface CSINodeDriverRegistration {
  /** The driver's name. */
  name: string;
  /** The driver's ID of the node. */
  nodeID: string;
}
