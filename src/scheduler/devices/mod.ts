// Devices for pods with ResourceClaims, as the scheduler's other parts see them.
import type { Features } from "../../api/features/gates.ts";
import { gatesOf } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import type { Informer } from "../../client/informer.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Profile } from "../framework/profile.ts";
import { type DeviceListers, Inventory } from "./inventory.ts";
import type { DeviceEvent } from "./model.ts";
import { DynamicResources } from "./plugin.ts";
import { withDevices } from "./profile.ts";

/** Where news of devices and claims comes from. */
export interface DeviceInformers {
  readonly resourceClaims: Informer<resource.ResourceClaim>;
  readonly deviceClasses: Informer<resource.DeviceClass>;
  readonly resourceSlices: Informer<resource.ResourceSlice>;
}

export interface DevicesOptions extends Features {
  transport: ApiTransport;
  /** As for the plugin. */
  explains?: boolean;
  warn(message: string, error: unknown): void;
}

export class Devices {
  readonly #options: DevicesOptions;
  readonly #inventory: Inventory;
  readonly #profiles = new Map<Profile, Profile>();

  constructor(listers: DeviceListers, options: DevicesOptions) {
    this.#options = options;
    const gates = gatesOf(options);
    this.#inventory = new Inventory(listers, {
      partitionable: gates.enabled("DRAPartitionableDevices"),
      taints: gates.enabled("DRADeviceTaints"),
      shared: gates.enabled("DRAConsumableCapacity"),
    });
  }

  /** How a pod of this profile gets its node. */
  profileFor({ spec }: core.Pod, profile: Profile): Profile {
    if (!spec.resourceClaims?.length) return profile;
    let own = this.#profiles.get(profile);
    if (!own) {
      own = withDevices(profile, new DynamicResources(this.#inventory, { ...this.#options, filterTimeout: profile.filterTimeout }));
      this.#profiles.set(profile, own);
    }
    return own;
  }

  /** Keeps up with the cluster, and passes on what may help pods that wait. Returns what ends it. */
  follow({ resourceClaims, deviceClasses, resourceSlices }: DeviceInformers, tell: (event: DeviceEvent) => void): (() => void)[] {
    const { claims } = this.#inventory;
    const claimSeen = (before: resource.ResourceClaim | undefined, claim: resource.ResourceClaim) => {
      if (before && before.metadata.uid !== claim.metadata.uid) claims.gone(before);
      claims.seen(claim);
      tell({ resource: "resourceclaim", resourceClaim: claim, before });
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
      resourceClaims.on({ add: (claim) => claimSeen(undefined, claim), update: claimSeen, delete: (claim) => claims.gone(claim) }),
      deviceClasses.on({ add: classSeen, update: classSeen, delete: () => this.#inventory.classesChanged() }),
      resourceSlices.on({ add: sliceSeen, update: sliceSeen, delete: () => this.#inventory.slicesChanged() }),
    ];
  }
}
