// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type PersistentVolumeReclaimPolicy = "Recycle" | "Delete" | "Retain";

export type PersistentVolumeMode = "Block" | "Filesystem";

export type PersistentVolumeClaimConditionType = "Resizing" | "FileSystemResizePending" | "ControllerResizeError" | "NodeResizeError" | "ModifyVolumeError" | "ModifyingVolume" | "Unused" | (string & {});

export type ClaimResourceStatus = "ControllerResizeInProgress" | "ControllerResizeInfeasible" | "NodeResizePending" | "NodeResizeInProgress" | "NodeResizeInfeasible";

export type PersistentVolumeClaimModifyVolumeStatus = "Pending" | "InProgress" | "Infeasible";

export type PersistentVolumeAccessMode = "ReadWriteOnce" | "ReadOnlyMany" | "ReadWriteMany" | "ReadWriteOncePod";

export type PersistentVolumePhase = "Pending" | "Available" | "Bound" | "Released" | "Failed";

export type PersistentVolumeClaimPhase = "Pending" | "Bound" | "Lost";

export type HostPathType = "" | "DirectoryOrCreate" | "Directory" | "FileOrCreate" | "File" | "Socket" | "CharDevice" | "BlockDevice";

export type StorageMedium = "" | "Memory" | "HugePages" | "HugePages-" | (string & {});

export type Protocol = "TCP" | "UDP" | "SCTP";

export type AzureDataDiskCachingMode = "None" | "ReadOnly" | "ReadWrite";

export type AzureDataDiskKind = "Shared" | "Dedicated" | "Managed";

export type MountPropagationMode = "None" | "HostToContainer" | "Bidirectional";

export type RecursiveReadOnlyMode = "Disabled" | "IfPossible" | "Enabled" | (string & {});

export type URIScheme = "HTTP" | "HTTPS";

export type PullPolicy = "Always" | "Never" | "IfNotPresent";

export type ResourceResizeRestartPolicy = "NotRequired" | "RestartContainer" | (string & {});

export type PreemptionPolicy = "PreemptLowerPriority" | "Never";

export type TerminationMessagePolicy = "File" | "FallbackToLogsOnError";

export type Signal = "SIGABRT" | "SIGALRM" | "SIGBUS" | "SIGCHLD" | "SIGCLD" | "SIGCONT" | "SIGFPE" | "SIGHUP" | "SIGILL" | "SIGINT" | "SIGIO" | "SIGIOT" | "SIGKILL" | "SIGPIPE" | "SIGPOLL" | "SIGPROF" | "SIGPWR" | "SIGQUIT" | "SIGSEGV" | "SIGSTKFLT" | "SIGSTOP" | "SIGSYS" | "SIGTERM" | "SIGTRAP" | "SIGTSTP" | "SIGTTIN" | "SIGTTOU" | "SIGURG" | "SIGUSR1" | "SIGUSR2" | "SIGVTALRM" | "SIGWINCH" | "SIGXCPU" | "SIGXFSZ" | "SIGRTMIN" | "SIGRTMIN+1" | "SIGRTMIN+2" | "SIGRTMIN+3" | "SIGRTMIN+4" | "SIGRTMIN+5" | "SIGRTMIN+6" | "SIGRTMIN+7" | "SIGRTMIN+8" | "SIGRTMIN+9" | "SIGRTMIN+10" | "SIGRTMIN+11" | "SIGRTMIN+12" | "SIGRTMIN+13" | "SIGRTMIN+14" | "SIGRTMIN+15" | "SIGRTMAX-14" | "SIGRTMAX-13" | "SIGRTMAX-12" | "SIGRTMAX-11" | "SIGRTMAX-10" | "SIGRTMAX-9" | "SIGRTMAX-8" | "SIGRTMAX-7" | "SIGRTMAX-6" | "SIGRTMAX-5" | "SIGRTMAX-4" | "SIGRTMAX-3" | "SIGRTMAX-2" | "SIGRTMAX-1" | "SIGRTMAX";

export type ConditionStatus = "True" | "False" | "Unknown" | (string & {});

export type ResourceHealthStatus = "Healthy" | "Unhealthy" | "Unknown" | (string & {});

export type PodPhase = "Pending" | "Running" | "Succeeded" | "Failed" | "Unknown";

export type PodConditionType = "ContainersReady" | "Initialized" | "Ready" | "PodScheduled" | "DisruptionTarget" | "PodReadyToStartContainers" | "PodResizePending" | "PodResizeInProgress" | "AllContainersRestarting" | (string & {});

export type PodResizeStatus = "InProgress" | "Deferred" | "Infeasible" | (string & {});

export type RestartPolicy = "Always" | "OnFailure" | "Never";

export type ContainerRestartPolicy = "Always" | "Never" | "OnFailure" | (string & {});

export type ContainerRestartRuleAction = "Restart" | "RestartAllContainers" | (string & {});

export type ContainerRestartRuleOnExitCodesOperator = "In" | "NotIn" | (string & {});

export type DNSPolicy = "ClusterFirstWithHostNet" | "ClusterFirst" | "Default" | "None";

export type NodeSelectorOperator = "In" | "NotIn" | "Exists" | "DoesNotExist" | "Gt" | "Lt";

export type TaintEffect = "NoSchedule" | "PreferNoSchedule" | "NoExecute";

export type TolerationOperator = "Exists" | "Equal" | "Lt" | "Gt";

export type OSName = "linux" | "windows" | (string & {});

export type UnsatisfiableConstraintAction = "DoNotSchedule" | "ScheduleAnyway";

export type NodeInclusionPolicy = "Ignore" | "Honor";

export type PodFSGroupChangePolicy = "OnRootMismatch" | "Always";

export type SupplementalGroupsPolicy = "Merge" | "Strict";

export type PodSELinuxChangePolicy = "Recursive" | "MountOption" | (string & {});

export type SeccompProfileType = "Unconfined" | "RuntimeDefault" | "Localhost" | "OCI";

export type AppArmorProfileType = "Unconfined" | "RuntimeDefault" | "Localhost";

export type PodQOSClass = "Guaranteed" | "Burstable" | "BestEffort";

export type ReplicationControllerConditionType = "ReplicaFailure" | (string & {});

export type ServiceAffinity = "ClientIP" | "None";

export type ServiceType = "ClusterIP" | "NodePort" | "LoadBalancer" | "ExternalName";

export type ServiceInternalTrafficPolicy = "Cluster" | "Local";

export type ServiceExternalTrafficPolicy = "Cluster" | "Local";

export type IPFamily = "IPv4" | "IPv6" | "";

export type IPFamilyPolicy = "SingleStack" | "PreferDualStack" | "RequireDualStack";

export type NodePhase = "Pending" | "Running" | "Terminated";

export type NodeConditionType = "Ready" | "MemoryPressure" | "DiskPressure" | "PIDPressure" | "NetworkUnavailable" | (string & {});

export type NodeAddressType = "Hostname" | "InternalIP" | "ExternalIP" | "InternalDNS" | "ExternalDNS" | (string & {});

export type ResourceName = "cpu" | "memory" | "storage" | "ephemeral-storage" | "pods" | "services" | "replicationcontrollers" | "resourcequotas" | "secrets" | "configmaps" | "persistentvolumeclaims" | "services.nodeports" | "services.loadbalancers" | "requests.cpu" | "requests.memory" | "requests.storage" | "requests.ephemeral-storage" | "limits.cpu" | "limits.memory" | "limits.ephemeral-storage" | (string & {});

export type FinalizerName = "kubernetes" | (string & {});

export type NamespacePhase = "Active" | "Terminating";

export type NamespaceConditionType = "NamespaceDeletionDiscoveryFailure" | "NamespaceDeletionContentFailure" | "NamespaceDeletionGroupVersionParsingFailure" | "NamespaceContentRemaining" | "NamespaceFinalizersRemaining" | (string & {});

export type LimitType = "Pod" | "Container" | "PersistentVolumeClaim" | (string & {});

export type ResourceQuotaScope = "Terminating" | "NotTerminating" | "BestEffort" | "NotBestEffort" | "PriorityClass" | "CrossNamespacePodAffinity" | "VolumeAttributesClass";

export type ScopeSelectorOperator = "In" | "NotIn" | "Exists" | "DoesNotExist";

export type SecretType = "Opaque" | "kubernetes.io/service-account-token" | "kubernetes.io/dockercfg" | "kubernetes.io/dockerconfigjson" | "kubernetes.io/basic-auth" | "kubernetes.io/ssh-auth" | "kubernetes.io/tls" | "bootstrap.kubernetes.io/token" | (string & {});

export type ComponentConditionType = "Healthy" | (string & {});

export type ProcMountType = "Default" | "Unmasked";

export type LoadBalancerIPMode = "VIP" | "Proxy" | (string & {});

export type HTTPProtocol = "HTTP1" | "HTTP2";

export type GRPCProbeMode = "Plaintext" | "TLS";

export type PodNetwork = "Default" | "Isolated";

export type VolumeHealthStatusType = "Unknown" | "Inaccessible" | "DataLoss" | "Degraded" | "Healthy";

export type SecurityProfileOCIBaseType = "RuntimeDefault" | "Localhost";

export type PodVolumeHostPhase = "Pending" | "HostMounted" | "Unmounting";

export type CgroupMountMode = "ReadOnly" | "ReadWrite";

/** A named volume that the containers of a pod can mount. Set exactly one source. */
export interface Volume extends VolumeSource {
  /** The name by which volumeMounts refer to the volume: a DNS label that is unique in the pod. */
  name: string;
}

