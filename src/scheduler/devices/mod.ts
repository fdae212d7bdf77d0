// Devices for pods with ResourceClaims, as the scheduler's other parts see them.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import type { Informer } from "../../client/informer.ts";
import type { Profile } from "../framework/profile.ts";
import { type DeviceListers, Inventory } from "./inventory.ts";
import type { DeviceEvent } from "./model.ts";
import { DynamicResources, type DynamicResourcesOptions } from "./plugin.ts";
import { NAME, withDevices } from "./profile.ts";

/** Where news of devices and claims comes from. */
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
      shared: gates.enabled("DRAConsumableCapacity"),
      bindingConditions: gates.enabled("DRADeviceBindingConditions"),
      fractional: gates.enabled("DRAFractionalCapacityRange"),
      optionalNodeOperations: gates.enabled("DRAOptionalNodeOperations"),
      extendedResources: gates.enabled("DRAExtendedResource"),
      compactConfig: gates.atLeast("1.37"),
    });
  }

  /** How a pod of this profile gets its node. */
  profileFor(pod: core.Pod, profile: Profile): Profile {
    const provided = this.#inventory.providedTo(pod);
    if (!pod.spec.resourceClaims?.length && provided.size === 0) return profile;
    let own = this.#profiles.get(profile);
    if (!own) {
      const { filterTimeout, bindingTimeout } = profile;
      own = withDevices(profile, new DynamicResources(this.#inventory, { ...this.#options, filterTimeout, bindingTimeout }));
      this.#profiles.set(profile, own);
    }
    if (provided.size === 0 || !profile.on.filter.has(NAME)) return own;
    // The plugin checks these resources in the place of NodeResourcesFit.
    return { ...own, ignores: (name) => provided.has(name) || profile.ignores(name) };
  }

  /** Keeps up with the cluster, and passes on what may help pods that wait. Returns what ends it. */
  follow(
    { resourceClaims, deviceClasses, resourceSlices, taintRules }: DeviceInformers,
    tell: (event: DeviceEvent) => void,
  ): (() => void)[] {
    const { claims } = this.#inventory;
    const claimSeen = (before: resource.ResourceClaim | undefined, claim: resource.ResourceClaim) => {
      if (before && before.metadata.uid !== claim.metadata.uid) claims.gone(before);
      claims.seen(claim);
      tell({ resource: "resourceclaim", resourceClaim: claim, before });
    };
    const claimGone = (claim: resource.ResourceClaim) => {
      claims.gone(claim);
      if (claim.status?.allocation) tell({ resource: "resourceclaim", resourceClaim: { ...claim, status: {} }, before: claim });
    };
    const classSeen = () => {
      this.#inventory.classesChanged();
      tell({ resource: "deviceclass" });
    };
    const sliceSeen = () => {
      this.#inventory.slicesChanged();
      tell({ resource: "resourceslice" });
    };
    return [
      resourceClaims.on({ add: (claim) => claimSeen(undefined, claim), update: claimSeen, delete: claimGone }),
      deviceClasses.on({ add: classSeen, update: classSeen, delete: () => this.#inventory.classesChanged() }),
      resourceSlices.on({ add: sliceSeen, update: sliceSeen, delete: () => this.#inventory.slicesChanged() }),
      ...(taintRules ? [taintRules.on({ add: sliceSeen, update: sliceSeen, delete: sliceSeen })] : []),
    ];
  }
}
