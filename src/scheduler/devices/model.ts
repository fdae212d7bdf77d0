// What the parts of the allocator share.
import type * as resource from "../../api/gen/resource/v1.ts";

/** "driver/pool/device": a driver's and a device's name have no slash. */
export type DeviceId = string;

export const deviceId = ({ driver, pool, device }: { driver: string; pool: string; device: string }): DeviceId =>
  `${driver}/${pool}/${device}`;

/** News of devices, or of who has them. */
export type DeviceEvent =
  /** `before`: as it was, if it is not new. */
  | { resource: "resourceclaim"; resourceClaim: resource.ResourceClaim; before: resource.ResourceClaim | undefined }
  | { resource: "deviceclass" | "resourceslice" };

/** What feature gates let the allocator look at. */
export interface Features {
  /** DRAPartitionableDevices: devices that share counters, and devices with a node each. */
  partitionable: boolean;
  /** DRADeviceTaints */
  taints: boolean;
  /** DRAConsumableCapacity: devices for several claims. */
  shared: boolean;
  /** DRADeviceBindingConditions: devices that must become ready first. */
  bindingConditions?: boolean;
  /** DRAFractionalCapacityRange: capacities in steps of thousandths. */
  fractional?: boolean;
  /** DRAOptionalNodeOperations: devices that need no driver on the node. */
  optionalNodeOperations?: boolean;
  /** DRAExtendedResource */
  extendedResources?: boolean;
  /** Since 1.37, a result has each configuration once, and names no requests where it applies to all. */
  compactConfig?: boolean;
}

/** A device that a driver offers. */
export interface Candidate {
  readonly id: DeviceId;
  readonly driver: string;
  readonly pool: Pool;
  readonly device: resource.Device;
  readonly slice: resource.ResourceSlice;
}

/** The devices of a pool that a node reaches. */
export interface Pool {
  /** "driver/pool" */
  readonly id: string;
  readonly driver: string;
  readonly name: string;
  /** Why nothing can be taken from it now. */
  readonly unfit: "incomplete" | "invalid" | undefined;
  readonly candidates: readonly Candidate[];
  /** All slices of its generation, for what their devices share. */
  readonly slices: readonly resource.ResourceSlice[];
}

/** One way to fulfil a request. */
export interface Wanted {
  /** "gpu", or "gpu/large" for one of several choices. */
  readonly name: string;
  readonly request: resource.ExactDeviceRequest | resource.DeviceSubRequest;
  readonly class: resource.DeviceClass;
  readonly admin: boolean;
  readonly count: number;
  /** For a request of all devices: these. */
  readonly all: readonly Candidate[] | undefined;
  /** What the selectors said of a device. */
  readonly selected: Map<DeviceId, boolean>;
}

/** What claims have of the devices. */
export interface InUse {
  /** Nobody else may have it. */
  has(id: DeviceId): boolean;
  /** What several claims have of a device together, by capacity, in billionths. */
  shared(id: DeviceId): ReadonlyMap<string, bigint> | undefined;
  /** Grows whenever a device of the pool is given or given back. */
  version(pool: string): number;
}

/** The claim, its class or a selector is wrong, so that no node will do. */
export class AllocationError extends Error {
  override name = "AllocationError";
}