/** Where a volume's content comes from; one of these. */
export interface VolumeSource {
  /** A file or directory of the node. Its content differs between nodes, and it can give the pod control of the node. */
  hostPath?: HostPathVolumeSource;
  /** A directory that starts empty, survives container restarts, and is deleted with the pod. It is the default for a volume that names no source. */
  emptyDir?: EmptyDirVolumeSource;
  /** A Google Compute Engine disk. Deprecated in favor of its CSI driver. */
  gcePersistentDisk?: GCEPersistentDiskVolumeSource;
  /** An AWS EBS volume. Deprecated in favor of its CSI driver. */
  awsElasticBlockStore?: AWSElasticBlockStoreVolumeSource;
  /** A clone of a Git repository. Deprecated; clone into an emptyDir from an init container. */
  gitRepo?: GitRepoVolumeSource;
  /** The keys of a Secret as read-only files, kept in memory. The kubelet updates them when the Secret changes, except in subPath mounts. */
  secret?: SecretVolumeSource;
  /** A directory that an NFS server exports. */
  nfs?: NFSVolumeSource;
  /** A disk of an iSCSI target. */
  iscsi?: ISCSIVolumeSource;
  /** A GlusterFS volume. No longer supported. */
  glusterfs?: GlusterfsVolumeSource;
  /** The PersistentVolume that is bound to a PVC in the pod's namespace. Its data outlives the pod. */
  persistentVolumeClaim?: PersistentVolumeClaimVolumeSource;
  /** A Ceph block device. No longer supported; use its CSI driver. */
  rbd?: RBDVolumeSource;
  /** A volume from a FlexVolume program on the node. Deprecated in favor of CSI. */
  flexVolume?: FlexVolumeSource;
  /** An OpenStack Cinder volume. Deprecated in favor of its CSI driver. */
  cinder?: CinderVolumeSource;
  /** A Ceph file system. No longer supported; use its CSI driver. */
  cephfs?: CephFSVolumeSource;
  /** A Flocker dataset. No longer supported. */
  flocker?: FlockerVolumeSource;
  /** Fields of the pod, such as its labels, and its containers' resources as read-only files. */
  downwardAPI?: DownwardAPIVolumeSource;
  /** A Fibre Channel volume. */
  fc?: FCVolumeSource;
  /** An Azure Files share. Deprecated in favor of its CSI driver. */
  azureFile?: AzureFileVolumeSource;
  /** The keys of a ConfigMap as read-only files. The kubelet updates them when the ConfigMap changes, except in subPath mounts. */
  configMap?: ConfigMapVolumeSource;
  /** A vSphere disk. Deprecated in favor of its CSI driver. */
  vsphereVolume?: VsphereVirtualDiskVolumeSource;
  /** A Quobyte volume. No longer supported. */
  quobyte?: QuobyteVolumeSource;
  /** An Azure disk. Deprecated in favor of its CSI driver. */
  azureDisk?: AzureDiskVolumeSource;
  /** A Photon Controller disk. No longer supported. */
  photonPersistentDisk?: PhotonPersistentDiskVolumeSource;
  /** Secrets, ConfigMaps, downward API fields and ServiceAccount tokens, combined in one directory. */
  projected?: ProjectedVolumeSource;
  /** A Portworx volume. Deprecated in favor of its CSI driver. */
  portworxVolume?: PortworxVolumeSource;
  /** A ScaleIO volume. No longer supported. */
  scaleIO?: ScaleIOVolumeSource;
  /** A StorageOS volume. No longer supported. */
  storageos?: StorageOSVolumeSource;
  /** A volume of a CSI driver that lasts as long as the pod. */
  csi?: CSIVolumeSource;
  /** A volume from a PVC that is created for this pod, named POD-VOLUME, and deleted with it. */
  ephemeral?: EphemeralVolumeSource;
  /** The files of an OCI image or artifact, mounted read-only. Needs the feature gate ImageVolume (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  image?: ImageVolumeSource;
}

/** The volume that a claim is bound to. */
export interface PersistentVolumeClaimVolumeSource {
  /** The name of a PVC in the pod's namespace. The pod stays Pending until the PVC exists and can be bound. */
  claimName: string;
  /** Makes every mount of the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** The storage behind a PersistentVolume. Set exactly one of the fields. */
export interface PersistentVolumeSource {
  /** A Google Compute Engine disk. Deprecated in favor of its CSI driver. Immutable in a PersistentVolume. */
  gcePersistentDisk?: GCEPersistentDiskVolumeSource;
  /** An AWS EBS volume. Deprecated in favor of its CSI driver. Immutable in a PersistentVolume. */
  awsElasticBlockStore?: AWSElasticBlockStoreVolumeSource;
  /** A path on whichever node the pod runs on. Suitable only for a single node. Immutable in a PersistentVolume. */
  hostPath?: HostPathVolumeSource;
  /** A GlusterFS volume. No longer supported. Immutable in a PersistentVolume. */
  glusterfs?: GlusterfsPersistentVolumeSource;
  /** A directory that an NFS server exports. Immutable in a PersistentVolume. */
  nfs?: NFSVolumeSource;
  /** A Ceph block device. No longer supported; use its CSI driver. Immutable in a PersistentVolume. */
  rbd?: RBDPersistentVolumeSource;
  /** An iSCSI volume. Immutable in a PersistentVolume. */
  iscsi?: ISCSIPersistentVolumeSource;
  /** An OpenStack Cinder volume. Deprecated in favor of its CSI driver. Immutable in a PersistentVolume. */
  cinder?: CinderPersistentVolumeSource;
  /** A Ceph file system. No longer supported; use its CSI driver. Immutable in a PersistentVolume. */
  cephfs?: CephFSPersistentVolumeSource;
  /** A Fibre Channel volume. Immutable in a PersistentVolume. */
  fc?: FCVolumeSource;
  /** A Flocker dataset. No longer supported. Immutable in a PersistentVolume. */
  flocker?: FlockerVolumeSource;
  /** A volume from a FlexVolume program on the node. Deprecated in favor of CSI. Immutable in a PersistentVolume. */
  flexVolume?: FlexPersistentVolumeSource;
  /** An Azure Files share. Deprecated in favor of its CSI driver. Immutable in a PersistentVolume. */
  azureFile?: AzureFilePersistentVolumeSource;
  /** A vSphere disk. Deprecated in favor of its CSI driver. Immutable in a PersistentVolume. */
  vsphereVolume?: VsphereVirtualDiskVolumeSource;
  /** A Quobyte volume. No longer supported. Immutable in a PersistentVolume. */
  quobyte?: QuobyteVolumeSource;
  /** An Azure disk. Deprecated in favor of its CSI driver. Immutable in a PersistentVolume. */
  azureDisk?: AzureDiskVolumeSource;
  /** A Photon Controller disk. No longer supported. Immutable in a PersistentVolume. */
  photonPersistentDisk?: PhotonPersistentDiskVolumeSource;
  /** A Portworx volume. Deprecated in favor of its CSI driver. Immutable in a PersistentVolume. */
  portworxVolume?: PortworxVolumeSource;
  /** A ScaleIO volume. No longer supported. Immutable in a PersistentVolume. */
  scaleIO?: ScaleIOPersistentVolumeSource;
  /** A directory or device of one node. Needs nodeAffinity. Immutable in a PersistentVolume. */
  local?: LocalVolumeSource;
  /** A StorageOS volume. No longer supported. Immutable in a PersistentVolume. */
  storageos?: StorageOSPersistentVolumeSource;
  /** A volume that a CSI driver manages. Only a missing controllerExpandSecretRef can be set after creation. */
  csi?: CSIPersistentVolumeSource;
}

/** A piece of storage in the cluster that outlives pods. An administrator or a provisioner creates it, and pods use it through a PVC. */
export interface PersistentVolume {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** What the storage is, and who may use it. */
  spec: PersistentVolumeSpec;
  /** The observed state of the PersistentVolume, written by its controller. */
  status?: PersistentVolumeStatus;
}

/** The storage, its size and how it may be used. */
export interface PersistentVolumeSpec extends PersistentVolumeSource {
  /** The volume's size under the key storage, such as 10Gi. */
  capacity?: Record<string, string>;
  /** The access modes that the volume supports. ReadWriteOnce allows pods on one node, ReadWriteOncePod a single pod, and ReadOnlyMany and ReadWriteMany pods on many nodes. At least one is required. Allowed values: ReadOnlyMany, ReadWriteMany, ReadWriteOnce, ReadWriteOncePod. */
  accessModes?: PersistentVolumeAccessMode[];
  /** The PVC that it is bound to, or reserved for. */
  claimRef?: ObjectReference;
  /** What happens when the PVC is deleted. Retain keeps the volume and its data, Delete removes both, and Recycle is deprecated. In a PersistentVolume, it defaults to Retain; a provisioner sets the policy of the StorageClass. Allowed values: Delete, Recycle, Retain. */
  persistentVolumeReclaimPolicy?: PersistentVolumeReclaimPolicy;
  /** Only PVCs of this class bind to it. Empty is no class. */
  storageClassName?: string;
  /** Such as ro or nfsvers=4.1. They are not validated. */
  mountOptions?: string[];
  /** Whether pods get a mounted file system or a raw block device. In a PersistentVolume, it defaults to Filesystem. Allowed values: Block, Filesystem. Immutable in a PersistentVolume. */
  volumeMode?: PersistentVolumeMode;
  /** The nodes from which the volume can be reached. Pods that use it are scheduled only there. Once set, it can be changed after creation only with the feature gate MutablePVNodeAffinity. */
  nodeAffinity?: VolumeNodeAffinity;
  /** The VolumeAttributesClass that the driver has applied. Needs the feature gate VolumeAttributesClass (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  volumeAttributesClassName?: string;
}

/** The nodes that can reach a volume. */
export interface VolumeNodeAffinity {
  /** The node selector that a node must match. It can be changed after creation only with the feature gate MutablePVNodeAffinity. */
  required?: NodeSelector;
}

/** The observed state of a PersistentVolume. */
export interface PersistentVolumeStatus {
  /** The volume's state. Released means that its PVC was deleted, and Failed that reclaiming it failed. Allowed values: Available, Bound, Failed, Pending, Released. Defaults to "Pending". */
  phase?: PersistentVolumePhase;
  /** An explanation of the phase for people. */
  message?: string;
  /** The cause of a failure, as one CamelCase word. */
  reason?: string;
  /** When the phase last changed. */
  lastPhaseTransitionTime?: string;
}

/** A list of PersistentVolume objects. */
export interface PersistentVolumeList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: PersistentVolume[];
}

/** A request for storage. It is bound to one PersistentVolume, which pods in the same namespace can then mount. */
export interface PersistentVolumeClaim {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The storage that is requested. */
  spec: PersistentVolumeClaimSpec;
  /** The observed state of the PVC, such as its phase and actual capacity. */
  status?: PersistentVolumeClaimStatus;
}

/** A list of PersistentVolumeClaim objects. */
export interface PersistentVolumeClaimList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: PersistentVolumeClaim[];
}

/** The storage that a PVC requests. */
export interface PersistentVolumeClaimSpec {
  /** The access modes that the volume must support. ReadWriteOnce allows pods on one node, ReadWriteOncePod a single pod, and ReadOnlyMany and ReadWriteMany pods on many nodes. At least one is required. Allowed values: ReadOnlyMany, ReadWriteMany, ReadWriteOnce, ReadWriteOncePod. Immutable in a PersistentVolumeClaim. */
  accessModes?: PersistentVolumeAccessMode[];
  /** Binds only to a PersistentVolume with matching labels. A PVC with a selector is not provisioned dynamically. Immutable in a PersistentVolumeClaim. */
  selector?: metaV1.LabelSelector;
  /** The minimum size, as requests.storage, such as 10Gi. It can be increased after creation if the PVC is bound and its StorageClass has allowVolumeExpansion. */
  resources?: VolumeResourceRequirements;
  /** The PersistentVolume that the PVC is bound to. Set it to ask for a specific one. If empty, it is set after creation when the PVC is bound, and never changes again. */
  volumeName?: string;
  /** The StorageClass that provisions the volume, or that an existing volume must have. If unset, the cluster's default class applies. The empty string binds only to volumes without a class. It can be set after creation only if it was unset. */
  storageClassName?: string;
  /** Whether pods get a mounted file system or a raw block device. Allowed values: Block, Filesystem. Defaults to "Filesystem". Immutable in a PersistentVolumeClaim. */
  volumeMode?: PersistentVolumeMode;
  /** A VolumeSnapshot or PVC in this namespace to fill the new volume from. Immutable in a PersistentVolumeClaim. */
  dataSource?: TypedLocalObjectReference;
  /** Like dataSource, but it can also name a custom object that a volume populator handles. Each is filled in from the other. Immutable in a PersistentVolumeClaim. */
  dataSourceRef?: TypedObjectReference;
  /** The VolumeAttributesClass whose parameters the CSI driver applies to the volume. It can be changed after creation only while the PVC is bound. Needs the feature gate VolumeAttributesClass (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  volumeAttributesClassName?: string;
}

/** An object of any kind. */
export interface TypedObjectReference {
  /** Its API group; unset for the core group. */
  apiGroup?: string;
  /** Its kind. */
  kind: string;
  /** Its name. */
  name: string;
  /** Its namespace, if that is another one. This needs a ReferenceGrant there. Needs the feature gate CrossNamespaceVolumeDataSource (off by default). Otherwise, the API server silently drops the field when it is first set. */
  namespace?: string;
}

/** A change of VolumeAttributesClass that is not finished. */
export interface ModifyVolumeStatus {
  /** The class that is being applied. */
  targetVolumeAttributesClassName?: string;
  /** Pending, InProgress, or Infeasible if the driver rejected it. Allowed values: InProgress, Infeasible, Pending. */
  status: PersistentVolumeClaimModifyVolumeStatus;
}

/** One aspect of a PVC's state. */
export interface PersistentVolumeClaimCondition {
  /** Such as Resizing, FileSystemResizePending or ModifyingVolume. */
  type: PersistentVolumeClaimConditionType;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** When it was last checked. */
  lastProbeTime?: string;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** The observed state of a PVC. */
export interface PersistentVolumeClaimStatus {
  /** Whether the PVC is bound. Lost means that its volume no longer exists. Allowed values: Bound, Lost, Pending. Defaults to "Pending". */
  phase?: PersistentVolumeClaimPhase;
  /** The access modes of the bound volume. Allowed values: ReadOnlyMany, ReadWriteMany, ReadWriteOnce, ReadWriteOncePod. */
  accessModes?: PersistentVolumeAccessMode[];
  /** The actual size of the bound volume. */
  capacity?: Record<string, string>;
  /** The state of a resize or modification. */
  conditions?: PersistentVolumeClaimCondition[];
  /** The size that an expansion is working toward. Quota counts the larger of this and the request. */
  allocatedResources?: Record<string, string>;
  /** The stage of an expansion, such as ControllerResizeInProgress or NodeResizePending. Allowed values: ControllerResizeInProgress, ControllerResizeInfeasible, NodeResizeInProgress, NodeResizeInfeasible, NodeResizePending. */
  allocatedResourceStatuses?: Record<string, string>;
  /** The VolumeAttributesClass that is in effect. Needs the feature gate VolumeAttributesClass (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  currentVolumeAttributesClassName?: string;
  /** Set while the class is being changed. Needs the feature gate VolumeAttributesClass (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  modifyVolumeStatus?: ModifyVolumeStatus;
  /** The volume's health, as its CSI controller reports it. Needs the feature gate CSIVolumeHealth (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  healthStatus?: VolumeHealthStatus;
}

/** A path of the node. */
export interface HostPathVolumeSource {
  /** The absolute path on the node. Symbolic links are followed. */
  path: string;
  /** What must exist at the path before it is mounted. DirectoryOrCreate and FileOrCreate create it if it is missing, and the empty string checks nothing. Allowed values: "", BlockDevice, CharDevice, Directory, DirectoryOrCreate, File, FileOrCreate, Socket. Defaults to "". */
  type?: HostPathType;
}

/** An empty directory that lasts as long as its pod. */
export interface EmptyDirVolumeSource {
  /** Memory makes the volume a tmpfs, whose files count toward the memory limit of the container that writes them. Defaults to the node's disk. */
  medium?: StorageMedium;
  /** The maximum size, such as 1Gi. On disk, the kubelet evicts the pod if it uses more; in memory, writes beyond it fail. By default, the volume has no limit of its own. */
  sizeLimit?: string;
  /** The permission bits of the directory, at most 01777. Needs the feature gate EmptyDirVolumeMode (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  mode?: number;
}

/** A GlusterFS volume. */
export interface GlusterfsVolumeSource {
  /** The Endpoints object that lists the servers. */
  endpoints: string;
  /** The name of the Gluster volume. */
  path: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** A GlusterFS volume. */
export interface GlusterfsPersistentVolumeSource {
  /** The Endpoints object that lists the servers. */
  endpoints: string;
  /** The name of the Gluster volume. */
  path: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** The namespace of the Endpoints; by default, that of the PVC. */
  endpointsNamespace?: string;
}

/** A Ceph block device. */
export interface RBDVolumeSource {
  /** The addresses of the Ceph monitors. */
  monitors: string[];
  /** The RBD image. */
  image: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** The RADOS pool. Defaults to "rbd". */
  pool?: string;
  /** The Ceph user. Defaults to "admin". */
  user?: string;
  /** The keyring's path on the node. Defaults to "/etc/ceph/keyring". */
  keyring?: string;
  /** A Secret with the user's key, used instead of the keyring. */
  secretRef?: LocalObjectReference;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** A Ceph block device. */
export interface RBDPersistentVolumeSource {
  /** The addresses of the Ceph monitors. */
  monitors: string[];
  /** The RBD image. */
  image: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** The RADOS pool. Defaults to "rbd". */
  pool?: string;
  /** The Ceph user. Defaults to "admin". */
  user?: string;
  /** The keyring's path on the node. Defaults to "/etc/ceph/keyring". */
  keyring?: string;
  /** A Secret with the user's key, used instead of the keyring. */
  secretRef?: SecretReference;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** An OpenStack Cinder volume. */
export interface CinderVolumeSource {
  /** The volume's ID in Cinder. */
  volumeID: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** A Secret with credentials for OpenStack. */
  secretRef?: LocalObjectReference;
}

/** An OpenStack Cinder volume. */
export interface CinderPersistentVolumeSource {
  /** The volume's ID in Cinder. */
  volumeID: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** A Secret with credentials for OpenStack. */
  secretRef?: SecretReference;
}

/** A Ceph file system. */
export interface CephFSVolumeSource {
  /** The addresses of the Ceph monitors. */
  monitors: string[];
  /** The directory to mount; / by default. */
  path?: string;
  /** The Ceph user; admin by default. */
  user?: string;
  /** The path of the user's key on the node. */
  secretFile?: string;
  /** A Secret with the user's key, used instead of secretFile. */
  secretRef?: LocalObjectReference;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** A Secret in any namespace. */
export interface SecretReference {
  /** Its name. */
  name?: string;
  /** Its namespace. */
  namespace?: string;
}

/** A Ceph file system. */
export interface CephFSPersistentVolumeSource {
  /** The addresses of the Ceph monitors. */
  monitors: string[];
  /** The directory to mount; / by default. */
  path?: string;
  /** The Ceph user; admin by default. */
  user?: string;
  /** The path of the user's key on the node. */
  secretFile?: string;
  /** A Secret with the user's key, used instead of secretFile. */
  secretRef?: SecretReference;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** A Flocker dataset. Set exactly one of the fields. */
export interface FlockerVolumeSource {
  /** The dataset's name. */
  datasetName?: string;
  /** The dataset's UUID. */
  datasetUUID?: string;
}

/** A Google Compute Engine disk. */
export interface GCEPersistentDiskVolumeSource {
  /** The disk's name. */
  pdName: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** The number of the partition to mount. By default, the whole disk. */
  partition?: number;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** A Quobyte volume. */
export interface QuobyteVolumeSource {
  /** The registries, as HOST:PORT separated by commas. */
  registry: string;
  /** The volume's name. */
  volume: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** The user to access it as. */
  user?: string;
  /** The group to access it as. */
  group?: string;
  /** The tenant that owns it. */
  tenant?: string;
}

/** A volume from a FlexVolume program on the node. */
export interface FlexPersistentVolumeSource {
  /** The program's name. */
  driver: string;
  /** The file system type. The default depends on the program. */
  fsType?: string;
  /** A Secret whose data is passed to the program. */
  secretRef?: SecretReference;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** Further options for the program. */
  options?: Record<string, string>;
}

/** A volume from a FlexVolume program on the node. */
export interface FlexVolumeSource {
  /** The program's name. */
  driver: string;
  /** The file system type. The default depends on the program. */
  fsType?: string;
  /** A Secret whose data is passed to the program. */
  secretRef?: LocalObjectReference;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** Further options for the program. */
  options?: Record<string, string>;
}

/** An AWS EBS volume. */
export interface AWSElasticBlockStoreVolumeSource {
  /** The volume's ID in AWS. */
  volumeID: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** The number of the partition to mount. By default, the whole disk. */
  partition?: number;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** A clone of a Git repository. */
export interface GitRepoVolumeSource {
  /** The repository's URL. */
  repository: string;
  /** The commit to check out. */
  revision?: string;
  /** Where in the volume to clone; . is its root. By default, a directory named after the repository. */
  directory?: string;
}

/** The keys of a Secret as files. */
export interface SecretVolumeSource {
  /** The name of a Secret in the pod's namespace. */
  secretName?: string;
  /** The keys to include, and the path of each. By default, every key becomes a file of the same name. */
  items?: KeyToPath[];
  /** The permission bits of files that set no mode, from 0 to 0777. Defaults to 0644 (420 in JSON). */
  defaultMode?: number;
  /** If true, a missing Secret or key is skipped. By default, the pod does not start until they exist. */
  optional?: boolean;
  /** The UID that owns the files, unless an item names another. Needs the feature gate AtomicWriteVolumeUserFields (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  defaultUser?: number;
}

/** The keys of a Secret as files of a projected volume. */
export interface SecretProjection extends LocalObjectReference {
  /** Keys to take, and their paths; all keys by default. */
  items?: KeyToPath[];
  /** True lets the pod start even if the Secret or a listed key is missing. */
  optional?: boolean;
}

/** A directory that an NFS server exports. */
export interface NFSVolumeSource {
  /** The server's name or address. */
  server: string;
  /** The exported path. */
  path: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** An iSCSI volume. */
export interface ISCSIVolumeSource {
  /** The target's address, with a port unless it is 3260. */
  targetPortal: string;
  /** The target's iSCSI qualified name. */
  iqn: string;
  /** The logical unit number. */
  lun: number;
  /** The iSCSI interface; the one named default uses TCP. Defaults to "default". */
  iscsiInterface?: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** Further addresses of the target, for multipath. */
  portals?: string[];
  /** Whether discovery uses CHAP. */
  chapAuthDiscovery?: boolean;
  /** Whether sessions use CHAP. */
  chapAuthSession?: boolean;
  /** A Secret with the CHAP credentials. */
  secretRef?: LocalObjectReference;
  /** Replaces the node's initiator name. */
  initiatorName?: string;
}

/** An iSCSI volume. */
export interface ISCSIPersistentVolumeSource {
  /** The target's address, with a port unless it is 3260. */
  targetPortal: string;
  /** The target's iSCSI qualified name. */
  iqn: string;
  /** The logical unit number. */
  lun: number;
  /** The iSCSI interface; the one named default uses TCP. Defaults to "default". */
  iscsiInterface?: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** Further addresses of the target, for multipath. */
  portals?: string[];
  /** Whether discovery uses CHAP. */
  chapAuthDiscovery?: boolean;
  /** Whether sessions use CHAP. */
  chapAuthSession?: boolean;
  /** A Secret with the CHAP credentials. */
  secretRef?: SecretReference;
  /** Replaces the node's initiator name. */
  initiatorName?: string;
}

/** A Fibre Channel volume. Set either wwids, or targetWWNs and lun. */
export interface FCVolumeSource {
  /** The worldwide names of the targets. */
  targetWWNs?: string[];
  /** The logical unit number. */
  lun?: number;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** The worldwide identifiers of the volume. */
  wwids?: string[];
}

/** An Azure Files share. */
export interface AzureFileVolumeSource {
  /** A Secret with the storage account's name and key. */
  secretName: string;
  /** The share's name. */
  shareName: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** An Azure Files share. */
export interface AzureFilePersistentVolumeSource {
  /** A Secret with the storage account's name and key. */
  secretName: string;
  /** The share's name. */
  shareName: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** The Secret's namespace; by default, that of the pod. */
  secretNamespace?: string;
}

/** A vSphere disk. */
export interface VsphereVirtualDiskVolumeSource {
  /** The path of the VMDK file. */
  volumePath: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** The name of its storage policy. */
  storagePolicyName?: string;
  /** The ID of that policy. */
  storagePolicyID?: string;
}

/** A Photon Controller disk. */
export interface PhotonPersistentDiskVolumeSource {
  /** The disk's ID. */
  pdID: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
}

/** An Azure disk. */
export interface AzureDiskVolumeSource {
  /** The disk's name. */
  diskName: string;
  /** The disk's URI. */
  diskURI: string;
  /** The host's caching mode for the disk. Allowed values: None, ReadOnly, ReadWrite. Defaults to "ReadWrite". */
  cachingMode?: AzureDataDiskCachingMode;
  /** The file system type. Defaults to "ext4". */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** Whether the disk is a blob in a shared or dedicated storage account, or a managed disk. Allowed values: Dedicated, Managed, Shared. Defaults to "Shared". */
  kind?: AzureDataDiskKind;
}

/** A Portworx volume. */
export interface PortworxVolumeSource {
  /** The volume's ID in Portworx. */
  volumeID: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** A ScaleIO volume. */
export interface ScaleIOVolumeSource {
  /** The address of the API gateway. */
  gateway: string;
  /** The storage system's name. */
  system: string;
  /** A Secret with credentials for the gateway. */
  secretRef: LocalObjectReference;
  /** Whether the gateway is reached over TLS. */
  sslEnabled?: boolean;
  /** The protection domain. */
  protectionDomain?: string;
  /** The storage pool in that domain. */
  storagePool?: string;
  /** ThinProvisioned or ThickProvisioned. Defaults to "ThinProvisioned". */
  storageMode?: string;
  /** The name of an existing volume. */
  volumeName?: string;
  /** The file system type. Defaults to "xfs". */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** A ScaleIO volume. */
export interface ScaleIOPersistentVolumeSource {
  /** The address of the API gateway. */
  gateway: string;
  /** The storage system's name. */
  system: string;
  /** A Secret with credentials for the gateway. */
  secretRef: SecretReference;
  /** Whether the gateway is reached over TLS. */
  sslEnabled?: boolean;
  /** The protection domain. */
  protectionDomain?: string;
  /** The storage pool in that domain. */
  storagePool?: string;
  /** ThinProvisioned or ThickProvisioned. Defaults to "ThinProvisioned". */
  storageMode?: string;
  /** The name of an existing volume. */
  volumeName?: string;
  /** The file system type. Defaults to "xfs". */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
}

/** A StorageOS volume. */
export interface StorageOSVolumeSource {
  /** The volume's name in StorageOS. */
  volumeName?: string;
  /** Its namespace in StorageOS; by default, that of the pod. */
  volumeNamespace?: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** A Secret with credentials for the StorageOS API. */
  secretRef?: LocalObjectReference;
}

/** A StorageOS volume. */
export interface StorageOSPersistentVolumeSource {
  /** The volume's name in StorageOS. */
  volumeName?: string;
  /** Its namespace in StorageOS; by default, that of the pod. */
  volumeNamespace?: string;
  /** The file system type; ext4 by default. */
  fsType?: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** A Secret with credentials for the StorageOS API. */
  secretRef?: ObjectReference;
}

/** The keys of a ConfigMap as files. */
export interface ConfigMapVolumeSource extends LocalObjectReference {
  /** The keys to include, and the path of each. By default, every key becomes a file of the same name. */
  items?: KeyToPath[];
  /** The permission bits of files that set no mode, from 0 to 0777. Defaults to 0644 (420 in JSON). */
  defaultMode?: number;
  /** If true, a missing ConfigMap or key is skipped. By default, the pod does not start until they exist. */
  optional?: boolean;
  /** The UID that owns the files, unless an item names another. Needs the feature gate AtomicWriteVolumeUserFields (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  defaultUser?: number;
}

/** The keys of a ConfigMap as files of a projected volume. */
export interface ConfigMapProjection extends LocalObjectReference {
  /** Keys to take, and their paths; all keys by default. */
  items?: KeyToPath[];
  /** True lets the pod start even if the ConfigMap or a listed key is missing. */
  optional?: boolean;
}

/** A token of the pod's ServiceAccount as a file, which the kubelet renews. */
export interface ServiceAccountTokenProjection {
  /** Who may accept the token; by default, the API server. */
  audience?: string;
  /** The token's requested lifetime in seconds, at least 600. The kubelet replaces the token before it expires. Defaults to 3600. */
  expirationSeconds?: number;
  /** The file's path in the volume. */
  path: string;
  /** The UID that owns the file. Needs the feature gate AtomicWriteVolumeUserFields (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  user?: number;
}

/** CA certificates from ClusterTrustBundles as one PEM file. Set either name or signerName. */
export interface ClusterTrustBundleProjection {
  /** The name of one bundle. */
  name?: string;
  /** Takes this signer's bundles that match labelSelector. */
  signerName?: string;
  /** Selects the signer's bundles. Empty selects all, and unset selects none. */
  labelSelector?: metaV1.LabelSelector;
  /** Whether the pod may start if no bundle is found. */
  optional?: boolean;
  /** The file's path in the volume. */
  path: string;
  /** The UID that owns the file. Needs the feature gate AtomicWriteVolumeUserFields (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  user?: number;
}

/** A private key and a certificate for the pod, which the kubelet requests and renews. */
export interface PodCertificateProjection {
  /** Who should sign the certificate. */
  signerName?: string;
  /** RSA3072, RSA4096, ECDSAP256, ECDSAP384, ECDSAP521 or ED25519. */
  keyType?: string;
  /** The longest acceptable lifetime, at least 3600; 24 hours by default. */
  maxExpirationSeconds?: number;
  /** The path of one PEM file with both key and chain, which therefore always match. */
  credentialBundlePath?: string;
  /** The path of a file with the key alone. */
  keyPath?: string;
  /** The path of a file with the chain alone. */
  certificateChainPath?: string;
  /** Passed on to the signer, unverified. */
  userAnnotations?: Record<string, string>;
  /** The UID that owns the file. Needs the feature gate AtomicWriteVolumeUserFields (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  user?: number;
}

/** Several sources in one directory. */
export interface ProjectedVolumeSource {
  /** The Secrets, ConfigMaps, downward API fields and tokens whose files make up the volume. */
  sources?: VolumeProjection[] | null;
  /** The permission bits of files that set no mode, from 0 to 0777. Defaults to 0644 (420 in JSON). */
  defaultMode?: number;
  /** The UID that owns the files, unless an item names another. Needs the feature gate AtomicWriteVolumeUserFields (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  defaultUser?: number;
}

/** One source of a projected volume. Set exactly one of the fields. */
export interface VolumeProjection {
  /** Keys of a Secret. */
  secret?: SecretProjection;
  /** Fields of the pod. */
  downwardAPI?: DownwardAPIProjection;
  /** Keys of a ConfigMap. */
  configMap?: ConfigMapProjection;
  /** A token of the pod's ServiceAccount. */
  serviceAccountToken?: ServiceAccountTokenProjection;
  /** CA certificates from ClusterTrustBundles. Needs the feature gate ClusterTrustBundleProjection (off by default before 1.37). Otherwise, the API server silently drops the field when it is first set. */
  clusterTrustBundle?: ClusterTrustBundleProjection;
  /** A key and certificate for the pod. Needs the feature gate PodCertificateRequest (off by default before 1.37). Otherwise, the API server silently drops the field when it is first set. */
  podCertificate?: PodCertificateProjection;
}

/** Maps a key to a file in a volume. */
export interface KeyToPath {
  /** The key in the ConfigMap or Secret. */
  key: string;
  /** The file's relative path in the volume. It cannot contain "..". */
  path: string;
  /** The file's permission bits, from 0 to 0777 (511 in JSON). Defaults to the volume's defaultMode. */
  mode?: number;
  /** The UID that owns the file. Needs the feature gate AtomicWriteVolumeUserFields (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  user?: number;
}

/** A directory or block device of one node. */
export interface LocalVolumeSource {
  /** Its path on the node. */
  path: string;
  /** The file system type for a block device. By default, it is detected. */
  fsType?: string;
}

/** A volume of a CSI driver. */
export interface CSIPersistentVolumeSource {
  /** The driver's name. Immutable in a PersistentVolume. */
  driver: string;
  /** The driver's ID for the volume. Immutable in a PersistentVolume. */
  volumeHandle: string;
  /** Mounts the volume read-only. Defaults to false. Immutable in a PersistentVolume. */
  readOnly?: boolean;
  /** The file system type, such as ext4. By default, the driver chooses. Immutable in a PersistentVolume. */
  fsType?: string;
  /** Options that the driver gets as the volume context. Immutable in a PersistentVolume. */
  volumeAttributes?: Record<string, string>;
  /** A Secret that the driver gets when it attaches or detaches the volume. Immutable in a PersistentVolume. */
  controllerPublishSecretRef?: SecretReference;
  /** A Secret that the driver gets when it stages the volume on a node. Immutable in a PersistentVolume. */
  nodeStageSecretRef?: SecretReference;
  /** A Secret that the driver gets when it mounts the volume for a pod. Immutable in a PersistentVolume. */
  nodePublishSecretRef?: SecretReference;
  /** The Secret that the driver gets in ControllerExpandVolume. It can be set after creation only if it was unset. */
  controllerExpandSecretRef?: SecretReference;
  /** A Secret that the driver gets when it expands the file system on a node. Immutable in a PersistentVolume. */
  nodeExpandSecretRef?: SecretReference;
}

/** A volume of a CSI driver that is created and deleted with the pod. */
export interface CSIVolumeSource {
  /** The driver's name. */
  driver: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** The file system type, such as ext4. By default, the driver chooses. */
  fsType?: string;
  /** Options that the driver gets as the volume context. */
  volumeAttributes?: Record<string, string>;
  /** A Secret that the driver gets when it mounts the volume for a pod. */
  nodePublishSecretRef?: LocalObjectReference;
}

/** A volume with its own PVC, which is created and deleted with the pod. */
export interface EphemeralVolumeSource {
  /** The PVC to create. It is named POD-VOLUME. */
  volumeClaimTemplate?: PersistentVolumeClaimTemplate;
}

/** The PVC of an ephemeral volume. */
export interface PersistentVolumeClaimTemplate {
  /** Labels and annotations for the PVC. */
  metadata?: metaV1.ObjectMeta;
  /** The PVC's spec. */
  spec: PersistentVolumeClaimSpec;
}

/** A port of a container. */
export interface ContainerPort {
  /** A name by which Services and probes can refer to the port: at most 15 lowercase letters, digits and hyphens. */
  name?: string;
  /** A port of the node that is forwarded to containerPort. Only one pod on a node can use it. If unset, there is none, except that with hostNetwork it defaults to containerPort. */
  hostPort?: number;
  /** The port on the pod's IP address, from 1 to 65535. */
  containerPort: number;
  /** The port's transport protocol. Allowed values: SCTP, TCP, UDP. Defaults to "TCP". */
  protocol?: Protocol;
  /** The node's IP address that hostPort is bound to. Defaults to all addresses. */
  hostIP?: string;
}

/** Mounts a volume in a container. */
export interface VolumeMount {
  /** The name of an entry in the pod's volumes. */
  name: string;
  /** Mounts the volume read-only. Defaults to false. */
  readOnly?: boolean;
  /** Whether readOnly also covers mounts below this one: Disabled (the default), IfPossible or Enabled. */
  recursiveReadOnly?: RecursiveReadOnlyMode;
  /** The path in the container at which the volume is mounted. It hides what the image has there. */
  mountPath: string;
  /** A relative path of a file or directory in the volume to mount. Such a mount gets no updates of a ConfigMap or Secret. Defaults to the volume's root. */
  subPath?: string;
  /** Whether later mounts below this one are shared. HostToContainer shows the node's in the container. Bidirectional also shows the container's on the node, and requires a privileged container. Defaults to None. Allowed values: Bidirectional, HostToContainer, None. */
  mountPropagation?: MountPropagationMode;
  /** Like subPath, but $(NAME) expands to an environment variable of the container. Not allowed together with subPath. */
  subPathExpr?: string;
  /** Further options of the bind mount, such as noexec, nodev and nosuid. Needs the feature gate VolumeBindMountOptions (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  bindMountOptions?: string[];
}

/** A raw block volume in a container. */
export interface VolumeDevice {
  /** The name of a pod's volume whose PVC has volumeMode Block. */
  name: string;
  /** Where the device appears in the container. */
  devicePath: string;
}

/** An environment variable. */
export interface EnvVar {
  /** The name of the environment variable. */
  name: string;
  /** The literal value. $(NAME) expands to a variable that is defined earlier, and stays as it is if there is none; $$ escapes a dollar sign. Defaults to the empty string. */
  value?: string;
  /** Reads the value from a ConfigMap, a Secret or the pod itself. Not allowed together with value. */
  valueFrom?: EnvVarSource;
}

/** The source of an environment variable's value. Set exactly one of the fields. */
export interface EnvVarSource {
  /** A field of the pod, such as metadata.name, metadata.namespace, metadata.labels['KEY'], spec.nodeName or status.podIP. */
  fieldRef?: ObjectFieldSelector;
  /** A request or limit of a container, such as limits.memory or requests.cpu. */
  resourceFieldRef?: ResourceFieldSelector;
  /** A key of a ConfigMap in the pod's namespace. */
  configMapKeyRef?: ConfigMapKeySelector;
  /** A key of a Secret in the pod's namespace. */
  secretKeyRef?: SecretKeySelector;
  /** A variable from an env file that an init container wrote. Each line has the form NAME='value': the single quotes are required. Needs the feature gate EnvFiles (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  fileKeyRef?: FileKeySelector;
}

/** A variable in an env file. */
export interface FileKeySelector {
  /** The emptyDir volume that has the file. */
  volumeName: string;
  /** The file's path in the volume. Its values must be in single quotes, as in NAME='value'. */
  path: string;
  /** The variable's name in the file. */
  key: string;
  /** Whether the file or the variable may be missing. Defaults to false. */
  optional?: boolean;
}

/** A field of the pod. */
export interface ObjectFieldSelector {
  /** The version that fieldPath refers to. Defaults to "v1". */
  apiVersion?: string;
  /** Such as metadata.name or metadata.labels['app']. */
  fieldPath: string;
}

/** A request or limit of a container. */
export interface ResourceFieldSelector {
  /** The container. Required in volumes; in env, the container itself by default. */
  containerName?: string;
  /** Such as limits.cpu or requests.memory. */
  resource: string;
  /** The unit of the result, such as 1m or 1Mi; 1 by default. The result is rounded up. */
  divisor?: string;
}

/** A key of a ConfigMap. */
export interface ConfigMapKeySelector extends LocalObjectReference {
  /** The key in the ConfigMap's data. */
  key: string;
  /** If true, the variable is left unset when the ConfigMap or the key is missing. By default, the container does not start until both exist. */
  optional?: boolean;
}

/** A key of a Secret. */
export interface SecretKeySelector extends LocalObjectReference {
  /** The key in the Secret's data. */
  key: string;
  /** If true, the variable is left unset when the Secret or the key is missing. By default, the container does not start until both exist. */
  optional?: boolean;
}

/** A source whose keys become environment variables. */
export interface EnvFromSource {
  /** A prefix for the name of each variable. */
  prefix?: string;
  /** The ConfigMap, in the pod's namespace, whose keys become variables. */
  configMapRef?: ConfigMapEnvSource;
  /** The Secret, in the pod's namespace, whose keys become variables. */
  secretRef?: SecretEnvSource;
}

/** Makes each key of a ConfigMap an environment variable. */
export interface ConfigMapEnvSource extends LocalObjectReference {
  /** If true, a missing ConfigMap is skipped. By default, the container does not start until it exists. */
  optional?: boolean;
}

/** Makes each key of a Secret an environment variable. */
export interface SecretEnvSource extends LocalObjectReference {
  /** If true, a missing Secret is skipped. By default, the container does not start until it exists. */
  optional?: boolean;
}

/** A header of an HTTP request. */
export interface HTTPHeader {
  /** The header's name. */
  name: string;
  /** The header's value. */
  value: string;
}

/** An HTTP GET request. */
export interface HTTPGetAction {
  /** The URL path to request, such as /healthz. Defaults to "/". */
  path?: string;
  /** The port to connect to: a number from 1 to 65535, or the name of one of the container's ports. */
  port: (number | string);
  /** The host to connect to. Defaults to the pod's IP address. To name a virtual host, set Host in httpHeaders instead. */
  host?: string;
  /** The scheme of the request. With HTTPS, the kubelet does not verify the certificate. Allowed values: HTTP, HTTPS. Defaults to "HTTP". */
  scheme?: URIScheme;
  /** Additional request headers. A name can be repeated. */
  httpHeaders?: HTTPHeader[];
  /** HTTP1 (the default), or HTTP2 without TLS. Allowed values: HTTP1, HTTP2. Needs the feature gate H2CContainerProbe (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  protocol?: HTTPProtocol;
}

/** A TCP connection. */
export interface TCPSocketAction {
  /** The port to connect to: a number from 1 to 65535, or the name of one of the container's ports. */
  port: (number | string);
  /** The host to connect to. Defaults to the pod's IP address. */
  host?: string;
}

/** A call to the standard gRPC health service. */
export interface GRPCAction {
  /** The port number. */
  port: number;
  /** The service name in the health check request. Empty asks about the server as a whole. Defaults to "". */
  service?: string;
  /** Plaintext (the default), or TLS without checking the certificate. Allowed values: Plaintext, TLS. Needs the feature gate GRPCContainerProbeTLS (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  mode?: GRPCProbeMode;
}

/** A command that runs in the container. */
export interface ExecAction {
  /** The executable and its arguments, run in the container without a shell. Exit code 0 is success. */
  command?: string[];
}

/** A pause. */
export interface SleepAction {
  /** The number of seconds to wait. */
  seconds: number;
}

/** A health check that the kubelet runs periodically against a container. Set exactly one of exec, httpGet, tcpSocket and grpc. */
export interface Probe extends ProbeHandler {
  /** The seconds to wait after the container starts before the first probe. Defaults to 0. */
  initialDelaySeconds?: number;
  /** The seconds after which a probe without a result counts as failed. Defaults to 1. */
  timeoutSeconds?: number;
  /** The interval between probes, in seconds. Defaults to 10. */
  periodSeconds?: number;
  /** The number of consecutive successes after which a failed probe counts as passing again. Must be 1 for liveness and startup probes. Defaults to 1. */
  successThreshold?: number;
  /** The number of consecutive failures after which the kubelet acts: it kills the container for a liveness or startup probe, and marks it not ready for a readiness probe. Defaults to 3. */
  failureThreshold?: number;
  /** The seconds that the container gets to shut down when this probe kills it. Not allowed for readiness probes. Defaults to the pod's terminationGracePeriodSeconds. */
  terminationGracePeriodSeconds?: number;
}

/** What an in-place change of a resource needs. */
export interface ContainerResizePolicy {
  /** cpu or memory. */
  resourceName: ResourceName;
  /** NotRequired resizes this resource without a restart, and RestartContainer restarts the container. A resource without an entry defaults to NotRequired. */
  restartPolicy: ResourceResizeRestartPolicy;
}

/** Changes to the runtime's default Linux capabilities. */
export interface Capabilities {
  /** Capabilities to add, such as NET_ADMIN. */
  add?: string[];
  /** Capabilities to remove; ALL removes every one. */
  drop?: string[];
}

/** Requests and limits of compute resources. */
export interface ResourceRequirements {
  /** The maximum use of each resource, such as cpu: 500m (half a core) or memory: 256Mi. A container is throttled at its CPU limit, and OOM-killed if it exceeds its memory limit. Without a limit, it can use what the node has free. */
  limits?: Record<string, string>;
  /** The amount of each resource that the scheduler reserves on the node, such as cpu: 100m or memory: 64Mi. It cannot exceed the limit. In a Pod, a container's missing request defaults to its limit. */
  requests?: Record<string, string>;
  /** The entries of the pod's resourceClaims that this container uses. Needs the feature gate DynamicResourceAllocation (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  claims?: ResourceClaim[];
}

/** The size of a volume. */
export interface VolumeResourceRequirements {
  /** The largest size, under the key storage. Few provisioners use it. */
  limits?: Record<string, string>;
  /** The minimum size of the volume under the key storage, such as 10Gi. */
  requests?: Record<string, string>;
}

/** Gives a container the devices of a claim. */
export interface ResourceClaim {
  /** An entry of the pod's spec.resourceClaims. */
  name: string;
  /** Only the devices of this request of the claim. By default, all. */
  request?: string;
}

/** A container that runs in a pod. */
export interface Container {
  /** The container's name: a DNS label that is unique among all containers of the pod. Immutable in a Pod. */
  name: string;
  /** The container image, such as nginx:1.27 or registry.example.com/app@sha256:DIGEST. Required. Without a tag or digest, the tag is latest. Changing it in a running pod restarts the container. */
  image?: string;
  /** The executable and its first arguments, run without a shell. Defaults to the image's ENTRYPOINT. If set, the image's CMD is ignored too. $(NAME) expands to an environment variable of the container, and $$ escapes a dollar sign. Immutable in a Pod. */
  command?: string[];
  /** The arguments that follow command or the image's ENTRYPOINT. Defaults to the image's CMD, unless command is set. $(NAME) expands to an environment variable of the container, and $$ escapes a dollar sign. Immutable in a Pod. */
  args?: string[];
  /** The working directory of the container's process. Defaults to the image's WORKDIR. Immutable in a Pod. */
  workingDir?: string;
  /** The ports that the container listens on. Listing a port lets Services and probes refer to it by name, or maps it to a hostPort. Ports that are not listed are reachable too. Immutable in a Pod. */
  ports?: ContainerPort[];
  /** ConfigMaps and Secrets whose keys all become environment variables. A later source overrides an earlier one, and env overrides them all. Immutable in a Pod. */
  envFrom?: EnvFromSource[];
  /** The container's environment variables. They are read when the container starts, so a later change of a ConfigMap or Secret takes effect only after a restart. Immutable in a Pod. */
  env?: EnvVar[];
  /** The container's requests and limits of CPU, memory and other resources. In a Pod, CPU and memory can be changed after creation only through the resize subresource. */
  resources?: ResourceRequirements;
  /** For CPU and memory, whether an in-place resize restarts the container. By default, it does not. Immutable in a Pod. Needs the feature gate InPlacePodVerticalScaling (on by default). Otherwise, the API server silently drops the field when it is first set. */
  resizePolicy?: ContainerResizePolicy[];
  /** Overrides the pod's restartPolicy for this container. On an init container, Always makes it a sidecar, which starts in order and runs until the regular containers have exited. Other uses need the feature gate ContainerRestartRules. Immutable in a Pod. */
  restartPolicy?: ContainerRestartPolicy;
  /** Up to 20 rules that decide by exit code whether to restart; the first that matches applies. They need the container's own restartPolicy, which applies otherwise. Immutable in a Pod. Needs the feature gate ContainerRestartRules (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  restartPolicyRules?: ContainerRestartRule[];
  /** The pod's volumes to mount in the container's file system. Immutable in a Pod. */
  volumeMounts?: VolumeMount[];
  /** The pod's PVCs with volumeMode Block to expose as raw devices in the container. Immutable in a Pod. */
  volumeDevices?: VolumeDevice[];
  /** A periodic check of whether the container still works. When it fails, the kubelet kills the container, and restartPolicy applies. Without it, the container counts as alive while its process runs. Immutable in a Pod. */
  livenessProbe?: Probe;
  /** A periodic check of whether the container can serve requests. While it fails, the pod is not Ready and Services send it no traffic; the container is not restarted. Without it, the container is ready once it has started. Immutable in a Pod. */
  readinessProbe?: Probe;
  /** A check of whether the application has finished starting. Liveness and readiness probes wait until it has succeeded once. When it fails, the kubelet kills the container, and restartPolicy applies. Immutable in a Pod. */
  startupProbe?: Probe;
  /** Hooks that the kubelet runs after the container starts and before it is stopped. Immutable in a Pod. */
  lifecycle?: Lifecycle;
  /** The file in the container to which it can write why it exited. Up to 4096 bytes appear in the container's status. Defaults to "/dev/termination-log". Immutable in a Pod. */
  terminationMessagePath?: string;
  /** The source of the termination message. File reads only terminationMessagePath. FallbackToLogsOnError uses the end of the log if the container failed and that file is empty. Allowed values: FallbackToLogsOnError, File. Defaults to "File". Immutable in a Pod. */
  terminationMessagePolicy?: TerminationMessagePolicy;
  /** When the kubelet pulls the image: each time the container starts, only if the node lacks it, or never. Defaults to Always if the tag is latest or the image has neither tag nor digest, and otherwise to IfNotPresent. Allowed values: Always, IfNotPresent, Never. Immutable in a Pod. */
  imagePullPolicy?: PullPolicy;
  /** Security settings for this container, which take precedence over those of the pod. Immutable in a Pod. */
  securityContext?: SecurityContext;
  /** Whether the container shares the node's cgroup namespace. Immutable in a Pod. Needs the feature gate CgroupNamespacesSupport (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  hostCgroupNamespace?: boolean;
  /** Keeps the container's standard input open, for kubectl attach. Otherwise, reads from it return end of file. Defaults to false. Immutable in a Pod. */
  stdin?: boolean;
  /** Closes standard input when the first attached client disconnects. Defaults to false. Immutable in a Pod. */
  stdinOnce?: boolean;
  /** Allocates a terminal for the container, usually together with stdin. Defaults to false. Immutable in a Pod. */
  tty?: boolean;
}

/** The action of a probe. Set exactly one of the fields. */
export interface ProbeHandler {
  /** Runs a command in the container; exit code 0 is success. */
  exec?: ExecAction;
  /** Sends an HTTP request; a status from 200 to 399 is success. */
  httpGet?: HTTPGetAction;
  /** Opens a TCP connection to the pod; the probe succeeds if the port accepts it. */
  tcpSocket?: TCPSocketAction;
  /** Calls the standard gRPC health service; the status SERVING is success. */
  grpc?: GRPCAction;
}

/** What a lifecycle hook does. Set exactly one of the fields. */
export interface LifecycleHandler {
  /** Runs a command in the container. */
  exec?: ExecAction;
  /** Sends an HTTP GET request. */
  httpGet?: HTTPGetAction;
  /** Not supported: such a hook fails. */
  tcpSocket?: TCPSocketAction;
  /** Pauses for a number of seconds, without needing an executable in the image. */
  sleep?: SleepAction;
}

/** A container's lifecycle hooks and stop signal. */
export interface Lifecycle {
  /** Runs right after the container starts, concurrently with its main process. If it fails, the container is killed, and restartPolicy applies. */
  postStart?: LifecycleHandler;
  /** Runs before the kubelet sends the container its stop signal, but not when the container exits by itself. Its time counts toward the termination grace period. */
  preStop?: LifecycleHandler;
  /** The signal that stops the container. Allowed only if the pod sets spec.os.name. Defaults to the image's STOPSIGNAL, or else to SIGTERM. Allowed values: SIGABRT, SIGALRM, SIGBUS, SIGCHLD, SIGCLD, SIGCONT, SIGFPE, SIGHUP, SIGILL, SIGINT, SIGIO, SIGIOT, SIGKILL, SIGPIPE, SIGPOLL, SIGPROF, SIGPWR, SIGQUIT, SIGRTMAX, SIGRTMAX-1, SIGRTMAX-10, SIGRTMAX-11, SIGRTMAX-12, SIGRTMAX-13, SIGRTMAX-14, SIGRTMAX-2, SIGRTMAX-3, SIGRTMAX-4, SIGRTMAX-5, SIGRTMAX-6, SIGRTMAX-7, SIGRTMAX-8, SIGRTMAX-9, SIGRTMIN, SIGRTMIN+1, SIGRTMIN+10, SIGRTMIN+11, SIGRTMIN+12, SIGRTMIN+13, SIGRTMIN+14, SIGRTMIN+15, SIGRTMIN+2, SIGRTMIN+3, SIGRTMIN+4, SIGRTMIN+5, SIGRTMIN+6, SIGRTMIN+7, SIGRTMIN+8, SIGRTMIN+9, SIGSEGV, SIGSTKFLT, SIGSTOP, SIGSYS, SIGTERM, SIGTRAP, SIGTSTP, SIGTTIN, SIGTTOU, SIGURG, SIGUSR1, SIGUSR2, SIGVTALRM, SIGWINCH, SIGXCPU, SIGXFSZ. Needs the feature gate ContainerStopSignals (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  stopSignal?: Signal;
}

/** A container that is not running yet, or is waiting for its restart. */
export interface ContainerStateWaiting {
  /** Such as ContainerCreating, ImagePullBackOff or CrashLoopBackOff. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** A running container. */
export interface ContainerStateRunning {
  /** When it started. */
  startedAt?: string;
}

/** A container that has exited. */
export interface ContainerStateTerminated {
  /** Its exit code; 128 plus the signal's number if a signal ended it. */
  exitCode: number;
  /** The signal that ended it, if the runtime reports one. */
  signal?: number;
  /** Such as Completed, Error or OOMKilled. */
  reason?: string;
  /** Its termination message. */
  message?: string;
  /** When it started. */
  startedAt?: string;
  /** When it exited. */
  finishedAt?: string;
  /** Its ID, as RUNTIME://ID. */
  containerID?: string;
}

/** The state of a container. One of the fields is set. */
export interface ContainerState {
  /** Set while it waits to start. */
  waiting?: ContainerStateWaiting;
  /** Set while it runs. */
  running?: ContainerStateRunning;
  /** Set once it has exited. */
  terminated?: ContainerStateTerminated;
}

/** The observed state of a container. */
export interface ContainerStatus {
  /** The container's name. */
  name: string;
  /** Whether the container is waiting, running or terminated. */
  state?: ContainerState;
  /** How the container's previous run terminated, which explains a restart. */
  lastState?: ContainerState;
  /** Whether the container passes its readiness probe. Without a probe, it is true once the container has started. */
  ready: boolean;
  /** The number of times that the kubelet has restarted the container. */
  restartCount: number;
  /** The image that the container runs, as the runtime names it. */
  image: string;
  /** The digest or ID of that image. */
  imageID: string;
  /** The container's ID, as RUNTIME://ID. */
  containerID?: string;
  /** Whether the container runs and has passed its startup probe, if it has one. */
  started?: boolean;
  /** The requests that the node has granted the container. */
  allocatedResources?: Record<string, string>;
  /** The requests and limits that are in effect, which lag behind the spec during a resize. Needs the feature gate InPlacePodVerticalScaling (on by default). Otherwise, the API server silently drops the field when it is first set. */
  resources?: ResourceRequirements;
  /** How its volumes are mounted. */
  volumeMounts?: VolumeMountStatus[];
  /** The identity that its first process started with. Needs the feature gate SupplementalGroupsPolicy (on by default). Otherwise, the API server silently drops the field when it is first set. */
  user?: ContainerUser;
  /** The health of its devices. Needs the feature gate ResourceHealthStatus (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  allocatedResourcesStatus?: ResourceStatus[];
  /** The signal that stops it. Allowed values: SIGABRT, SIGALRM, SIGBUS, SIGCHLD, SIGCLD, SIGCONT, SIGFPE, SIGHUP, SIGILL, SIGINT, SIGIO, SIGIOT, SIGKILL, SIGPIPE, SIGPOLL, SIGPROF, SIGPWR, SIGQUIT, SIGRTMAX, SIGRTMAX-1, SIGRTMAX-10, SIGRTMAX-11, SIGRTMAX-12, SIGRTMAX-13, SIGRTMAX-14, SIGRTMAX-2, SIGRTMAX-3, SIGRTMAX-4, SIGRTMAX-5, SIGRTMAX-6, SIGRTMAX-7, SIGRTMAX-8, SIGRTMAX-9, SIGRTMIN, SIGRTMIN+1, SIGRTMIN+10, SIGRTMIN+11, SIGRTMIN+12, SIGRTMIN+13, SIGRTMIN+14, SIGRTMIN+15, SIGRTMIN+2, SIGRTMIN+3, SIGRTMIN+4, SIGRTMIN+5, SIGRTMIN+6, SIGRTMIN+7, SIGRTMIN+8, SIGRTMIN+9, SIGSEGV, SIGSTKFLT, SIGSTOP, SIGSYS, SIGTERM, SIGTRAP, SIGTSTP, SIGTTIN, SIGTTOU, SIGURG, SIGUSR1, SIGUSR2, SIGVTALRM, SIGWINCH, SIGXCPU, SIGXFSZ. Needs the feature gate ContainerStopSignals (off by default before 1.38). */
  stopSignal?: Signal;
}

/** The health of a container's devices of one resource. */
export interface ResourceStatus {
  /** The resource's name, or claim:CLAIM/REQUEST. */
  name: ResourceName;
  /** One entry for each device. */
  resources?: ResourceHealth[];
}

/** The health of a device. */
export interface ResourceHealth {
  /** The device's ID. */
  resourceID: string;
  /** Healthy, Unhealthy or Unknown. */
  health?: ResourceHealthStatus;
  /** Details of the health, for people. Needs the feature gate ResourceHealthStatusMessage (on by default). Otherwise, the API server silently drops the field when it is first set. */
  message?: string;
}

/** The identity of a container's first process. */
export interface ContainerUser {
  /** On Linux. */
  linux?: LinuxContainerUser;
}

/** The user and groups that a process started with. */
export interface LinuxContainerUser {
  /** The user ID. */
  uid: number;
  /** The primary group ID. */
  gid: number;
  /** The other group IDs. */
  supplementalGroups?: number[];
}

/** One aspect of a pod's state. */
export interface PodCondition {
  /** Such as PodScheduled, Initialized, ContainersReady, Ready or DisruptionTarget. */
  type: PodConditionType;
  /** Outdated if this is lower than metadata.generation. Needs the feature gate PodObservedGenerationTracking (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  observedGeneration?: number;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** When it was last checked. */
  lastProbeTime?: string;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** How a volume is mounted in a container. */
export interface VolumeMountStatus {
  /** The volume's name. */
  name: string;
  /** Its path in the container. */
  mountPath: string;
  /** Whether it is read-only. */
  readOnly?: boolean;
  /** For a read-only mount, Enabled if the mounts below it are read-only too, and otherwise Disabled. */
  recursiveReadOnly?: RecursiveReadOnlyMode;
  /** What is known of the mounted volume, by its type. Needs the feature gate ImageVolumeWithDigest (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  volumeStatus?: VolumeStatus;
}

/** What to do when a container exits in a certain way. */
export interface ContainerRestartRule {
  /** Restart restarts this container, and RestartAllContainers all containers of the pod. RestartAllContainers needs the feature gate RestartAllContainersOnContainerExits (since 1.35, off by default before 1.36). */
  action?: ContainerRestartRuleAction;
  /** The exit codes that the rule applies to. */
  exitCodes?: ContainerRestartRuleOnExitCodes;
}

/** A condition on an exit code. */
export interface ContainerRestartRuleOnExitCodes {
  /** In or NotIn. */
  operator?: ContainerRestartRuleOnExitCodesOperator;
  /** Up to 255 exit codes. */
  values?: number[];
}

/** Selects nodes. */
export interface NodeSelector {
  /** A node must match at least one of these. */
  nodeSelectorTerms: NodeSelectorTerm[];
}

/** Conditions that a node must all meet. An empty term matches no node. */
export interface NodeSelectorTerm {
  /** Requirements on the node's labels, all of which must be met. */
  matchExpressions?: NodeSelectorRequirement[];
  /** Conditions on the field metadata.name. */
  matchFields?: NodeSelectorRequirement[];
}

/** A condition on a node's label or field. */
export interface NodeSelectorRequirement {
  /** The label key or field that the requirement applies to. */
  key: string;
  /** How the node's value is compared with values. Gt and Lt compare integers. Allowed values: DoesNotExist, Exists, Gt, In, Lt, NotIn. */
  operator: NodeSelectorOperator;
  /** The values of In and NotIn, or one integer for Gt and Lt; empty for the others. */
  values?: string[];
}

/** Selects a part of the cluster by node labels. */
export interface TopologySelectorTerm {
  /** All of these must match. */
  matchLabelExpressions?: TopologySelectorLabelRequirement[];
}

/** A condition on a topology label. */
export interface TopologySelectorLabelRequirement {
  /** The label, such as topology.kubernetes.io/zone. */
  key: string;
  /** The label must have one of these values. */
  values: string[];
}

/** A pod's node affinity, pod affinity and pod anti-affinity. */
export interface Affinity {
  /** Restricts or prefers nodes by their labels. In a Pod, it can be changed after creation only while it has schedulingGates. */
  nodeAffinity?: NodeAffinity;
  /** Places the pod in the same node, zone or other topology domain as certain other pods. Immutable in a Pod. */
  podAffinity?: PodAffinity;
  /** Keeps the pod out of the nodes, zones or other topology domains in which certain other pods run. Immutable in a Pod. */
  podAntiAffinity?: PodAntiAffinity;
}

/** Places a pod near other pods. Pods that already run are not moved. */
export interface PodAffinity {
  /** The pod is scheduled only where each of these terms finds a pod. */
  requiredDuringSchedulingIgnoredDuringExecution?: PodAffinityTerm[];
  /** Nodes score higher by the weights of the terms that find pods near them. */
  preferredDuringSchedulingIgnoredDuringExecution?: WeightedPodAffinityTerm[];
}

/** Keeps a pod away from other pods. Pods that already run are not moved. */
export interface PodAntiAffinity {
  /** The pod is scheduled only where none of these terms finds a pod. */
  requiredDuringSchedulingIgnoredDuringExecution?: PodAffinityTerm[];
  /** Nodes score lower by the weights of the terms that find pods near them. */
  preferredDuringSchedulingIgnoredDuringExecution?: WeightedPodAffinityTerm[];
}

/** A preference about other pods. */
export interface WeightedPodAffinityTerm {
  /** From 1 to 100. */
  weight: number;
  /** The other pods, and what counts as near. */
  podAffinityTerm: PodAffinityTerm;
}

/** A set of pods, and the topology domain in which a pod counts as co-located with them. */
export interface PodAffinityTerm {
  /** Selects the other pods. If unset, no pod matches. */
  labelSelector?: metaV1.LabelSelector;
  /** Where to look, in addition to namespaceSelector. If neither is set, in this pod's namespace. */
  namespaces?: string[];
  /** The node label that defines a topology domain, such as kubernetes.io/hostname or topology.kubernetes.io/zone. Pods are co-located if their nodes have the same value for it. */
  topologyKey: string;
  /** Selects namespaces to look in; empty selects all. */
  namespaceSelector?: metaV1.LabelSelector;
  /** Labels in which the other pods must equal this pod. */
  matchLabelKeys?: string[];
  /** Labels in which the other pods must differ from this pod. */
  mismatchLabelKeys?: string[];
}

/** Places a pod by the labels of nodes. Pods that already run are not moved. */
export interface NodeAffinity {
  /** The pod is scheduled only on a node that matches, and stays Pending if there is none. It keeps running if the node's labels change later. */
  requiredDuringSchedulingIgnoredDuringExecution?: NodeSelector;
  /** Nodes score higher by the weights of the terms that they match. */
  preferredDuringSchedulingIgnoredDuringExecution?: PreferredSchedulingTerm[];
}

/** A preference for some nodes. */
export interface PreferredSchedulingTerm {
  /** From 1 to 100. */
  weight: number;
  /** The nodes. */
  preference: NodeSelectorTerm;
}

/** Marks a node so that it repels pods without a matching toleration. */
export interface Taint {
  /** The taint's key. */
  key: string;
  /** The taint's value. */
  value?: string;
  /** What happens to pods that do not tolerate the taint. NoSchedule keeps new pods off the node, PreferNoSchedule does so if possible, and NoExecute also evicts running pods. Allowed values: NoExecute, NoSchedule, PreferNoSchedule. */
  effect: TaintEffect;
  /** When a NoExecute taint was set. */
  timeAdded?: string;
}

/** Lets a pod be scheduled on, or keep running on, nodes with a matching taint. */
export interface Toleration {
  /** The taint key to match. An empty key with the operator Exists matches all taints. */
  key?: string;
  /** Equal matches taints with the same value, and Exists matches any value. Defaults to Equal. Allowed values: Equal, Exists, Gt (since 1.35), Lt (since 1.35). Gt and Lt need the feature gate TaintTolerationComparisonOperators (since 1.35, off by default). */
  operator?: TolerationOperator;
  /** The taint value to match. Must be empty if the operator is Exists. */
  value?: string;
  /** The taint effect to match. Empty matches all effects. Allowed values: NoExecute, NoSchedule, PreferNoSchedule. */
  effect?: TaintEffect;
  /** For NoExecute, the seconds that the pod stays on the node after the taint is added, before it is evicted. If unset, it stays indefinitely. */
  tolerationSeconds?: number;
}

/** A further condition for a pod's readiness. */
export interface PodReadinessGate {
  /** The type of a pod condition that must be True. */
  conditionType: PodConditionType;
}

/** The desired state of a pod. */
export interface PodSpec {
  /** The volumes that the pod's containers can mount, by naming them in volumeMounts. Immutable in a Pod. */
  volumes?: Volume[];
  /** Containers that run in order before the regular containers start. Each must exit successfully before the next starts, except one with restartPolicy Always, which keeps running as a sidecar. In a Pod, none can be added or removed after creation. */
  initContainers?: Container[];
  /** The pod's containers, which run at the same time. At least one is required. In a Pod, none can be added or removed after creation. */
  containers: Container[];
  /** Containers for debugging a running pod, as kubectl debug adds them. They can be added only after creation, through the ephemeralcontainers subresource, and never changed or removed. */
  ephemeralContainers?: EphemeralContainer[];
  /** Whether the kubelet restarts a container that exits: always, only after a failure, or never. Repeated restarts are delayed by an exponential backoff. Deployments, StatefulSets and DaemonSets require Always, and Jobs require OnFailure or Never. Allowed values: Always, Never, OnFailure. Defaults to "Always". Immutable in a Pod. */
  restartPolicy?: RestartPolicy;
  /** The seconds that containers get to shut down, including their preStop hooks, before they are killed with SIGKILL. A delete request can override it. Even with 0, the kubelet leaves containers 2 seconds after SIGTERM. Defaults to 30. Immutable in a Pod. */
  terminationGracePeriodSeconds?: number;
  /** The seconds that the pod may run, counted from its start time, before the kubelet kills it and marks it Failed. If unset, there is no deadline. Not allowed in the template of a Deployment, ReplicaSet, StatefulSet, DaemonSet or ReplicationController. In a Pod, it can only be set or lowered after creation. */
  activeDeadlineSeconds?: number;
  /** The source of the containers' /etc/resolv.conf. ClusterFirst uses the cluster's DNS, Default uses the node's settings, and None uses only dnsConfig. A pod with hostNetwork needs ClusterFirstWithHostNet to use the cluster's DNS. Allowed values: ClusterFirst, ClusterFirstWithHostNet, Default, None. Defaults to "ClusterFirst". Immutable in a Pod. */
  dnsPolicy?: DNSPolicy;
  /** Labels that a node must have for the pod to be scheduled on it. If empty, any node qualifies. In a Pod, entries can be added after creation only while it has schedulingGates. */
  nodeSelector?: Record<string, string>;
  /** The ServiceAccount, in the pod's namespace, whose identity the pod uses with the API server. Defaults to the value of serviceAccount, or else to the ServiceAccount named default. Immutable in a Pod. */
  serviceAccountName?: string;
  /** A deprecated alias of serviceAccountName, and by default a copy of it. Immutable in a Pod. */
  serviceAccount?: string;
  /** Whether the ServiceAccount's token is mounted at /var/run/secrets/kubernetes.io/serviceaccount. If unset, the ServiceAccount's setting applies, which defaults to true. Immutable in a Pod. */
  automountServiceAccountToken?: boolean;
  /** The node that runs the pod. Setting it yourself bypasses the scheduler. If empty, the scheduler sets it after creation, through the binding subresource, and it never changes again. */
  nodeName?: string;
  /** Runs the pod in the node's network namespace, so it has the node's IP addresses and listens on the node's ports. Defaults to false. Immutable in a Pod. */
  hostNetwork?: boolean;
  /** Runs the pod in the node's PID namespace, so it sees all processes of the node. Defaults to false. Immutable in a Pod. */
  hostPID?: boolean;
  /** Runs the pod in the node's IPC namespace, so it shares System V IPC objects and POSIX message queues with the node. Defaults to false. Immutable in a Pod. */
  hostIPC?: boolean;
  /** Puts all containers of the pod in one PID namespace, so they can see and signal each other's processes. Their main processes are then not PID 1. Not allowed with hostPID. Defaults to false. Immutable in a Pod. */
  shareProcessNamespace?: boolean;
  /** Security settings for the pod and all its containers. A container's own securityContext takes precedence. Defaults to {}. Immutable in a Pod. */
  securityContext?: PodSecurityContext;
  /** Secrets in the pod's namespace with credentials for pulling its images. If empty, those of the ServiceAccount are used. Immutable in a Pod. */
  imagePullSecrets?: LocalObjectReference[];
  /** The hostname inside the pod. Defaults to the pod's name. Only a hostname that is set here gets a DNS record under subdomain. Immutable in a Pod. */
  hostname?: string;
  /** Gives the pod the fully qualified name HOSTNAME.SUBDOMAIN.NAMESPACE.svc.CLUSTER-DOMAIN. Cluster DNS has a record for that name only if the hostname field is set too, and a headless Service named like the subdomain selects the pod. If unset, the pod has no domain. Immutable in a Pod. */
  subdomain?: string;
  /** Scheduling rules based on the labels of nodes and on where other pods run. In a Pod, only nodeAffinity can be changed after creation, and only while it has schedulingGates. */
  affinity?: Affinity;
  /** The scheduler that assigns the pod to a node. The pod stays Pending if no scheduler has this name. Defaults to "default-scheduler". Immutable in a Pod. */
  schedulerName?: string;
  /** The node taints that the pod tolerates. A toleration allows scheduling on a tainted node, but does not require it. In a Pod, tolerations can be added after creation, but not removed. */
  tolerations?: Toleration[];
  /** Additional entries for the containers' /etc/hosts. Immutable in a Pod. */
  hostAliases?: HostAlias[];
  /** The PriorityClass that sets the pod's priority. If unset, the class with globalDefault applies, or else the priority is 0. Immutable in a Pod. */
  priorityClassName?: string;
  /** Pods with a higher value are scheduled first, and can preempt those with a lower one. Admission sets it from priorityClassName, and rejects any other value. Immutable in a Pod. */
  priority?: number;
  /** Name servers, search domains and resolver options that are merged with those from dnsPolicy. Required if dnsPolicy is None. Immutable in a Pod. */
  dnsConfig?: PodDNSConfig;
  /** Additional pod conditions that must be True, besides all containers being ready, for the pod to be Ready. Immutable in a Pod. */
  readinessGates?: PodReadinessGate[];
  /** The RuntimeClass that selects the container runtime's handler. If unset, the runtime's default handler is used. Immutable in a Pod. */
  runtimeClassName?: string;
  /** Whether containers get environment variables such as NAME_SERVICE_HOST for each Service in the namespace. Defaults to true when the Pod is created. Immutable in a Pod. */
  enableServiceLinks?: boolean;
  /** Whether the scheduler may evict pods of lower priority to make room for this one. Admission sets it from the PriorityClass, by default to PreemptLowerPriority. Allowed values: Never, PreemptLowerPriority. Immutable in a Pod. */
  preemptionPolicy?: PreemptionPolicy;
  /** The resources that the pod's sandbox uses besides the containers' requests, which count for scheduling and quotas. Admission sets it from the RuntimeClass. Immutable in a Pod. */
  overhead?: Record<string, string>;
  /** How matching pods are spread across zones, nodes or other topology domains. All constraints apply together. Immutable in a Pod. */
  topologySpreadConstraints?: TopologySpreadConstraint[];
  /** Makes the hostname in the containers the fully qualified name, if the pod has a subdomain. Defaults to false. Immutable in a Pod. */
  setHostnameAsFQDN?: boolean;
  /** The operating system that the containers need. A kubelet on another one rejects the pod. The scheduler ignores this field. Immutable in a Pod. */
  os?: PodOS;
  /** If false, the pod gets its own user namespace, in which root is an unprivileged user of the node. Defaults to true. Immutable in a Pod. Needs the feature gate UserNamespacesSupport (on by default). Otherwise, the API server silently drops the field when it is first set. */
  hostUsers?: boolean;
  /** The scheduler ignores the pod until this list is empty. In a Pod, gates can only be removed after creation. */
  schedulingGates?: PodSchedulingGate[];
  /** The ResourceClaims that must be allocated before the pod can start. Containers use them by name in resources.claims. Immutable in a Pod. Needs the feature gate DynamicResourceAllocation (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  resourceClaims?: PodResourceClaim[];
  /** CPU, memory and huge page requests and limits for the pod as a whole, which its containers share. In a Pod, they can be changed after creation only through the resize subresource, with the feature gate InPlacePodLevelResourcesVerticalScaling. Needs the feature gate PodLevelResources (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  resources?: ResourceRequirements;
  /** The hostname that the containers see, of at most 64 characters. It does not change DNS records. Immutable in a Pod. Needs the feature gate HostnameOverride (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  hostnameOverride?: string;
  /** The Workload and the group of pods that this pod is scheduled with. Immutable in a Pod. Needs the feature gate GenericWorkload (off by default). Otherwise, the API server silently drops the field when it is first set. */
  workloadRef?: WorkloadReference;
  /** The group that the pod is scheduled with. Immutable in a Pod. Needs the feature gate GenericWorkload (off by default). Otherwise, the API server silently drops the field when it is first set. */
  schedulingGroup?: PodSchedulingGroup;
  /** Who handles EvictionRequests for this pod. Immutable in a Pod. Needs the feature gate EvictionRequestAPI (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  evictionResponders?: EvictionResponder[];
  /** Default attaches the pod to the pod network; Isolated gives it loopback only. Allowed values: Default, Isolated. Immutable in a Pod. Needs the feature gate NetworkIsolatedPods (off by default). kubun does not implement this feature. */
  podNetwork?: PodNetwork;
}

/** A ResourceClaim of a pod. Set either resourceClaimName or resourceClaimTemplateName. */
export interface PodResourceClaim {
  /** What containers call it in resources.claims. */
  name: string;
  /** An existing ResourceClaim in this namespace. */
  resourceClaimName?: string;
  /** A ResourceClaimTemplate from which a claim is created for this pod, and deleted with it. */
  resourceClaimTemplateName?: string;
}

/** The claim that was created from a template. */
export interface PodResourceClaimStatus {
  /** An entry of spec.resourceClaims. */
  name: string;
  /** The ResourceClaim's name; unset if none was needed. */
  resourceClaimName?: string;
}

/** The ResourceClaim that the scheduler created for a pod's extended resources. */
export interface PodExtendedResourceClaimStatus {
  /** Which request of the claim serves which container. */
  requestMappings: ContainerExtendedResourceRequest[];
  /** The claim's name. */
  resourceClaimName: string;
}

/** Links a container's extended resource to a request of a claim. */
export interface ContainerExtendedResourceRequest {
  /** The container. */
  containerName: string;
  /** The extended resource. */
  resourceName: string;
  /** The request in the claim. */
  requestName: string;
}

/** The operating system that a pod needs. */
export interface PodOS {
  /** linux or windows. */
  name: OSName;
}

/** Keeps a pod from being scheduled until it is removed. */
export interface PodSchedulingGate {
  /** Unique in the pod. */
  name: string;
}

/** A pod's place in a Workload. */
export interface WorkloadReference {
  /** The Workload, in this namespace. */
  name: string;
  /** A pod group of that Workload. */
  podGroup: string;
  /** Distinguishes copies of the group that are scheduled separately. */
  podGroupReplicaKey?: string;
}

/** Spreads pods evenly over domains such as nodes or zones. */
export interface TopologySpreadConstraint {
  /** How many more matching pods a domain may have than the one with the fewest; at least 1. */
  maxSkew: number;
  /** The node label whose values are the domains, such as topology.kubernetes.io/zone. */
  topologyKey: string;
  /** DoNotSchedule leaves the pod pending. ScheduleAnyway only prefers domains with fewer pods. Allowed values: DoNotSchedule, ScheduleAnyway. */
  whenUnsatisfiable: UnsatisfiableConstraintAction;
  /** The pods to count, in this pod's namespace. */
  labelSelector?: metaV1.LabelSelector;
  /** While there are fewer domains than this, the fewest pods count as 0. Only with DoNotSchedule. */
  minDomains?: number;
  /** Honor (the default) counts only nodes that match the pod's node affinity and selector; Ignore counts all. Allowed values: Honor, Ignore. */
  nodeAffinityPolicy?: NodeInclusionPolicy;
  /** Honor counts only nodes whose taints the pod tolerates; Ignore (the default) counts all. Allowed values: Honor, Ignore. */
  nodeTaintsPolicy?: NodeInclusionPolicy;
  /** Counts only pods that equal this pod in these labels, such as pod-template-hash. Needs the feature gate MatchLabelKeysInPodTopologySpread (on by default). Otherwise, the API server silently drops the field when it is first set. */
  matchLabelKeys?: string[];
}

/** A line of the pod's /etc/hosts. */
export interface HostAlias {
  /** The IP address of the entry in /etc/hosts. */
  ip: string;
  /** The hostnames that resolve to this address. */
  hostnames?: string[];
}

/** Security settings of a pod's containers. */
export interface PodSecurityContext {
  /** The SELinux label of containers that set none. By default, the runtime picks one. */
  seLinuxOptions?: SELinuxOptions;
  /** Windows settings for containers that set none. */
  windowsOptions?: WindowsSecurityContextOptions;
  /** The UID of the processes in containers that set none. Defaults to the image's USER. */
  runAsUser?: number;
  /** The primary GID of the processes in containers that set none. Defaults to the group of the image's user. */
  runAsGroup?: number;
  /** If true, the kubelet refuses to start a container that would run as UID 0, or whose image names its user without a numeric UID. Defaults to false. */
  runAsNonRoot?: boolean;
  /** Additional GIDs for the processes of all containers. */
  supplementalGroups?: number[];
  /** Merge (the default) adds the user's groups from the image's /etc/group; Strict does not. Allowed values: Merge, Strict. Needs the feature gate SupplementalGroupsPolicy (on by default). Otherwise, the API server silently drops the field when it is first set. */
  supplementalGroupsPolicy?: SupplementalGroupsPolicy;
  /** A GID that is added to the processes of all containers. When the kubelet mounts a volume that supports it, it makes this the group of the volume's files, and lets the group read and write them. A ConfigMap or Secret volume gets no write permission, and a persistentVolumeClaim volume with readOnly is not changed at all. If unset, ownership is left as it is. */
  fsGroup?: number;
  /** Namespaced kernel parameters to set for the pod. The kubelet rejects the pod if one is neither safe nor explicitly allowed. */
  sysctls?: Sysctl[];
  /** When a volume's files are given to fsGroup. Always (the default) visits every file each time the volume is mounted. OnRootMismatch skips the whole volume if its root directory has the right group and permissions, and so does not repair files below such a root. Allowed values: Always, OnRootMismatch. */
  fsGroupChangePolicy?: PodFSGroupChangePolicy;
  /** The seccomp profile that filters the system calls of containers that set none. Defaults to Unconfined, unless the kubelet enables seccompDefault. */
  seccompProfile?: SeccompProfile;
  /** The AppArmor profile of containers that set none. */
  appArmorProfile?: AppArmorProfile;
  /** How volumes get the pod's SELinux label: Recursive relabels each file, and MountOption mounts with it where possible. Needs the feature gate SELinuxChangePolicy (on by default). Otherwise, the API server silently drops the field when it is first set. MountOption needs the feature gate SELinuxMount (off by default before 1.37). */
  seLinuxChangePolicy?: PodSELinuxChangePolicy;
}

/** A filter for system calls. */
export interface SeccompProfile {
  /** RuntimeDefault uses the container runtime's profile, Localhost uses a file on the node, and Unconfined filters nothing. Allowed values: Localhost, OCI (since 1.38), RuntimeDefault, Unconfined. OCI needs the feature gate SecurityProfileOCI (since 1.38, off by default). */
  type: SeccompProfileType;
  /** For Localhost, the profile's path below the kubelet's seccomp directory. */
  localhostProfile?: string;
  /** A profile that is stored in an OCI registry, for the type OCI. Needs the feature gate SecurityProfileOCI (off by default). kubun does not implement this feature. */
  oci?: SecurityProfileOCI;
}

/** An AppArmor profile. */
export interface AppArmorProfile {
  /** RuntimeDefault uses the container runtime's profile, Localhost uses one that is loaded on the node, and Unconfined uses none. Allowed values: Localhost, RuntimeDefault, Unconfined. */
  type: AppArmorProfileType;
  /** For Localhost, the name of a profile that is loaded on the node. */
  localhostProfile?: string;
}

/** Additions to the resolv.conf that dnsPolicy gives. */
export interface PodDNSConfig {
  /** Addresses of DNS servers; at most 3 in all. */
  nameservers?: string[];
  /** Search domains. */
  searches?: string[];
  /** Resolver options, which replace those of the same name. */
  options?: PodDNSConfigOption[];
}

/** An option in resolv.conf. */
export interface PodDNSConfigOption {
  /** Such as ndots. */
  name?: string;
  /** Its value, if it takes one. */
  value?: string;
}

/** An address of a pod. */
export interface PodIP {
  /** The IPv4 or IPv6 address. That of the first entry defaults to podIP. */
  ip: string;
}

/** An address of a pod's node. */
export interface HostIP {
  /** The IPv4 or IPv6 address. */
  ip: string;
}

/** The fields that an ephemeral container shares with other containers. */
export interface EphemeralContainerCommon {
  /** Unique among all containers of the pod. */
  name: string;
  /** The image to run. Required. */
  image?: string;
  /** Replaces the image's ENTRYPOINT. It is not run in a shell; $(NAME) is replaced by an environment variable. */
  command?: string[];
  /** Replaces the image's CMD. $(NAME) is replaced by an environment variable. */
  args?: string[];
  /** Replaces the image's working directory. */
  workingDir?: string;
  /** Not allowed in ephemeral containers. */
  ports?: ContainerPort[];
  /** ConfigMaps and Secrets whose keys become environment variables. */
  envFrom?: EnvFromSource[];
  /** Environment variables, which override those of envFrom. */
  env?: EnvVar[];
  /** Not allowed in ephemeral containers. */
  resources?: ResourceRequirements;
  /** Not allowed in ephemeral containers. Needs the feature gate InPlacePodVerticalScaling (on by default). Otherwise, the API server silently drops the field when it is first set. */
  resizePolicy?: ContainerResizePolicy[];
  /** Not allowed in ephemeral containers. */
  restartPolicy?: ContainerRestartPolicy;
  /** Not allowed in ephemeral containers. Needs the feature gate ContainerRestartRules (off by default before 1.35). Otherwise, the API server silently drops the field when it is first set. */
  restartPolicyRules?: ContainerRestartRule[];
  /** The pod's volumes to mount, without subPath. */
  volumeMounts?: VolumeMount[];
  /** The pod's block volumes to use. */
  volumeDevices?: VolumeDevice[];
  /** Not allowed in ephemeral containers. */
  livenessProbe?: Probe;
  /** Not allowed in ephemeral containers. */
  readinessProbe?: Probe;
  /** Not allowed in ephemeral containers. */
  startupProbe?: Probe;
  /** Not allowed in ephemeral containers. */
  lifecycle?: Lifecycle;
  /** The file whose content becomes the termination message. Defaults to "/dev/termination-log". */
  terminationMessagePath?: string;
  /** File reads only terminationMessagePath. FallbackToLogsOnError uses the end of the log if the container failed and that file is empty. Allowed values: FallbackToLogsOnError, File. Defaults to "File". */
  terminationMessagePolicy?: TerminationMessagePolicy;
  /** When the kubelet pulls the image. Defaults to Always if the tag is latest or the image has neither tag nor digest, and otherwise to IfNotPresent. Allowed values: Always, IfNotPresent, Never. */
  imagePullPolicy?: PullPolicy;
  /** Security settings, which override the pod's. */
  securityContext?: SecurityContext;
  /** Whether the container shares the node's cgroup namespace. Needs the feature gate CgroupNamespacesSupport (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  hostCgroupNamespace?: boolean;
  /** Keeps standard input open, for kubectl attach. Defaults to false. */
  stdin?: boolean;
  /** Closes standard input when the first client detaches. Defaults to false. */
  stdinOnce?: boolean;
  /** Allocates a terminal for the container, usually together with stdin. Defaults to false. */
  tty?: boolean;
}

/** A container that is added to a running pod for debugging, as by kubectl debug. It is never restarted, and cannot be changed or removed. */
export interface EphemeralContainer extends EphemeralContainerCommon {
  /** The container whose processes it sees. */
  targetContainerName?: string;
}

/** The observed state of a pod. */
export interface PodStatus {
  /** The metadata.generation that this status is based on. Needs the feature gate PodObservedGenerationTracking (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  observedGeneration?: number;
  /** A summary of the pod's lifecycle. Pending lasts until its containers have been created, and Running until all have exited for good. Then it is Succeeded if all exited with 0, and otherwise Failed. Allowed values: Failed, Pending, Running, Succeeded, Unknown. */
  phase?: PodPhase;
  /** The pod's conditions, such as PodScheduled, Initialized, ContainersReady and Ready. */
  conditions?: PodCondition[];
  /** A human-readable explanation of the pod's state. */
  message?: string;
  /** A CamelCase reason for the pod's state, such as Evicted. */
  reason?: string;
  /** The node on which the scheduler expects to place the pod, usually after preempting other pods. It can end up on another. */
  nominatedNodeName?: string;
  /** The primary IP address of the pod's node; empty until the pod is scheduled. */
  hostIP?: string;
  /** All addresses of the pod's node. */
  hostIPs?: HostIP[];
  /** The pod's primary IP address; empty until one is assigned. Defaults to the first of podIPs. */
  podIP?: string;
  /** The pod's IP addresses, at most one for each IP family. Defaults to podIP alone. */
  podIPs?: PodIP[];
  /** When the kubelet accepted the pod, before it pulled any image. */
  startTime?: string;
  /** One entry for each init container. */
  initContainerStatuses?: ContainerStatus[];
  /** One entry for each container. */
  containerStatuses?: ContainerStatus[];
  /** The quality of service class. Guaranteed if CPU and memory requests equal their limits everywhere, BestEffort if there are none, and otherwise Burstable. BestEffort pods are the first to be killed when the node runs out of memory. Allowed values: BestEffort, Burstable, Guaranteed. */
  qosClass?: PodQOSClass;
  /** One entry for each ephemeral container. */
  ephemeralContainerStatuses?: ContainerStatus[];
  /** Deprecated; see the conditions PodResizePending and PodResizeInProgress. Needs the feature gate InPlacePodVerticalScaling (on by default). Otherwise, the API server silently drops the field when it is first set. */
  resize?: PodResizeStatus;
  /** The claims that were created from templates. Needs the feature gate DynamicResourceAllocation (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  resourceClaimStatuses?: PodResourceClaimStatus[];
  /** The claim that was created for extended resources. Needs the feature gate DRAExtendedResource (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  extendedResourceClaimStatus?: PodExtendedResourceClaimStatus;
  /** The requests that the node has granted the pod as a whole. Needs the feature gate InPlacePodLevelResourcesVerticalScaling (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  allocatedResources?: Record<string, string>;
  /** The pod-level requests and limits that are in effect. Needs the feature gate InPlacePodLevelResourcesVerticalScaling (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  resources?: ResourceRequirements;
  /** The node resources, such as CPU, that the pod has through ResourceClaims. Needs the feature gate DRANodeAllocatableResources (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  nodeAllocatableResourceClaimStatuses?: NodeAllocatableResourceClaimStatus[];
  /** The health of the pod's volumes, as its node sees it. Needs the feature gate CSIVolumeHealth (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  volumeHealth?: PodVolumeHealth[];
  /** Node resources that the pod has in addition to those of its spec. Needs the feature gate DRANodeAllocatableResources (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  extraNodeAllocatableResources?: ExtraNodeAllocatableResource[];
  /** The state of each of the pod's volumes on its node. Needs the feature gate CSIVolumeHealth (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  volumeStatuses?: PodVolumeStatus[];
}

/** A pod's status without its spec. */
export interface PodStatusResult {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The observed state, written by the system. */
  status?: PodStatus;
}

/** A group of containers that run on one node and share its network namespace and volumes. Pods are usually created by a workload, such as a Deployment or Job. */
export interface Pod {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state of the pod. Few of its fields can be updated: to change others, replace the pod. */
  spec: PodSpec;
  /** The observed state of the pod, reported mainly by the kubelet. It can lag behind. */
  status?: PodStatus;
}

/** A list of Pod objects. */
export interface PodList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Pod[];
}

/** The template from which a controller creates pods. */
export interface PodTemplateSpec {
  /** The labels and annotations of each pod. In a Job, they can be changed after creation only while it is suspended. */
  metadata?: metaV1.ObjectMeta;
  /** The spec of each pod. In a Job, only nodeSelector, node affinity, tolerations, schedulingGates and, since 1.36, resources can be changed after creation, and only while it is suspended. Before 1.36, it must never have started. */
  spec?: PodSpec;
}

/** A stored template for pods. */
export interface PodTemplate {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The pod's metadata and spec. */
  template?: PodTemplateSpec;
}

/** A list of PodTemplate objects. */
export interface PodTemplateList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: PodTemplate[];
}

/** The desired state of a ReplicationController. */
export interface ReplicationControllerSpec {
  /** The number of pods. Defaults to 1. */
  replicas?: number;
  /** How long a pod must be ready before it counts as available; 0 by default. */
  minReadySeconds?: number;
  /** Labels that its pods have; by default, those of the template. */
  selector?: Record<string, string>;
  /** The pod to create. Its restartPolicy must be Always. */
  template?: PodTemplateSpec;
}

/** The observed state of a ReplicationController. */
export interface ReplicationControllerStatus {
  /** Pods that exist and are neither finished nor being deleted. */
  replicas: number;
  /** Pods that have all labels of the template. */
  fullyLabeledReplicas?: number;
  /** Pods that are ready. */
  readyReplicas?: number;
  /** Pods that have been ready for minReadySeconds. */
  availableReplicas?: number;
  /** The metadata.generation that this status is based on. */
  observedGeneration?: number;
  /** Aspects of the current state, one for each type. */
  conditions?: ReplicationControllerCondition[];
}

/** One aspect of a ReplicationController's state. */
export interface ReplicationControllerCondition {
  /** ReplicaFailure, when pods cannot be created or deleted. */
  type: ReplicationControllerConditionType;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** Keeps a number of identical pods running. Prefer a Deployment. */
export interface ReplicationController {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: ReplicationControllerSpec;
  /** The observed state, written by the system. */
  status?: ReplicationControllerStatus;
}

/** A list of ReplicationController objects. */
export interface ReplicationControllerList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ReplicationController[];
}

/** Options for session affinity. */
export interface SessionAffinityConfig {
  /** Options for ClientIP. Defaults to {"timeoutSeconds":10800}. */
  clientIP?: ClientIPConfig;
}

/** Options for affinity by client address. */
export interface ClientIPConfig {
  /** The seconds for which an idle client keeps its endpoint, from 1 to 86400. Defaults to 10800. */
  timeoutSeconds?: number;
}

/** The observed state of a Service. */
export interface ServiceStatus {
  /** Set for type LoadBalancer once it is provisioned. */
  loadBalancer?: LoadBalancerStatus;
  /** Aspects of the current state, one for each type. */
  conditions?: metaV1.Condition[];
}

/** The addresses of a load balancer. */
export interface LoadBalancerStatus {
  /** Where clients connect. */
  ingress?: LoadBalancerIngress[];
}

/** An address of a load balancer. */
export interface LoadBalancerIngress {
  /** Its IP address. */
  ip?: string;
  /** Its DNS name. */
  hostname?: string;
  /** VIP if traffic reaches nodes with the load balancer's IP as its destination, or Proxy if the load balancer rewrites it. Defaults to VIP if ip is set. */
  ipMode?: LoadBalancerIPMode;
  /** The state of each port. */
  ports?: PortStatus[];
}

/** The desired state of a Service. */
export interface ServiceSpec {
  /** The ports that the Service exposes. Required unless it is headless or of type ExternalName. */
  ports?: ServicePort[];
  /** The labels of the pods, in the same namespace, that receive the traffic. Without a selector, no EndpointSlices are created, and you manage them yourself. Ignored for ExternalName. */
  selector?: Record<string, string>;
  /** The Service's virtual IP address inside the cluster. If empty, one is allocated from the Service CIDR. None makes the Service headless: DNS returns the pods' addresses, and nothing is proxied. It cannot be changed after creation, except when type changes to or from ExternalName. */
  clusterIP?: string;
  /** The cluster IPs, one for each of ipFamilies. The first equals clusterIP. If empty, they are allocated. Only the second can be added or removed after creation. */
  clusterIPs?: string[];
  /** How the Service is exposed. ClusterIP gives it an address inside the cluster. NodePort adds a port on every node, and LoadBalancer adds an external load balancer to that. ExternalName is only a DNS alias for externalName. Allowed values: ClusterIP, ExternalName, LoadBalancer, NodePort. Defaults to "ClusterIP". */
  type?: ServiceType;
  /** Additional IP addresses for which nodes accept the Service's traffic. Kubernetes does not allocate them or route them to the nodes. Deprecated since 1.36, where using it causes a warning, and kube-proxy ignores it if the feature gate AllowServiceExternalIPs is turned off. */
  externalIPs?: string[];
  /** ClientIP sends all connections from one client IP address to the same pod. None balances each connection separately. Allowed values: ClientIP, None. Defaults to "None". */
  sessionAffinity?: ServiceAffinity;
  /** Asks for this address for the load balancer. Deprecated, and not every implementation supports it. */
  loadBalancerIP?: string;
  /** CIDRs of the clients that may use the load balancer; empty allows all. */
  loadBalancerSourceRanges?: string[];
  /** For type ExternalName, the hostname that DNS returns as a CNAME record. No traffic is proxied. */
  externalName?: string;
  /** Where a node sends traffic that arrives at a node port, load balancer IP or external IP. Cluster uses all endpoints, and hides the client's IP address. Local uses only that node's endpoints and preserves the address, but drops traffic if there are none. Defaults to Cluster for a Service with such addresses. Allowed values: Cluster, Local. */
  externalTrafficPolicy?: ServiceExternalTrafficPolicy;
  /** With type LoadBalancer and externalTrafficPolicy Local, the port on which each node reports whether it has endpoints. If unset, one is allocated. It cannot be changed after creation while the Service needs it. */
  healthCheckNodePort?: number;
  /** Treats all selected pods as ready in EndpointSlices and DNS, for example so that the pods of a StatefulSet can find each other while they start. Defaults to false. */
  publishNotReadyAddresses?: boolean;
  /** Settings for sessionAffinity ClientIP, with which it defaults to a timeout of 10800 seconds. */
  sessionAffinityConfig?: SessionAffinityConfig;
  /** The IP families of the cluster IPs, primary first. By default, they follow from ipFamilyPolicy and the cluster's configuration. Only the second can be added or removed after creation. Allowed values: IPv4, IPv6. */
  ipFamilies?: IPFamily[];
  /** SingleStack uses one IP family. PreferDualStack uses both if the cluster has them, and RequireDualStack fails if it does not. Defaults to SingleStack, or to RequireDualStack for a headless Service without a selector. Allowed values: PreferDualStack, RequireDualStack, SingleStack. */
  ipFamilyPolicy?: IPFamilyPolicy;
  /** Whether node ports are allocated for a load balancer. Turn it off if the load balancer reaches pods directly. Defaults to true for type LoadBalancer, and is not allowed for other types. */
  allocateLoadBalancerNodePorts?: boolean;
  /** Selects a load balancer implementation other than the cluster's default one. It cannot be changed after creation while type stays LoadBalancer. */
  loadBalancerClass?: string;
  /** Where a node sends traffic for the cluster IP. Cluster uses all endpoints. Local uses only that node's endpoints, and drops traffic if there are none. Defaults to Cluster, except for type ExternalName. Allowed values: Cluster, Local. */
  internalTrafficPolicy?: ServiceInternalTrafficPolicy;
  /** PreferSameZone (formerly PreferClose) or PreferSameNode sends traffic to nearby endpoints if there are any. PreferSameZone and PreferSameNode need the feature gate PreferSameTrafficDistribution (off by default before 1.34). */
  trafficDistribution?: string;
}

/** A port of a Service, and the port of the pods that it forwards to. */
export interface ServicePort {
  /** The port's name: a DNS label that is unique in the Service. Required if there are several ports. */
  name?: string;
  /** The port's transport protocol. Allowed values: SCTP, TCP, UDP. Defaults to "TCP". */
  protocol?: Protocol;
  /** The application protocol, as a hint for proxies and load balancers: an IANA service name such as http, or a prefixed name such as kubernetes.io/h2c. */
  appProtocol?: string;
  /** The port that clients connect to on the Service's address, from 1 to 65535. */
  port: number;
  /** The port on the pods that receives the traffic: a number, or the name of a container port, which can differ between pods. Defaults to the value of port. */
  targetPort?: (number | string);
  /** For type NodePort or LoadBalancer, the port that is opened on every node. It must be in the cluster's node port range, usually 30000 to 32767. If unset, one is allocated. */
  nodePort?: number;
}

/** A stable DNS name and IP address for a set of pods, with load balancing across those that are ready. */
export interface Service {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state of the Service. */
  spec: ServiceSpec;
  /** The observed state of the Service, such as its load balancer's address. */
  status?: ServiceStatus;
}

/** A list of Service objects. */
export interface ServiceList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** List of services. */
  items: Service[];
}

/** An identity with which pods authenticate to the API server, and to which RBAC can grant permissions. */
export interface ServiceAccount {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The Secrets that pods of this ServiceAccount may use, enforced only with the deprecated annotation kubernetes.io/enforce-mountable-secrets. */
  secrets?: ObjectReference[];
  /** Secrets with registry credentials, which are added to pods of this ServiceAccount that list none. */
  imagePullSecrets?: LocalObjectReference[];
  /** Whether pods of this ServiceAccount get its token mounted. A pod's own setting takes precedence. Defaults to true. */
  automountServiceAccountToken?: boolean;
}

/** A list of ServiceAccount objects. */
export interface ServiceAccountList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ServiceAccount[];
}

/** The backends of the Service of the same name. Deprecated in favor of EndpointSlice. */
export interface Endpoints {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** Groups of addresses that have the same ports. */
  subsets?: EndpointSubset[];
}

/** Addresses that each serve all of the ports. */
export interface EndpointSubset {
  /** Backends that are ready. */
  addresses?: EndpointAddress[];
  /** Backends that are not ready and get no traffic. */
  notReadyAddresses?: EndpointAddress[];
  /** The ports. */
  ports?: EndpointPort[];
}

/** One backend. */
export interface EndpointAddress {
  /** Its address, which must not be loopback or link-local. */
  ip: string;
  /** Its DNS label below a headless Service. */
  hostname?: string;
  /** The node that it runs on. */
  nodeName?: string;
  /** The object behind it, usually a pod. */
  targetRef?: ObjectReference;
}

/** A port of backends. */
export interface EndpointPort {
  /** The name of the Service's port that leads here. Empty if that has none. */
  name?: string;
  /** The port number on the backends. */
  port: number;
  /** The port's transport protocol. Allowed values: SCTP, TCP, UDP. Defaults to "TCP". */
  protocol?: Protocol;
  /** A hint at the application protocol, such as http or kubernetes.io/h2c. */
  appProtocol?: string;
}

/** A list of Endpoints objects. */
export interface EndpointsList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Endpoints[];
}

/** The desired state of a node. */
export interface NodeSpec {
  /** The CIDR from which the node's pods get their IP addresses. Defaults to the first of podCIDRs. It can be set after creation only if it was empty. */
  podCIDR?: string;
  /** The node's pod CIDRs, at most one for each IP family. Defaults to podCIDR alone. They can be set after creation only if they were empty. */
  podCIDRs?: string[];
  /** The node's ID at its cloud provider, as PROVIDER://ID. It can be set after creation only if it was empty. */
  providerID?: string;
  /** If true, the scheduler places no new pods on the node, and running pods stay. kubectl cordon sets it. Defaults to false. */
  unschedulable?: boolean;
  /** The node's taints, which repel pods that do not tolerate them. */
  taints?: Taint[];
  /** No longer used. */
  configSource?: NodeConfigSource;
  /** No longer used. */
  externalID?: string;
  /** Restricts preemption on this node. Needs the feature gate InPlacePodVerticalScalingSchedulerPreemption (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  podPreemptionPolicy?: NodePodPreemptionPolicy;
}

/** A source of dynamic kubelet configuration, a feature that was removed. */
export interface NodeConfigSource {
  /** The ConfigMap with the configuration. */
  configMap?: ConfigMapNodeConfigSource;
}

/** A ConfigMap for dynamic kubelet configuration, a feature that was removed. */
export interface ConfigMapNodeConfigSource {
  /** Its namespace. */
  namespace: string;
  /** Its name. */
  name: string;
  /** Its UID. */
  uid?: string;
  /** Its resourceVersion. */
  resourceVersion?: string;
  /** The key that has the KubeletConfiguration. */
  kubeletConfigKey: string;
}

/** Where a daemon listens. */
export interface DaemonEndpoint {
  /** The port number. */
  Port: number;
}

/** Where a node's daemons listen. */
export interface NodeDaemonEndpoints {
  /** The kubelet's API. */
  kubeletEndpoint?: DaemonEndpoint;
}

/** What a runtime handler supports. */
export interface NodeRuntimeHandlerFeatures {
  /** Whether it supports recursiveReadOnly. */
  recursiveReadOnlyMounts?: boolean;
  /** Whether it supports hostUsers: false. */
  userNamespaces?: boolean;
  /** Whether the handler supports hostCgroupNamespace. Needs the feature gate CgroupNamespacesSupport (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  cgroupNamespaces?: boolean;
}

/** A handler that RuntimeClasses can name. */
export interface NodeRuntimeHandler {
  /** Its name; empty for the default. */
  name?: string;
  /** What it supports. */
  features?: NodeRuntimeHandlerFeatures;
}

/** What a node's runtime supports with every handler. */
export interface NodeFeatures {
  /** Whether it supports supplementalGroupsPolicy and reports containers' users. */
  supplementalGroupsPolicy?: boolean;
}

/** A node's identity and software. */
export interface NodeSystemInfo {
  /** From /etc/machine-id. */
  machineID: string;
  /** The hardware's UUID. */
  systemUUID: string;
  /** Changes with each boot. */
  bootID: string;
  /** As uname -r prints it. */
  kernelVersion: string;
  /** The distribution's name from /etc/os-release. */
  osImage: string;
  /** As RUNTIME://VERSION. */
  containerRuntimeVersion: string;
  /** The kubelet's Kubernetes version. */
  kubeletVersion: string;
  /** Deprecated, and not reliable. */
  kubeProxyVersion: string;
  /** Such as linux. */
  operatingSystem: string;
  /** Such as amd64 or arm64. */
  architecture: string;
  /** The node's swap space. */
  swap?: NodeSwapStatus;
  /** Whether the kubelet runs in a user namespace, without the machine's root user. Needs the feature gate KubeletInUserNamespace (on by default). Otherwise, the API server silently drops the field when it is first set. */
  runningInUserNamespace?: boolean;
}

/** A node's swap space. */
export interface NodeSwapStatus {
  /** Its size in bytes. */
  capacity?: number;
}

/** The state of dynamic kubelet configuration, a feature that was removed. */
export interface NodeConfigStatus {
  /** The configuration that the node should use. */
  assigned?: NodeConfigSource;
  /** The configuration in use. */
  active?: NodeConfigSource;
  /** The configuration to fall back to. */
  lastKnownGood?: NodeConfigSource;
  /** Why the assigned one is not in use. */
  error?: string;
}

/** The observed state of a node. */
export interface NodeStatus {
  /** The node's total resources, such as cpu, memory and pods. */
  capacity?: Record<string, string>;
  /** The resources that are available to pods: capacity, less what is reserved for the system. Defaults to capacity. */
  allocatable?: Record<string, string>;
  /** No longer used; see conditions. Allowed values: Pending, Running, Terminated. */
  phase?: NodePhase;
  /** The node's conditions, such as Ready, MemoryPressure and DiskPressure. */
  conditions?: NodeCondition[];
  /** The node's IP addresses and hostnames. */
  addresses?: NodeAddress[];
  /** The kubelet's port. */
  daemonEndpoints?: NodeDaemonEndpoints;
  /** Versions and identities. */
  nodeInfo?: NodeSystemInfo;
  /** Images that the node has. */
  images?: ContainerImage[];
  /** Attachable volumes that the node has mounted or is mounting. */
  volumesInUse?: string[];
  /** What the attach-detach controller has finished attaching here. */
  volumesAttached?: AttachedVolume[];
  /** No longer used. */
  config?: NodeConfigStatus;
  /** The handlers of its container runtime. */
  runtimeHandlers?: NodeRuntimeHandler[];
  /** What its container runtime supports. Needs the feature gate SupplementalGroupsPolicy (on by default). Otherwise, the API server silently drops the field when it is first set. */
  features?: NodeFeatures;
  /** Features that its kubelet has enabled and that pods may depend on. Needs the feature gate NodeDeclaredFeatures (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  declaredFeatures?: string[];
}

/** A volume that is attached to a node. */
export interface AttachedVolume {
  /** Its unique name. */
  name: string;
  /** Its device on the node, if known. */
  devicePath: string;
}

/** The value of the obsolete node annotation scheduler.alpha.kubernetes.io/preferAvoidPods. */
export interface AvoidPods {
  /** Pods that should be scheduled elsewhere. */
  preferAvoidPods?: PreferAvoidPodsEntry[];
}

/** Pods that should avoid a node. */
export interface PreferAvoidPodsEntry {
  /** Which pods. */
  podSignature: PodSignature;
  /** When the entry was added. */
  evictionTime?: string;
  /** Why, in one word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** Identifies a group of pods. */
export interface PodSignature {
  /** Their controller. */
  podController?: metaV1.OwnerReference;
}

/** An image on a node. */
export interface ContainerImage {
  /** Its tags and digests. */
  names?: string[] | null;
  /** Its size. */
  sizeBytes?: number;
}

/** One aspect of a node's state. */
export interface NodeCondition {
  /** Such as Ready, MemoryPressure, DiskPressure, PIDPressure or NetworkUnavailable. */
  type: NodeConditionType;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** When it was last reported. */
  lastHeartbeatTime?: string;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** An address of a node. */
export interface NodeAddress {
  /** InternalIP, ExternalIP, Hostname, InternalDNS or ExternalDNS. */
  type: NodeAddressType;
  /** The IP address or name. */
  address: string;
}

/** A machine that runs pods. */
export interface Node {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state of the node. */
  spec: NodeSpec;
  /** The observed state of the node, reported by its kubelet. */
  status?: NodeStatus;
}

/** A list of Node objects. */
export interface NodeList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Node[];
}

/** What must happen before a namespace is removed. */
export interface NamespaceSpec {
  /** The namespace remains until this is empty. kubernetes is removed once all its objects are gone. */
  finalizers?: FinalizerName[];
}

/** The observed state of a namespace. */
export interface NamespaceStatus {
  /** Terminating while the namespace's objects are being deleted, and otherwise Active. Allowed values: Active, Terminating. Defaults to "Active". */
  phase?: NamespacePhase;
  /** What keeps a deletion from finishing. */
  conditions?: NamespaceCondition[];
}

/** One aspect of a namespace's deletion. */
export interface NamespaceCondition {
  /** Such as NamespaceContentRemaining or NamespaceFinalizersRemaining. */
  type: NamespaceConditionType;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** A scope for the names of objects, and for RBAC permissions, quotas and policies. Deleting it deletes all objects in it. */
export interface Namespace {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** How the namespace behaves. */
  spec: NamespaceSpec;
  /** Whether the namespace is in use or on its way out. */
  status?: NamespaceStatus;
}

/** A list of Namespace objects. */
export interface NamespaceList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Namespace[];
}

/** Assigns a pod to a node. Schedulers post it to the pod's binding subresource. */
export interface Binding {
  apiVersion?: string;
  kind?: string;
  /** The pod's name and namespace. */
  metadata: metaV1.ObjectMeta;
  /** The node. */
  target: ObjectReference;
}

/** What must be true of an object for an operation to go on. */
export interface Preconditions {
  /** The object must have this UID. */
  uid?: string;
}

/** The query parameters of a pod's log. */
export interface PodLogOptions {
  apiVersion?: string;
  kind?: string;
  /** The container; needed if the pod has several. */
  container?: string;
  /** Keeps streaming new lines. */
  follow?: boolean;
  /** Returns the log of the container's previous run. */
  previous?: boolean;
  /** Only lines of the last so many seconds. Not together with sinceTime. */
  sinceSeconds?: number;
  /** Only lines from this time on. */
  sinceTime?: string;
  /** Starts each line with its time. */
  timestamps?: boolean;
  /** Only the last so many lines. */
  tailLines?: number;
  /** Ends after this many bytes, even within a line. */
  limitBytes?: number;
  /** The API server does not verify the kubelet's certificate. */
  insecureSkipTLSVerifyBackend?: boolean;
  /** All (the default), Stdout or Stderr. Needs the feature gate PodLogsQuerySplitStreams (off by default). */
  stream?: string;
}

/** The query parameters of an attach. */
export interface PodAttachOptions {
  apiVersion?: string;
  kind?: string;
  /** Connects standard input. */
  stdin?: boolean;
  /** Connects standard output. */
  stdout?: boolean;
  /** Connects standard error. */
  stderr?: boolean;
  /** Uses a terminal, which merges standard error into standard output. */
  tty?: boolean;
  /** The container; needed if the pod has several. */
  container?: string;
}

/** The query parameters of an exec. */
export interface PodExecOptions {
  apiVersion?: string;
  kind?: string;
  /** Connects standard input. */
  stdin?: boolean;
  /** Connects standard output. */
  stdout?: boolean;
  /** Connects standard error. */
  stderr?: boolean;
  /** Uses a terminal, which merges standard error into standard output. */
  tty?: boolean;
  /** The container; needed if the pod has several. */
  container?: string;
  /** The program and its arguments. It is not run in a shell. */
  command: string[];
}

/** The query parameters of a port-forward. */
export interface PodPortForwardOptions {
  apiVersion?: string;
  kind?: string;
  /** The pod's ports; required over plain WebSocket. */
  ports?: number[];
}

/** The query parameters of a proxy request to a pod. */
export interface PodProxyOptions {
  apiVersion?: string;
  kind?: string;
  /** The URL path to request. */
  path?: string;
}

/** The query parameters of a proxy request to a node. */
export interface NodeProxyOptions {
  apiVersion?: string;
  kind?: string;
  /** The URL path to request. */
  path?: string;
}

/** The query parameters of a proxy request to a Service. */
export interface ServiceProxyOptions {
  apiVersion?: string;
  kind?: string;
  /** The URL path to request. */
  path?: string;
}

/** Refers to an object, or to a part of one. */
export interface ObjectReference {
  /** Its kind. */
  kind?: string;
  /** Its namespace. */
  namespace?: string;
  /** Its name. */
  name?: string;
  /** Its UID. */
  uid?: string;
  /** Its group and version. */
  apiVersion?: string;
  /** Its resourceVersion when the reference was made. */
  resourceVersion?: string;
  /** The part that is meant, such as spec.containers{web}. */
  fieldPath?: string;
}

/** An object in the same namespace. */
export interface LocalObjectReference {
  /** The name of the object, in the same namespace. */
  name?: string;
}

/** An object of any kind in the same namespace. */
export interface TypedLocalObjectReference {
  /** Its API group; unset for the core group. */
  apiGroup?: string;
  /** Its kind. */
  kind: string;
  /** Its name. */
  name: string;
}

/** An ObjectReference as an object of its own. */
export interface SerializedReference {
  apiVersion?: string;
  kind?: string;
  /** The reference. */
  reference?: ObjectReference;
}

/** Who reported an event. */
export interface EventSource {
  /** The component, such as kubelet. */
  component?: string;
  /** The node that it runs on. */
  host?: string;
}

/** A report of something that happened to an object. */
export interface Event {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** What the report is about. */
  involvedObject: ObjectReference;
  /** A word for what happened. */
  reason?: string;
  /** What happened, for people. */
  message?: string;
  /** Who reports. */
  source?: EventSource;
  /** When it first happened. */
  firstTimestamp?: string;
  /** When it last happened. */
  lastTimestamp?: string;
  /** How often it happened. */
  count?: number;
  /** Normal or Warning. */
  type?: string;
  /** When it first happened. */
  eventTime?: string;
  /** Set if it happened more than once. */
  series?: EventSeries;
  /** What the component did or tried, such as Binding. */
  action?: string;
  /** A second object that was involved. */
  related?: ObjectReference;
  /** The component that reported it, such as kubelet. */
  reportingComponent?: string;
  /** Which instance of that component. */
  reportingInstance?: string;
}

/** Repetitions of an event. */
export interface EventSeries {
  /** How often it has happened. */
  count?: number;
  /** When it last happened, as of the last update. */
  lastObservedTime?: string;
}

/** A list of Event objects. */
export interface EventList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Event[];
}

/** A list of objects. */
export interface List {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: unknown[];
}

/** Bounds and defaults for one type of object, by resource name. */
export interface LimitRangeItem {
  /** Container, Pod or PersistentVolumeClaim. */
  type: LimitType;
  /** The largest limit of each resource that is admitted; for a PVC, the largest request. */
  max?: Record<string, string>;
  /** The smallest request of each resource that is admitted. */
  min?: Record<string, string>;
  /** The limits that containers get if they set none. For type Container, it defaults to max. */
  default?: Record<string, string>;
  /** The requests that containers get if they set none. For type Container, it defaults to the value of default, or else of min. */
  defaultRequest?: Record<string, string>;
  /** The largest allowed ratio of limit to request. */
  maxLimitRequestRatio?: Record<string, string>;
}

/** The bounds of a namespace. */
export interface LimitRangeSpec {
  /** Each of these is enforced. */
  limits: LimitRangeItem[] | null;
}

/** Bounds and defaults for the resources of each new pod, container and PVC in a namespace. */
export interface LimitRange {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The bounds and defaults. */
  spec: LimitRangeSpec;
}

/** A list of LimitRange objects. */
export interface LimitRangeList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: LimitRange[];
}

/** The limits of a quota, and what it counts. */
export interface ResourceQuotaSpec {
  /** The limits for the namespace's total use, by name, such as requests.cpu, pods or count/deployments.apps. A request that would exceed one is rejected. */
  hard?: Record<string, string>;
  /** Counts only objects that are in all of these scopes, such as BestEffort or NotTerminating. Allowed values: BestEffort, CrossNamespacePodAffinity, NotBestEffort, NotTerminating, PriorityClass, Terminating, VolumeAttributesClass. Immutable. */
  scopes?: ResourceQuotaScope[];
  /** Like scopes, but with operators and values. Both must match. */
  scopeSelector?: ScopeSelector;
}

/** Selects the objects that a quota counts. */
export interface ScopeSelector {
  /** All of these must match. */
  matchExpressions?: ScopedResourceSelectorRequirement[];
}

/** A condition on a scope. */
export interface ScopedResourceSelectorRequirement {
  /** Such as PriorityClass or BestEffort. Allowed values: BestEffort, CrossNamespacePodAffinity, NotBestEffort, NotTerminating, PriorityClass, Terminating, VolumeAttributesClass. */
  scopeName: ResourceQuotaScope;
  /** How the scope is compared with values. Allowed values: DoesNotExist, Exists, In, NotIn. */
  operator: ScopeSelectorOperator;
  /** The values of In and NotIn; empty for the others. */
  values?: string[];
}

/** The limits and the usage of a quota. */
export interface ResourceQuotaStatus {
  /** The limits that are enforced. */
  hard?: Record<string, string>;
  /** What the namespace uses now. */
  used?: Record<string, string>;
}

/** Limits the total resources and the number of objects in a namespace. */
export interface ResourceQuota {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: ResourceQuotaSpec;
  /** The observed state, written by the system. */
  status?: ResourceQuotaStatus;
}

/** A list of ResourceQuota objects. */
export interface ResourceQuotaList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ResourceQuota[];
}

/** Confidential data, such as passwords and keys, that pods read as files or environment variables. Base64 does not protect it: anyone who can read the Secret can decode it. */
export interface Secret {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** If true, neither data nor this field can be changed after creation, only metadata. Defaults to false. */
  immutable?: boolean;
  /** The values by key, base64-encoded, of at most 1 MiB in total. Keys consist of letters, digits, "-", "_" and ".". Defaults to the entries of stringData. */
  data?: Record<string, string>;
  /** Values as plain text, for writing only. The API server merges them into data, where they replace entries with the same key. */
  stringData?: Record<string, string>;
  /** What the Secret holds, which determines its required keys, such as kubernetes.io/tls or kubernetes.io/dockerconfigjson. Defaults to "Opaque". Immutable. */
  type?: SecretType;
}

/** A list of Secret objects. */
export interface SecretList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Secret[];
}

/** Non-confidential configuration, of at most 1 MiB, that pods read as files or environment variables. */
export interface ConfigMap {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** If true, neither data, binaryData nor this field can be changed after creation, only metadata. Defaults to false. */
  immutable?: boolean;
  /** UTF-8 values by key. Keys consist of letters, digits, "-", "_" and ".". */
  data?: Record<string, string>;
  /** Binary values by key, base64-encoded. A key cannot also be in data. */
  binaryData?: Record<string, string>;
}

/** A list of ConfigMap objects. */
export interface ConfigMapList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ConfigMap[];
}

/** The health of a component. */
export interface ComponentCondition {
  /** Healthy. */
  type: ComponentConditionType;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** What the health check returned. */
  message?: string;
  /** Why the health check failed. */
  error?: string;
}

/** The health of a control plane component. Deprecated; use /readyz. */
export interface ComponentStatus {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The result of its health check. */
  conditions?: ComponentCondition[];
}

/** A list of ComponentStatus objects. */
export interface ComponentStatusList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ComponentStatus[];
}

/** Fields of the pod as files. */
export interface DownwardAPIVolumeSource {
  /** The files. */
  items?: DownwardAPIVolumeFile[];
  /** The permission bits of files that set no mode, from 0 to 0777. Defaults to 0644 (420 in JSON). */
  defaultMode?: number;
  /** The UID that owns the files, unless an item names another. Needs the feature gate AtomicWriteVolumeUserFields (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  defaultUser?: number;
}

/** A file with a field of the pod. Set either fieldRef or resourceFieldRef. */
export interface DownwardAPIVolumeFile {
  /** The file's path in the volume, without "..". */
  path: string;
  /** The pod's name, namespace, uid, labels or annotations. */
  fieldRef?: ObjectFieldSelector;
  /** A request or limit of a container. */
  resourceFieldRef?: ResourceFieldSelector;
  /** The file's permissions; by default, the volume's defaultMode. */
  mode?: number;
  /** The UID that owns the file. Needs the feature gate AtomicWriteVolumeUserFields (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  user?: number;
}

/** Fields of the pod as files of a projected volume. */
export interface DownwardAPIProjection {
  /** The files. */
  items?: DownwardAPIVolumeFile[];
}

/** Security settings of a container. */
export interface SecurityContext {
  /** The Linux capabilities to add to and drop from the container runtime's default set. */
  capabilities?: Capabilities;
  /** Gives the container all capabilities and the node's devices, which amounts to root on the node. Defaults to false. */
  privileged?: boolean;
  /** The container's SELinux label, which overrides the pod's. */
  seLinuxOptions?: SELinuxOptions;
  /** Windows settings, which override the pod's. */
  windowsOptions?: WindowsSecurityContextOptions;
  /** The UID of the container's processes. Defaults to the pod's runAsUser, or else to the image's USER. */
  runAsUser?: number;
  /** The primary GID of the container's processes. Defaults to the pod's runAsGroup, or else to the group of the image's user. */
  runAsGroup?: number;
  /** If true, the kubelet refuses to start the container if it would run as UID 0, or if its image names its user without a numeric UID. Defaults to the pod's runAsNonRoot. */
  runAsNonRoot?: boolean;
  /** Mounts the container's root file system read-only. Volumes stay writable. Defaults to false. */
  readOnlyRootFilesystem?: boolean;
  /** Whether a process can gain more privileges than its parent, for example through a setuid executable. False sets no_new_privs, and is refused together with privileged: true, or with the exact string CAP_SYS_ADMIN in capabilities.add. The usual spelling SYS_ADMIN is accepted. Defaults to true. */
  allowPrivilegeEscalation?: boolean;
  /** Default hides parts of /proc; Unmasked does not, and needs hostUsers: false. Allowed values: Default, Unmasked. Unmasked needs the feature gate ProcMountType (on by default). */
  procMount?: ProcMountType;
  /** The seccomp profile that filters the container's system calls. Defaults to the pod's. */
  seccompProfile?: SeccompProfile;
  /** The container's AppArmor profile, which overrides the pod's. */
  appArmorProfile?: AppArmorProfile;
  /** How the container sees the cgroup file system. Needs the feature gate CgroupOptions (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  cgroupOptions?: CgroupOptions;
}

/** The parts of an SELinux label. */
export interface SELinuxOptions {
  /** The SELinux user. */
  user?: string;
  /** The SELinux role. */
  role?: string;
  /** The SELinux type, such as container_t. */
  type?: string;
  /** The level, such as s0:c1,c2. */
  level?: string;
}

/** Settings for Windows containers. */
export interface WindowsSecurityContextOptions {
  /** The name of a credential spec for a group Managed Service Account. */
  gmsaCredentialSpecName?: string;
  /** The content of that spec, filled in by a webhook. */
  gmsaCredentialSpec?: string;
  /** The Windows user to run as; by default, the image's. */
  runAsUserName?: string;
  /** Runs directly on the host. It needs hostNetwork, and must be equal for all containers. */
  hostProcess?: boolean;
}

/** The API server's record of which values of a range are in use. */
export interface RangeAllocation {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** A CIDR, or a range of ports. */
  range: string;
  /** A bitmap of the allocated values. */
  data: string;
}

/** A kernel parameter. */
export interface Sysctl {
  /** Such as net.ipv4.ip_local_port_range. */
  name: string;
  /** Its value. */
  value: string;
}

/** The state of a load balancer's port. */
export interface PortStatus {
  /** The port number. */
  port: number;
  /** The port's transport protocol. Allowed values: SCTP, TCP, UDP. */
  protocol: Protocol;
  /** A CamelCase name of what is wrong with the port, if anything. */
  error?: string;
}

/** The files of an OCI image as a read-only volume. */
export interface ImageVolumeSource {
  /** The image, which is pulled like a container's. */
  reference?: string;
  /** When the kubelet pulls the image. Defaults to Always if the tag is latest or the reference has neither tag nor digest, and otherwise to IfNotPresent. Allowed values: Always, IfNotPresent, Never. */
  pullPolicy?: PullPolicy;
}

/** The health of a volume, as its CSI driver reports it. */
export interface VolumeHealthStatus {
  /** Up to 16 conditions that the driver reports. */
  healthConditions?: VolumeHealthCondition[];
  /** When this state began. */
  lastTransitionTime?: string;
}

/** One aspect of a volume's health. */
export interface VolumeHealthCondition {
  /** The category, such as Degraded. Allowed values: DataLoss, Degraded, Healthy (since 1.38), Inaccessible, Unknown (since 1.38). */
  status: VolumeHealthStatusType;
  /** The cause, as one word in camel case. */
  reason: string;
  /** Details, for people. */
  message?: string;
}

/** The status of a mounted volume. At most one field is set. */
export interface VolumeStatus {
  /** Set for an image volume. */
  image?: ImageVolumeStatus;
}

/** The status of an image volume. */
export interface ImageVolumeStatus {
  /** The digest of the mounted image. */
  imageRef: string;
}

/** A reference to the group that a pod is scheduled with. */
export interface PodSchedulingGroup {
  /** A PodGroup in the same namespace. */
  podGroupName?: string;
}

/** A controller that takes part in the eviction of a pod. */
export interface EvictionResponder {
  /** Its name with a domain, such as example.com/drain. */
  name: string;
  /** Responders with higher values go first. */
  priority: number;
}

/** A security profile in an OCI registry. */
export interface SecurityProfileOCI {
  /** Its reference, with a digest. */
  ref: string;
  /** The profile that it is merged with. */
  baseProfile?: SecurityProfileOCIBase;
}

/** The base of a profile from a registry. */
export interface SecurityProfileOCIBase {
  /** RuntimeDefault or Localhost. Allowed values: Localhost, RuntimeDefault. */
  type: SecurityProfileOCIBaseType;
  /** The profile's file on the node, for the type Localhost. */
  localhostProfile?: string;
}

/** The node resources that one ResourceClaim gives a pod. */
export interface NodeAllocatableResourceClaimStatus {
  /** A ResourceClaim in the same namespace. */
  resourceClaimName: string;
  /** The containers that use the claim. */
  containers?: string[];
  /** The amounts, by resource name. */
  resources: Record<string, string>;
  /** The resources that the claim's devices stand for. */
  mapping?: NodeAllocatableMappedResources[];
  /** The resources that are needed to use the device. */
  overhead?: NodeAllocatableOverheadResources[];
}

/** An amount of a node resource that devices stand for. */
export interface NodeAllocatableMappedResources {
  /** The resource, such as cpu. */
  name: ResourceName;
  /** The total of the claim. */
  quantity: string;
}

/** An amount of a node resource that is needed to use devices. */
export interface NodeAllocatableOverheadResources {
  /** The resource, such as cpu. */
  name: ResourceName;
  /** The amount for each pod that uses the claim. */
  perPod?: string;
  /** The amount for each container that uses the claim. */
  perContainer?: string;
}

/** The health of one of a pod's volumes. */
export interface PodVolumeHealth {
  /** The volume's name in the pod. */
  name: string;
  /** Up to 16 conditions that the driver reports. */
  healthConditions?: VolumeHealthCondition[];
  /** When this state began. */
  lastTransitionTime?: string;
}

/** Node resources that are added to those of a pod or container. */
export interface ExtraNodeAllocatableResource {
  /** The container; empty for the pod as a whole. */
  containerName: string;
  /** Added to the requests. */
  requests?: Record<string, string>;
  /** Added to the limits. */
  limits: Record<string, string>;
}

/** The state of one of a pod's volumes. */
export interface PodVolumeStatus {
  /** The volume's name in the pod. */
  name: string;
  /** Its health, as the CSI driver on the node reports it. */
  healthStatus?: VolumeHealthStatus;
  /** Whether it is mounted on the node. Allowed values: HostMounted, Pending, Unmounting. */
  hostPhase?: PodVolumeHostPhase;
}

/** Restrictions of preemption on a node. */
export interface NodePodPreemptionPolicy {
  /** While this names anyone, no pod is preempted for the resize of another. */
  disableResizePreemption?: string[];
}

/** A container's access to the cgroup file system. */
export interface CgroupOptions {
  /** ReadOnly or ReadWrite. Allowed values: ReadOnly, ReadWrite. */
  mountMode?: CgroupMountMode;
}
