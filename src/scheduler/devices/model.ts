// Types that the allocator's modules share.
import type * as resource from "../../api/gen/resource/v1.ts";

/** "driver/pool/device". This is unambiguous, because only the pool name can contain a slash. */
export type DeviceId = string;

export const deviceId = ({
  driver,
  pool,
  device,
}: {
  driver: string;
  pool: string;
  device: string;
}): DeviceId => `${driver}/${pool}/${device}`;

/** A change of devices or allocations. */
export type DeviceEvent =
  /** `before` is undefined for a new claim. */
  | {
      resource: "resourceclaim";
      resourceClaim: resource.ResourceClaim;
      before: resource.ResourceClaim | undefined;
    }
  | { resource: "deviceclass" | "resourceslice" };

/** The feature gates that affect the allocator. */
export interface Features {
  /** DRAPartitionableDevices: shared counters and per-device node selection. */
  partitionable: boolean;
  /** DRADeviceTaints */
  taints: boolean;
  /** DRAConsumableCapacity: devices for several claims. */
  consumableCapacity: boolean;
  /** DRADeviceBindingConditions: devices that must become ready first. */
  bindingConditions?: boolean;
  /** DRAFractionalCapacityRange: capacities in steps of thousandths. */
  fractionalCapacityRange?: boolean;
  /** DRAOptionalNodeOperations: devices that need no driver on the node. */
  optionalNodeOperations?: boolean;
  /** DRAExtendedResource */
  extendedResources?: boolean;
  /**
   * Since 1.37, a result lists each configuration once, and omits `requests` if the configuration
   * applies to all of them.
   */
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

/** A pool's devices that are available on one node. */
export interface Pool {
  /** "driver/pool" */
  readonly id: string;
  readonly driver: string;
  readonly name: string;
  /** Why no device can be allocated from the pool. */
  readonly unusableReason: "incomplete" | "invalid" | undefined;
  readonly candidates: readonly Candidate[];
  /** All slices of the pool's generation, which hold its shared counters. */
  readonly slices: readonly resource.ResourceSlice[];
}

/** A request, or one of its subrequests. */
export interface RequestData {
  /** "gpu", or "gpu/large" for a subrequest. */
  readonly name: string;
  readonly request: resource.ExactDeviceRequest | resource.DeviceSubRequest;
  readonly class: resource.DeviceClass;
  readonly adminAccess: boolean;
  readonly count: number;
  /** The matching devices, if allocationMode is All. */
  readonly allDevices: readonly Candidate[] | undefined;
  /** Caches whether the selectors match each device. */
  readonly selectorMatches: Map<DeviceId, boolean>;
}

export interface AllocatedState {
  /** Whether the device is allocated exclusively. */
  isExclusivelyAllocated(id: DeviceId): boolean;
  /** The consumed capacities of a shared device, in nano-units. */
  consumedCapacity(id: DeviceId): ReadonlyMap<string, bigint> | undefined;
  /** Increases whenever one of the pool's devices is allocated or released. */
  poolVersion(pool: string): number;
}

/** The claim, its class or a selector is invalid, so the allocation fails on every node. */
export class AllocationError extends Error {
  override name = "AllocationError";
}
