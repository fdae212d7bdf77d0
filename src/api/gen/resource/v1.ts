// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

export type DeviceTaintEffect = "None" | "NoSchedule" | "NoExecute";

export type DeviceTolerationOperator = "Exists" | "Equal";

export type AllocationConfigSource = "FromClass" | "FromClaim";

export type SkipNodeOperation = "NodePrepareResources" | "NodeUnprepareResources" | "*";

/** Devices that a driver offers for dynamic resource allocation, as part of a pool. */
export interface ResourceSlice {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** Written by the driver. */
  spec: ResourceSliceSpec;
}

/** Devices and where they can be used. Set exactly one of nodeName, nodeSelector, allNodes and perDeviceNodeSelection. */
export interface ResourceSliceSpec {
  /** The driver's name, such as gpu.example.com. Immutable. */
  driver: string;
  /** The pool that the slice belongs to. Its name cannot be changed after creation. */
  pool: ResourcePool;
  /** The one node that can use the devices. Immutable. */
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
  sharedCounters?: CounterSet[];
  /** The string attribute that names each device's type of partition. Needs the feature gate DRAPartitionableDevicesType (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  partitionTypeAttribute?: string;
  /** The calls that the kubelet does not make to the driver for these devices. Allowed values: *, NodePrepareResources, NodeUnprepareResources. Needs the feature gate DRAOptionalNodeOperations (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  skipNodeOperations?: SkipNodeOperation[];
}

/** A named group of budgets that devices share. */
export interface CounterSet {
  /** Unique in the pool. */
  name: string;
  /** The available amounts, by name. */
  counters?: Record<string, Counter>;
}

/** Identifies a pool of devices. */
export interface ResourcePool {
  /** Unique for the driver; often the node's name. Immutable in a ResourceSlice. */
  name: string;
  /** Increases when the pool changes. Only slices with the highest count. */
  generation: number;
  /** How many slices the pool has in this generation, so that readers know when they have all. */
  resourceSliceCount: number;
}

/** A device that can be allocated. */
export interface Device {
  /** Unique in the pool. */
  name: string;
  /** Properties that selectors can test, by name. */
  attributes?: Record<string, DeviceAttribute>;
  /** Amounts that the device has, such as memory, by name. */
  capacity?: Record<string, DeviceCapacity>;
  /** What allocating it takes from the pool's shared counters. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  consumesCounters?: DeviceCounterConsumption[];
  /** The one node that can use it, with perDeviceNodeSelection. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  nodeName?: string;
  /** The nodes that can use it, with perDeviceNodeSelection. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  nodeSelector?: coreV1.NodeSelector;
  /** True if every node can use it, with perDeviceNodeSelection. Needs the feature gate DRAPartitionableDevices (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  allNodes?: boolean;
  /** Keep away requests that do not tolerate them. Needs the feature gate DRADeviceTaints (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  taints?: DeviceTaint[];
  /** Limits an allocation to the node that it was made for. Needs the feature gates DRADeviceBindingConditions (off by default before 1.36) and DRAResourceClaimDeviceStatus (on by default). Otherwise, the API server silently drops the field when it is first set. */
  bindsToNode?: boolean;
  /** Condition types that must be true in the claim's device status before the pod is bound. Needs the feature gates DRADeviceBindingConditions (off by default before 1.36) and DRAResourceClaimDeviceStatus (on by default). Otherwise, the API server silently drops the field when it is first set. */
  bindingConditions?: string[];
  /** Condition types that abort the binding when one is true. Needs the feature gates DRADeviceBindingConditions (off by default before 1.36) and DRAResourceClaimDeviceStatus (on by default). Otherwise, the API server silently drops the field when it is first set. */
  bindingFailureConditions?: string[];
  /** Lets several requests share the device, each with a part of its capacity. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  allowMultipleAllocations?: boolean;
  /** The node resources that the device stands for, by resource name. Needs the feature gate DRANodeAllocatableResources (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  nodeAllocatableResourceMappings?: Record<string, NodeAllocatableResourceMapping>;
  /** The node resources that the device stands for or uses, by resource name. Needs the feature gate DRANodeAllocatableResources (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  nodeAllocatableResources?: Record<string, NodeAllocatableResource>;
}

/** What a device takes from a counter set. */
export interface DeviceCounterConsumption {
  /** The set's name. */
  counterSet: string;
  /** The amounts, by name. */
  counters?: Record<string, Counter>;
  /** Devices that use one counter set can only be allocated together if they have a group in common. Needs the feature gate DRADeviceCompatibilityGroups (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  compatibilityGroups?: string[];
}

/** An amount that a device has. */
export interface DeviceCapacity {
  /** The total. */
  value: string;
  /** Which parts requests may take of a shared device. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  requestPolicy?: CapacityRequestPolicy;
}

/** An amount in a counter set. */
export interface Counter {
  /** The amount. */
  value: string;
  /** The amounts in which the counter can be consumed. Needs the feature gate DRASharedConsumableCapacity (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  consumptionPolicy?: CapacityRequestPolicy;
}

/** Which amounts of a capacity can be allocated. Requests are rounded up to a valid one. */
export interface CapacityRequestPolicy {
  /** The amount for a request that names none. */
  default?: string;
  /** The valid amounts in ascending order. Not together with validRange. */
  validValues?: string[];
  /** The valid amounts as a range. */
  validRange?: CapacityRequestPolicyRange;
}

/** A range of valid amounts. */
export interface CapacityRequestPolicyRange {
  /** The smallest amount. */
  min?: string;
  /** The largest amount. */
  max?: string;
  /** Valid amounts are min plus a multiple of this. */
  step?: string;
}

/** The value of an attribute. Set exactly one of the fields. */
export interface DeviceAttribute {
  /** An integer. */
  int?: number;
  /** A boolean. */
  bool?: boolean;
  /** A string of at most 64 characters. */
  string?: string;
  /** A semantic version, such as 1.2.3. */
  version?: string;
  /** A list of numbers. Needs the feature gate DRAListTypeAttributes (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  ints?: number[];
  /** A list of booleans. Needs the feature gate DRAListTypeAttributes (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  bools?: boolean[];
  /** A list of strings of up to 64 characters. Needs the feature gate DRAListTypeAttributes (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  strings?: string[];
  /** A list of semantic versions. Needs the feature gate DRAListTypeAttributes (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  versions?: string[];
}

/** Marks a device so that only requests that tolerate it get the device. */
export interface DeviceTaint {
  /** The taint's name, in the form of a label key. */
  key: string;
  /** An optional value. */
  value?: string;
  /** NoSchedule prevents new allocations, NoExecute also evicts the pods that use the device, and None only informs. Allowed values: NoExecute, NoSchedule, None (since 1.35). */
  effect: DeviceTaintEffect;
  /** When the taint was added. Defaults to the time of the write. */
  timeAdded?: string;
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
  /** The devices that are requested. Immutable. */
  spec: ResourceClaimSpec;
  /** The allocation and who uses it. */
  status?: ResourceClaimStatus;
}

/** What a claim asks for. */
export interface ResourceClaimSpec {
  /** The requested devices. */
  devices?: DeviceClaim;
}

/** Requests for devices. */
export interface DeviceClaim {
  /** All of these must be satisfied. */
  requests?: DeviceRequest[];
  /** Conditions on the combination of devices. */
  constraints?: DeviceConstraint[];
  /** Settings for drivers. They do not affect allocation. */
  config?: DeviceClaimConfiguration[];
}

/** A request for devices. Set either exactly or firstAvailable. */
export interface DeviceRequest {
  /** Unique in the claim. Containers and constraints refer to it. */
  name: string;
  /** One kind of device. */
  exactly?: ExactDeviceRequest;
  /** Alternatives, of which the first that can be satisfied is used. Needs the feature gate DRAPrioritizedList (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  firstAvailable?: DeviceSubRequest[];
}

/** A request for devices of one class. */
export interface ExactDeviceRequest {
  /** The DeviceClass, whose selectors and configuration apply too. */
  deviceClassName: string;
  /** A device must match all of these. */
  selectors?: DeviceSelector[];
  /** ExactCount allocates count devices, and All every device that matches. Allowed values: All, ExactCount. Defaults to "ExactCount". */
  allocationMode?: string;
  /** The number of devices for ExactCount; 1 by default. */
  count?: number;
  /** Gives access for monitoring, even to devices that are in use. The namespace needs the label resource.kubernetes.io/admin-access: "true". Needs the feature gate DRAAdminAccess (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  adminAccess?: boolean;
  /** Device taints that the request accepts. Needs the feature gate DRADeviceTaints (off by default before 1.36). */
  tolerations?: DeviceToleration[];
  /** How much is needed of each device's capacity. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  capacity?: CapacityRequirements;
  /** Attributes that are computed for each device, for use in constraints. Needs the feature gate DRADerivedAttributes (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  derivedAttributes?: DeviceDerivedAttribute[];
}

/** One alternative of a request. */
export interface DeviceSubRequest {
  /** Unique in the request; referred to as REQUEST/SUBREQUEST. */
  name: string;
  /** The DeviceClass, whose selectors and configuration apply too. */
  deviceClassName: string;
  /** A device must match all of these. */
  selectors?: DeviceSelector[];
  /** ExactCount allocates count devices, and All every device that matches. Allowed values: All, ExactCount. Defaults to "ExactCount". */
  allocationMode?: string;
  /** The number of devices for ExactCount; 1 by default. */
  count?: number;
  /** Device taints that the request accepts. Needs the feature gate DRADeviceTaints (off by default before 1.36). */
  tolerations?: DeviceToleration[];
  /** How much is needed of each device's capacity. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  capacity?: CapacityRequirements;
  /** Attributes that are computed for each device, for use in constraints. Needs the feature gate DRADerivedAttributes (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  derivedAttributes?: DeviceDerivedAttribute[];
}

/** The capacity that a request needs. */
export interface CapacityRequirements {
  /** Amounts by name. A device must have at least these, and a shared device reserves them. */
  requests?: Record<string, string>;
}

/** A filter for devices. */
export interface DeviceSelector {
  /** A CEL filter. */
  cel?: CELDeviceSelector;
}

/** Selects devices with CEL. */
export interface CELDeviceSelector {
  /** CEL that gives a boolean. It can use device.driver, device.attributes["DOMAIN"].NAME and device.capacity["DOMAIN"].NAME. */
  expression: string;
}

/** A condition on the devices of several requests. Set either matchAttribute or distinctAttribute. */
export interface DeviceConstraint {
  /** The requests that it applies to; empty is all. */
  requests?: string[];
  /** An attribute, as DOMAIN/NAME, in which all devices must be equal. */
  matchAttribute?: string;
  /** An attribute, as DOMAIN/NAME, in which all devices must differ. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). */
  distinctAttribute?: string;
}

/** Driver settings in a claim. */
export interface DeviceClaimConfiguration extends DeviceConfiguration {
  /** The requests that they apply to; empty is all. */
  requests?: string[];
}

/** Settings for a driver. */
export interface DeviceConfiguration {
  /** Settings in the driver's own format. */
  opaque?: OpaqueDeviceConfiguration;
}

/** Settings that only their driver interprets. */
export interface OpaqueDeviceConfiguration {
  /** The driver's name. */
  driver: string;
  /** Any JSON object of at most 10 KiB. */
  parameters: unknown;
}

/** Accepts matching device taints. */
export interface DeviceToleration {
  /** The taint's key. Empty, with Exists, matches all. */
  key?: string;
  /** Equal (the default) compares the value; Exists matches any. Allowed values: Equal, Exists. */
  operator?: DeviceTolerationOperator;
  /** The taint's value, with Equal. */
  value?: string;
  /** The taint's effect; empty matches all. Allowed values: NoExecute, NoSchedule, None (since 1.35). */
  effect?: DeviceTaintEffect;
  /** How long pods may keep a device after it got a NoExecute taint. No limit by default. */
  tolerationSeconds?: number;
}

/** What a claim got, and who uses it. */
export interface ResourceClaimStatus {
  /** Set once devices are allocated. */
  allocation?: AllocationResult;
  /** The pods that may use the claim, up to 256. It stays allocated while there are any. */
  reservedFor?: ResourceClaimConsumerReference[];
  /** What drivers report about the allocated devices. Needs the feature gate DRAResourceClaimDeviceStatus (on by default). Otherwise, the API server silently drops the field when it is first set. */
  devices?: AllocatedDeviceStatus[];
}

/** A user of a claim, in the same namespace. */
export interface ResourceClaimConsumerReference {
  /** Its API group; empty for the core group. */
  apiGroup?: string;
  /** Its resource, such as pods. */
  resource: string;
  /** Its name. */
  name: string;
  /** Its UID. */
  uid: string;
}

/** The allocation of a claim. */
export interface AllocationResult {
  /** The devices and their settings. */
  devices?: DeviceAllocationResult;
  /** The nodes that can use them; unset is all. */
  nodeSelector?: coreV1.NodeSelector;
  /** When they were allocated. Needs the feature gates DRADeviceBindingConditions (off by default before 1.36) and DRAResourceClaimDeviceStatus (on by default). */
  allocationTimestamp?: string;
}

/** Allocated devices and their settings. */
export interface DeviceAllocationResult {
  /** One entry for each device. */
  results?: DeviceRequestAllocationResult[];
  /** The settings of the classes and the claim, as they were at allocation. */
  config?: DeviceAllocationConfiguration[];
}

/** One allocated device. */
export interface DeviceRequestAllocationResult {
  /** The request that it satisfies, or REQUEST/SUBREQUEST. */
  request: string;
  /** The device's driver. */
  driver: string;
  /** The device's pool. */
  pool: string;
  /** The device's name. */
  device: string;
  /** Whether it was allocated for administrative access. Needs the feature gate DRAAdminAccess (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  adminAccess?: boolean;
  /** The request's tolerations at allocation. Needs the feature gate DRADeviceTaints (off by default before 1.36). */
  tolerations?: DeviceToleration[];
  /** The device's bindingConditions at allocation. Needs the feature gates DRADeviceBindingConditions (off by default before 1.36) and DRAResourceClaimDeviceStatus (on by default). Otherwise, the API server silently drops the field when it is first set. */
  bindingConditions?: string[];
  /** The device's bindingFailureConditions at allocation. Needs the feature gates DRADeviceBindingConditions (off by default before 1.36) and DRAResourceClaimDeviceStatus (on by default). Otherwise, the API server silently drops the field when it is first set. */
  bindingFailureConditions?: string[];
  /** Distinguishes the allocations of a shared device. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  shareID?: string;
  /** What this allocation takes of a shared device, after rounding. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  consumedCapacity?: Record<string, string>;
  /** The calls that the kubelet does not make to the driver for these devices. Allowed values: *, NodePrepareResources, NodeUnprepareResources. Needs the feature gate DRAOptionalNodeOperations (off by default before 1.38). Otherwise, the API server silently drops the field when it is first set. */
  skipNodeOperations?: SkipNodeOperation[];
  /** What this allocation takes from the pool's counter sets. Needs the feature gate DRASharedConsumableCapacity (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  consumedCounters?: CounterSetConsumption[];
}

/** Driver settings in an allocation. */
export interface DeviceAllocationConfiguration extends DeviceConfiguration {
  /** FromClass or FromClaim. Allowed values: FromClaim, FromClass. */
  source: AllocationConfigSource;
  /** The requests that they apply to; empty is all. */
  requests?: string[];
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

/** A category of devices that claims ask for by name. */
export interface DeviceClass {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: DeviceClassSpec;
}

/** Which devices belong to a class. Changes affect only later allocations. */
export interface DeviceClassSpec {
  /** A device must match all of these. */
  selectors?: DeviceSelector[];
  /** Driver settings for every device allocated through the class. */
  config?: DeviceClassConfiguration[];
  /** Lets containers ask for these devices in resources.limits under this name, such as example.com/gpu. Needs the feature gate DRAExtendedResource (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  extendedResourceName?: string;
  /** Added to the claims that the scheduler makes for the extended resource. Needs the feature gate DRAExtendedResourceCapacity (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  extendedResourceRequest?: ExtendedResourceRequest;
}

/** Driver settings in a class. */
export interface DeviceClassConfiguration extends DeviceConfiguration {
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

/** A template from which each pod that refers to it gets its own ResourceClaim. */
export interface ResourceClaimTemplate {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The claim to create. Immutable. */
  spec: ResourceClaimTemplateSpec;
}

/** The claim that is created for each pod. */
export interface ResourceClaimTemplateSpec {
  /** Labels and annotations for each claim. */
  metadata?: metaV1.ObjectMeta;
  /** The spec of each claim. */
  spec: ResourceClaimSpec;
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

/** What a driver reports about an allocated device. */
export interface AllocatedDeviceStatus {
  /** The device's driver. */
  driver: string;
  /** The device's pool. */
  pool: string;
  /** The device's name. */
  device: string;
  /** Distinguishes the allocations of a shared device. Needs the feature gate DRAConsumableCapacity (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  shareID?: string;
  /** Up to 8 conditions; Ready is true once the device is configured. */
  conditions?: metaV1.Condition[];
  /** Any JSON object of at most 10 KiB. */
  data?: unknown;
  /** For network devices. */
  networkData?: NetworkDeviceData;
}

/** The network interface of a device. */
export interface NetworkDeviceData {
  /** Its name in the pod. */
  interfaceName?: string;
  /** Its addresses with their prefix length, such as 192.0.2.5/24. */
  ips?: string[];
  /** Its MAC address. */
  hardwareAddress?: string;
}

/** How much of a node resource a device stands for. */
export interface NodeAllocatableResourceMapping {
  /** The device capacity whose consumed amount counts. Without it, devices are counted. */
  capacityKey?: string;
  /** The amount of the resource for each unit that is counted. */
  allocationMultiplier?: string;
}

/** How a device relates to a node resource. */
export interface NodeAllocatableResource {
  /** Set if the device stands for the resource. */
  mapping?: NodeAllocatableMapping;
  /** The resources that are needed to use the device. */
  overhead?: NodeAllocatableOverhead;
}

/** How much of a node resource a device stands for. */
export interface NodeAllocatableMapping {
  /** The device capacity whose consumed amount counts. Without it, devices are counted. */
  capacityKey?: string;
  /** The amount of the resource for each unit of consumed capacity. */
  capacityMultiplier?: string;
  /** The amount of the resource for each device. */
  deviceMultiplier?: string;
}

/** How much of a node resource is needed to use a device. */
export interface NodeAllocatableOverhead {
  /** The amount for each pod that uses the claim. */
  perPod?: string;
  /** The amount for each container that uses the claim. */
  perContainer?: string;
}

/** An attribute that is computed from a device. */
export interface DeviceDerivedAttribute {
  /** Its name with a domain. */
  name: string;
  /** CEL that computes the value. */
  expression: string;
}

/** What an allocation takes from one counter set. */
export interface CounterSetConsumption {
  /** The set's name in the pool. */
  counterSet: string;
  /** The amounts, by counter. */
  counters: Record<string, string>;
}

/** The parts of a device request that a class adds for its extended resource. */
export interface ExtendedResourceRequest {
  /** The capacity to request of each device. */
  capacity?: CapacityRequirements;
}

/** Adds a taint to devices, as if their driver had published it. */
export interface DeviceTaintRule {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: DeviceTaintRuleSpec;
  /** The observed state, written by the system. */
  status?: DeviceTaintRuleStatus;
}

/** A taint and the devices that get it. */
export interface DeviceTaintRuleSpec {
  /** The devices. An empty selector matches all, and an absent one none. */
  deviceSelector?: DeviceTaintSelector;
  /** The taint. */
  taint: DeviceTaint;
}

/** Selects devices. All fields that are set must match. */
export interface DeviceTaintSelector {
  /** The driver's name. */
  driver?: string;
  /** The pool's name. */
  pool?: string;
  /** The device's name. */
  device?: string;
  /** True selects every device, and excludes the other fields. */
  all?: boolean;
}

/** The effect of a DeviceTaintRule. */
export interface DeviceTaintRuleStatus {
  /** EvictionInProgress shows whether pods remain to be evicted. */
  conditions?: metaV1.Condition[];
}

/** A list of DeviceTaintRule objects. */
export interface DeviceTaintRuleList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: DeviceTaintRule[];
}
