// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";
import type * as resourceV1 from "../resource/v1.ts";

/** Devices that a driver offers for dynamic resource allocation, as part of a pool. */
export interface ResourceSlice {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** Written by the driver. */
  spec: resourceV1.ResourceSliceSpec;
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
  spec: resourceV1.ResourceClaimSpec;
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
  /** The claim to create. Immutable. */
  spec: resourceV1.ResourceClaimTemplateSpec;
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

/** Adds a taint to devices, as if their driver had published it. */
export interface DeviceTaintRule {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: resourceV1.DeviceTaintRuleSpec;
  /** The observed state, written by the system. */
  status?: resourceV1.DeviceTaintRuleStatus;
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
