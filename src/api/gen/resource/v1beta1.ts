// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";
import type * as resourceV1 from "../resource/v1.ts";

/** Devices that a driver offers for dynamic resource allocation, as part of a pool. */
export interface ResourceSlice {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** Written by the driver. */
  spec: ResourceSliceSpec;
}

/** A list of ResourceSlice objects. */
export interface ResourceSliceList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ResourceSlice[];
}

/** A request for devices, such as GPUs, that pods refer to. */
export interface ResourceClaim {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The devices that are requested. */
  spec: ResourceClaimSpec;
  /** The allocation and who uses it. */
  status?: resourceV1.ResourceClaimStatus;
}

/** A list of ResourceClaim objects. */
export interface ResourceClaimList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ResourceClaim[];
}

/** A template from which each pod that refers to it gets its own ResourceClaim. */
export interface ResourceClaimTemplate {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The claim to create. */
  spec: ResourceClaimTemplateSpec;
}

/** A list of ResourceClaimTemplate objects. */
export interface ResourceClaimTemplateList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ResourceClaimTemplate[];
}

/** A category of devices that claims ask for by name. */
export interface DeviceClass {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: resourceV1.DeviceClassSpec;
}

/** A list of DeviceClass objects. */
export interface DeviceClassList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: DeviceClass[];
}

