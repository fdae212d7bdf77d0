// Dynamic resource allocation (DRA) in the scheduler. Start with plugin.ts, the DynamicResources
// plugin, which calls allocator.ts for each node.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import type { Informer } from "../../client/informer.ts";
import type { Profile } from "../framework/profile.ts";
import { type DeviceListers, Inventory } from "./inventory.ts";
import type { DeviceEvent } from "./model.ts";
import { DynamicResources, type DynamicResourcesOptions } from "./plugin.ts";
import { DYNAMIC_RESOURCES_PLUGIN, withDynamicResources } from "./profile.ts";

export interface DeviceInformers {
  readonly resourceClaims: Informer<resource.ResourceClaim>;
  readonly deviceClasses: Informer<resource.DeviceClass>;
  readonly resourceSlices: Informer<resource.ResourceSlice>;
  readonly taintRules: Informer<resource.DeviceTaintRule> | undefined;
}

export type DevicesOptions = Omit<DynamicResourcesOptions, "filterTimeout" | "bindingTimeout">;

export class Devices {
  readonly #options: DevicesOptions;
  readonly #inventory: Inventory;
  readonly #profiles = new Map<Profile, Profile>();

  constructor(listers: DeviceListers, options: DevicesOptions) {
    this.#options = options;
    const { gates } = options;
    this.#inventory = new Inventory(listers, {
      partitionable: gates.enabled("DRAPartitionableDevices"),
      taints: gates.enabled("DRADeviceTaints"),
      consumableCapacity: gates.enabled("DRAConsumableCapacity"),
      bindingConditions: gates.enabled("DRADeviceBindingConditions"),
      fractionalCapacityRange: gates.enabled("DRAFractionalCapacityRange"),
      optionalNodeOperations: gates.enabled("DRAOptionalNodeOperations"),
      extendedResources: gates.enabled("DRAExtendedResource"),
      compactConfig: gates.has("CompactDeviceConfig"),
    });
  }

  /** Adds the DynamicResources plugin to the profile if the pod needs it. */
  profileFor(pod: core.Pod, profile: Profile): Profile {
    const extendedResources = this.#inventory.draExtendedResources(pod);
    if (!pod.spec.resourceClaims?.length && extendedResources.size === 0) return profile;
    let withPlugin = this.#profiles.get(profile);
    if (!withPlugin) {
      const { filterTimeout, bindingTimeout } = profile;
      withPlugin = withDynamicResources(
        profile,
        new DynamicResources(this.#inventory, { ...this.#options, filterTimeout, bindingTimeout }),
      );
      this.#profiles.set(profile, withPlugin);
    }
    if (
      extendedResources.size === 0 ||
      !profile.enabledPlugins.filter.has(DYNAMIC_RESOURCES_PLUGIN)
    )
      return withPlugin;
    // The plugin checks these resources in the place of NodeResourcesFit.
    return {
      ...withPlugin,
      ignoresResource: (name) => extendedResources.has(name) || profile.ignoresResource(name),
    };
  }

  /**
   * Tracks claims and devices, and emits the events that may help pending pods. Returns functions
   * that unsubscribe.
   */
  addEventHandlers(
    { resourceClaims, deviceClasses, resourceSlices, taintRules }: DeviceInformers,
    emit: (event: DeviceEvent) => void,
  ): (() => void)[] {
    const { claims } = this.#inventory;
    const onClaimUpdate = (
      before: resource.ResourceClaim | undefined,
      claim: resource.ResourceClaim,
    ) => {
      if (before && before.metadata.uid !== claim.metadata.uid) claims.onDelete(before);
      claims.onUpdate(claim);
      emit({ resource: "resourceclaim", resourceClaim: claim, before });
    };
    const onClaimDelete = (claim: resource.ResourceClaim) => {
      claims.onDelete(claim);
      if (claim.status?.allocation)
        emit({ resource: "resourceclaim", resourceClaim: { ...claim, status: {} }, before: claim });
    };
    const onClassUpdate = () => {
      this.#inventory.classesChanged();
      emit({ resource: "deviceclass" });
    };
    const onSliceUpdate = () => {
      this.#inventory.slicesChanged();
      emit({ resource: "resourceslice" });
    };
    return [
      resourceClaims.on({
        add: (claim) => onClaimUpdate(undefined, claim),
        update: onClaimUpdate,
        delete: onClaimDelete,
      }),
      deviceClasses.on({
        add: onClassUpdate,
        update: onClassUpdate,
        delete: onClassUpdate,
      }),
      resourceSlices.on({
        add: onSliceUpdate,
        update: onSliceUpdate,
        delete: onSliceUpdate,
      }),
      ...(taintRules
        ? [taintRules.on({ add: onSliceUpdate, update: onSliceUpdate, delete: onSliceUpdate })]
        : []),
    ];
  }
}
