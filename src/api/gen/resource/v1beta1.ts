// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";
import type * as resourceV1 from "../resource/v1.ts";

export interface ResourceSlice {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  spec: ResourceSliceSpec;
}

export interface ResourceSliceList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: ResourceSlice[];
}

export interface ResourceClaim {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  spec: ResourceClaimSpec;
  status?: resourceV1.ResourceClaimStatus;
}

export interface ResourceClaimList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: ResourceClaim[];
}

export interface ResourceClaimTemplate {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  spec: ResourceClaimTemplateSpec;
}

export interface ResourceClaimTemplateList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: ResourceClaimTemplate[];
}

export interface DeviceClass {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  spec: resourceV1.DeviceClassSpec;
}

export interface DeviceClassList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: DeviceClass[];
}

export interface ResourceSliceSpec {
  driver: string;
  pool: resourceV1.ResourcePool;
  nodeName?: string;
  nodeSelector?: coreV1.NodeSelector;
  allNodes?: boolean;
  devices?: Device[];
  perDeviceNodeSelection?: boolean;
  sharedCounters?: resourceV1.CounterSet[];
  partitionTypeAttribute?: string;
  skipNodeOperations?: resourceV1.SkipNodeOperation[];
}

export interface ResourceClaimSpec {
  devices?: DeviceClaim;
}

export interface ResourceClaimTemplateSpec {
  metadata?: metaV1.ObjectMeta;
  spec: ResourceClaimSpec;
}

export interface DeviceClaim {
  requests?: DeviceRequest[];
  constraints?: resourceV1.DeviceConstraint[];
  config?: resourceV1.DeviceClaimConfiguration[];
}

export interface Device {
  name: string;
  basic?: BasicDevice;
}

export interface BasicDevice {
  attributes?: Record<string, resourceV1.DeviceAttribute>;
  capacity?: Record<string, resourceV1.DeviceCapacity>;
  consumesCounters?: resourceV1.DeviceCounterConsumption[];
  nodeName?: string;
  nodeSelector?: coreV1.NodeSelector;
  allNodes?: boolean;
  taints?: resourceV1.DeviceTaint[];
  bindsToNode?: boolean;
  bindingConditions?: string[];
  bindingFailureConditions?: string[];
  allowMultipleAllocations?: boolean;
  nodeAllocatableResourceMappings?: Record<string, resourceV1.NodeAllocatableResourceMapping>;
  nodeAllocatableResources?: Record<string, resourceV1.NodeAllocatableResource>;
}

export interface DeviceRequest {
  name: string;
  deviceClassName?: string;
  selectors?: resourceV1.DeviceSelector[];
  allocationMode?: string;
  count?: number;
  adminAccess?: boolean;
  firstAvailable?: DeviceSubRequest[];
  tolerations?: resourceV1.DeviceToleration[];
  capacity?: resourceV1.CapacityRequirements;
  derivedAttributes?: resourceV1.DeviceDerivedAttribute[];
}

export interface DeviceSubRequest {
  name: string;
  deviceClassName: string;
  selectors?: resourceV1.DeviceSelector[];
  allocationMode?: string;
  count?: number;
  tolerations?: resourceV1.DeviceToleration[];
  capacity?: resourceV1.CapacityRequirements;
  derivedAttributes?: resourceV1.DeviceDerivedAttribute[];
}