/** Devices and where they can be used. Set exactly one of nodeName, nodeSelector, allNodes and perDeviceNodeSelection. */
export interface ResourceSliceSpec {
  /** The driver's name, such as gpu.example.com. */
  driver: string;
  /** The pool that the slice belongs to. Its name cannot be changed after creation. */
  pool: resourceV1.ResourcePool;
  /** The one node that can use the devices. */
  nodeName?: string;
  /** The nodes that can use the devices, as exactly one term. */
  nodeSelector?: coreV1.NodeSelector;
  /** True if every node can use the devices. */
  allNodes?: boolean;
  /** Up to 128 devices. */
  devices?: Device[];
  /** True if each device names its own nodes. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  perDeviceNodeSelection?: boolean;
  /** Budgets that the pool's devices draw on, such as the memory of a GPU that can be partitioned. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  sharedCounters?: resourceV1.CounterSet[];
  /** The string attribute that names each device's type of partition. Needs the feature gate DRAPartitionableDevicesType (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  partitionTypeAttribute?: string;
  /** The calls that the kubelet does not make to the driver for these devices. Allowed values: *, NodePrepareResources, NodeUnprepareResources. Needs the feature gate DRAOptionalNodeOperations (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  skipNodeOperations?: resourceV1.SkipNodeOperation[];
}

/** What a claim asks for. */
export interface ResourceClaimSpec {
  /** The requested devices. */
  devices?: DeviceClaim;
}

/** The claim that is created for each pod. */
export interface ResourceClaimTemplateSpec {
  /** Labels and annotations for each claim. */
  metadata?: metaV1.ObjectMeta;
  /** The spec of each claim. */
  spec: ResourceClaimSpec;
}

/** Requests for devices. */
export interface DeviceClaim {
  /** All of these must be satisfied. */
  requests?: DeviceRequest[];
  /** Conditions on the combination of devices. */
  constraints?: resourceV1.DeviceConstraint[];
  /** Settings for drivers. They do not affect allocation. */
  config?: resourceV1.DeviceClaimConfiguration[];
}

/** A device that can be allocated. */
export interface Device {
  /** Unique in the pool. */
  name: string;
  /** What the device is and offers. */
  basic?: BasicDevice;
}

/** The fields that later versions have in the device itself. */
export interface BasicDevice {
  /** Properties that selectors can test, by name. */
  attributes?: Record<string, resourceV1.DeviceAttribute>;
  /** Amounts that the device has, such as memory, by name. */
  capacity?: Record<string, resourceV1.DeviceCapacity>;
  /** What allocating it takes from the pool's shared counters. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  consumesCounters?: resourceV1.DeviceCounterConsumption[];
  /** The one node that can use it, with perDeviceNodeSelection. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  nodeName?: string;
  /** The nodes that can use it, with perDeviceNodeSelection. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  nodeSelector?: coreV1.NodeSelector;
  /** True if every node can use it, with perDeviceNodeSelection. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  allNodes?: boolean;
  /** Keep away requests that do not tolerate them. Needs the feature gate DRADeviceTaints (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  taints?: resourceV1.DeviceTaint[];
  /** Limits an allocation to the node that it was made for. Needs the feature gates DRADeviceBindingConditions (off by default before 1.36) and DRAResourceClaimDeviceStatus (on by default). Otherwise, the API server silently drops the field when it is first set. */
  bindsToNode?: boolean;
  /** Condition types that must be true in the claim's device status before the pod is bound. Needs the feature gates DRADeviceBindingConditions (off by default before 1.36) and DRAResourceClaimDeviceStatus (on by default). Otherwise, the API server silently drops the field when it is first set. */
  bindingConditions?: string[];
  /** Condition types that abort the binding when one is true. Needs the feature gates DRADeviceBindingConditions (off by default before 1.36) and DRAResourceClaimDeviceStatus (on by default). Otherwise, the API server silently drops the field when it is first set. */
  bindingFailureConditions?: string[];
  /** Lets several requests share the device, each with a part of its capacity. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  allowMultipleAllocations?: boolean;
  /** The node resources that the device stands for, by resource name. Needs the feature gate DRANodeAllocatableResources (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  nodeAllocatableResourceMappings?: Record<string, resourceV1.NodeAllocatableResourceMapping>;
  /** The node resources that the device stands for or uses, by resource name. Needs the feature gate DRANodeAllocatableResources (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  nodeAllocatableResources?: Record<string, resourceV1.NodeAllocatableResource>;
}

/** A request for devices. Set either exactly or firstAvailable. */
export interface DeviceRequest {
  /** Unique in the claim. Containers and constraints refer to it. */
  name: string;
  /** The DeviceClass, whose selectors and configuration apply too. */
  deviceClassName?: string;
  /** A device must match all of these. */
  selectors?: resourceV1.DeviceSelector[];
  /** ExactCount (the default) allocates count devices, and All every device that matches. */
  allocationMode?: string;
  /** The number of devices for ExactCount; 1 by default. */
  count?: number;
  /** Gives access for monitoring, even to devices that are in use. The namespace needs the label resource.kubernetes.io/admin-access: "true". Needs the feature gate DRAAdminAccess (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  adminAccess?: boolean;
  /** Alternatives, of which the first that can be satisfied is used. Needs the feature gate DRAPrioritizedList (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  firstAvailable?: DeviceSubRequest[];
  /** Device taints that the request accepts. Needs the feature gate DRADeviceTaints (off by default before 1.36). */
  tolerations?: resourceV1.DeviceToleration[];
  /** How much is needed of each device's capacity. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  capacity?: resourceV1.CapacityRequirements;
  /** Attributes that are computed for each device, for use in constraints. Needs the feature gate DRADerivedAttributes (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  derivedAttributes?: resourceV1.DeviceDerivedAttribute[];
}

/** One alternative of a request. */
export interface DeviceSubRequest {
  /** Unique in the request; referred to as REQUEST/SUBREQUEST. */
  name: string;
  /** The DeviceClass, whose selectors and configuration apply too. */
  deviceClassName: string;
  /** A device must match all of these. */
  selectors?: resourceV1.DeviceSelector[];
  /** ExactCount allocates count devices, and All every device that matches. Allowed values: All, ExactCount. Defaults to "ExactCount". */
  allocationMode?: string;
  /** The number of devices for ExactCount; 1 by default. */
  count?: number;
  /** Device taints that the request accepts. Needs the feature gate DRADeviceTaints (off by default before 1.36). */
  tolerations?: resourceV1.DeviceToleration[];
  /** How much is needed of each device's capacity. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  capacity?: resourceV1.CapacityRequirements;
  /** Attributes that are computed for each device, for use in constraints. Needs the feature gate DRADerivedAttributes (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  derivedAttributes?: resourceV1.DeviceDerivedAttribute[];
}
