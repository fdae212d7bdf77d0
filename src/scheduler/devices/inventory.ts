// All devices of the cluster, and who has them.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { withRuleTaints } from "../../api/rules/device-taints.ts";
import type { Lister } from "../../client/store.ts";
import type { Around } from "./allocator.ts";
import { Answers } from "./answers.ts";
import { Claims } from "./claims.ts";
import { type Provided, providedTo } from "./extended.ts";
import type { Features } from "./model.ts";
import { Pools } from "./pools.ts";
import type { Selectors } from "./selectors.ts";

export interface DeviceListers {
  readonly claims: Lister<resource.ResourceClaim>;
  readonly classes: Lister<resource.DeviceClass>;
  readonly slices: Lister<resource.ResourceSlice>;
  readonly taintRules?: Lister<resource.DeviceTaintRule> | undefined;
}

const none: Provided = new Map();

export class Inventory {
  readonly claims: Claims;
  readonly #listers: DeviceListers;
  readonly #features: Features;
  readonly #answers = new Answers();
  #pools: Pools | undefined;
  #selectors: Selectors | undefined;

  constructor(listers: DeviceListers, features: Features) {
    this.#listers = listers;
    this.#features = features;
    this.claims = new Claims(listers.claims);
  }

  hasClass(name: string): boolean {
    return this.#listers.classes.get(name) !== undefined;
  }

  /** The extended resources of a pod that DeviceClasses provide. */
  providedTo(pod: core.Pod): Provided {
    const { classes } = this.#listers;
    return this.#features.extendedResources && classes.size > 0 ? providedTo(pod, classes.list()) : none;
  }

  /** A driver has published other devices, or a DeviceTaintRule has changed. */
  slicesChanged(): void {
    this.#pools = undefined;
    this.#answers.forget();
  }

  classesChanged(): void {
    this.#answers.forget();
  }

  answersFor(claims: readonly resource.ResourceClaim[]): ReturnType<Answers["for"]> {
    return this.#answers.for(claims);
  }

  /** What an allocation needs to know. Reads first what selectors are compiled with, which most clusters never need. */
  async around(): Promise<Around> {
    const { Selectors } = await import("./selectors.ts");
    this.#selectors ??= new Selectors(this.#features.shared);
    const { slices, taintRules } = this.#listers;
    this.#pools ??= new Pools(
      slices.list().map((slice) => withRuleTaints(slice, taintRules?.list() ?? [])),
      this.#features,
    );
    return {
      features: this.#features,
      pools: this.#pools,
      selectors: this.#selectors,
      inUse: this.claims.inUse,
      classOf: (name) => this.#listers.classes.get(name),
      newId: () => crypto.randomUUID(),
    };
  }
}
