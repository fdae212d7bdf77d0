// The cluster's devices and their allocations.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { withRuleTaints } from "../../api/rules/device-taints.ts";
import type { Lister } from "../../client/store.ts";
import { randomUUID } from "../../platform/uuid.ts";
import { AllocationCache } from "./allocation-cache.ts";
import type { AllocatorContext } from "./allocator.ts";
import { ClaimTracker } from "./claims.ts";
import { type DeviceClassByResource, draExtendedResources } from "./extended.ts";
import type { Features } from "./model.ts";
import { Pools } from "./pools.ts";
import type { Selectors } from "./selectors.ts";

export interface DeviceListers {
  readonly claims: Lister<resource.ResourceClaim>;
  readonly classes: Lister<resource.DeviceClass>;
  readonly slices: Lister<resource.ResourceSlice>;
  readonly taintRules?: Lister<resource.DeviceTaintRule> | undefined;
}

const none: DeviceClassByResource = new Map();

export class Inventory {
  readonly claims: ClaimTracker;
  readonly #listers: DeviceListers;
  readonly #features: Features;
  readonly #allocations = new AllocationCache();
  #pools: Pools | undefined;
  #selectors: Selectors | undefined;

  constructor(listers: DeviceListers, features: Features) {
    this.#listers = listers;
    this.#features = features;
    this.claims = new ClaimTracker(listers.claims);
  }

  hasClass(name: string): boolean {
    return this.#listers.classes.get(name) !== undefined;
  }

  /** The extended resources of a pod that DeviceClasses provide. */
  draExtendedResources(pod: core.Pod): DeviceClassByResource {
    const { classes } = this.#listers;
    return this.#features.extendedResources && classes.size > 0
      ? draExtendedResources(pod, classes.list())
      : none;
  }

  /** Call this when a ResourceSlice or a DeviceTaintRule changes. */
  slicesChanged(): void {
    this.#pools = undefined;
    this.#allocations.clear();
  }

  classesChanged(): void {
    this.#allocations.clear();
  }

  cachedAllocations(
    claims: readonly resource.ResourceClaim[],
  ): ReturnType<AllocationCache["resultsForClaims"]> {
    return this.#allocations.resultsForClaims(claims);
  }

  /** Loads CEL on first use, because most clusters never need it. */
  async allocatorContext(): Promise<AllocatorContext> {
    const { Selectors } = await import("./selectors.ts");
    this.#selectors ??= new Selectors(this.#features.consumableCapacity);
    const { slices, taintRules } = this.#listers;
    this.#pools ??= new Pools(
      slices.list().map((slice) => withRuleTaints(slice, taintRules?.list() ?? [])),
      this.#features,
    );
    return {
      features: this.#features,
      pools: this.#pools,
      selectors: this.#selectors,
      allocatedState: this.claims.allocatedState,
      getDeviceClass: (name) => this.#listers.classes.get(name),
      newShareId: () => randomUUID(),
    };
  }
}
