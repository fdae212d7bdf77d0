// Chooses devices for the claims of a pod on one node: every choice is tried, with
// every device that fits, until all requests have theirs
// (k8s.io/dynamic-resource-allocation/structured).

import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import type { Quantity } from "../../api/quantity.ts";
import { skipsNodeOperations } from "../../api/rules/declared-features.ts";
import { untoleratedTaints } from "../../api/rules/device-taints.ts";
import { consumedBy, written } from "./capacity.ts";
import { type Constraint, constraintOf } from "./constraints.ts";
import { Counters } from "./counters.ts";
import { AllocationError, type Candidate, type DeviceId, type Features, type InUse, type Pool, type Wanted } from "./model.ts";
import type { Pools } from "./pools.ts";
import { type Chosen, resultOf } from "./result.ts";
import type { Selectors } from "./selectors.ts";

/** Devices that one claim can have. */
const MOST_DEVICES = 32;
/** How many steps a search takes before others may have their turn. */
const STEPS = 64;

export interface Around {
  readonly features: Features;
  readonly pools: Pools;
  readonly selectors: Selectors;
  readonly inUse: InUse;
  classOf(name: string): resource.DeviceClass | undefined;
  /** A new identity, for a part of a device. */
  newId(): string;
}

interface Open {
  readonly claim: resource.ResourceClaim;
  /** Who is to blame for an error. */
  readonly name: string;
  /** By request: its choices, in their order. */
  readonly requests: readonly (readonly Wanted[])[];
  readonly constraints: readonly Constraint[];
  readonly chosen: Chosen[];
  readonly picked: Wanted[];
}

/** "too many": a claim would have more devices than it can. */
type Outcome = "done" | "none" | "too many";

/** Runs until it has the results, one for each claim, or undefined when there is no way; yields now and then. */
export type Search = Generator<void, resource.AllocationResult[] | undefined>;

export function* allocate(node: core.Node, claims: readonly resource.ResourceClaim[], around: Around): Search {
  const pools = around.pools.for(node);
  const attempt = new Attempt(pools, around, around.features.optionalNodeOperations === true && skipsNodeOperations(node));
  const open: Open[] = [];
  for (const claim of claims) {
    open.push(attempt.open(claim));
    yield;
  }
  if ((yield* attempt.fulfil(open, 0, 0)) !== "done") {
    if (pools.some((p) => p.unfit === "invalid")) throw new InvalidPools();
    return undefined;
  }
  return open.map(({ claim, chosen, picked }) => resultOf(claim, chosen, picked, node, around.features));
}

/** Other nodes may do. */
export class InvalidPools extends Error {
  override name = "InvalidPools";
  constructor() {
    super("invalid resource pools were encountered");
  }
}

class Attempt {
  readonly #pools: readonly Pool[];
  readonly #around: Around;
  readonly #counters: Counters;
  readonly #skipsNodeOperations: boolean;
  /** What this attempt has given out for one claim alone: to which of them. */
  readonly #taken = new Map<DeviceId, Set<Open>>();
  /** Parts of devices that this attempt has given out, by capacity. */
  readonly #parts = new Map<DeviceId, Map<string, bigint>>();
  #steps = 0;

  constructor(pools: readonly Pool[], around: Around, skipsNodeOperations: boolean) {
    this.#skipsNodeOperations = skipsNodeOperations;
    this.#pools = pools;
    this.#around = around;
    this.#counters = new Counters(around.inUse);
  }

  /** Throws an AllocationError for a claim that can't be fulfilled anywhere. */
  open(claim: resource.ResourceClaim): Open {
    const name = `claim ${claim.metadata.namespace}/${claim.metadata.name}`;
    const { requests = [], constraints = [] } = claim.spec.devices ?? {};
    const wanted = requests.map((r) =>
      r.exactly
        ? [this.#wanted(name, r.name, r.exactly, r.exactly.adminAccess ?? false)]
        : (r.firstAvailable ?? []).map((sub) => this.#wanted(name, `${r.name}/${sub.name}`, sub, false)),
    );
    const least = wanted.reduce((sum, choices) => sum + Math.min(...choices.map((w) => w.count)), 0);
    if (least > MOST_DEVICES)
      throw new AllocationError(`${name}: number of requested devices ${least} exceeds the claim limit of ${MOST_DEVICES}`);
    const made = constraints.map((constraint, i) => {
      const one = constraintOf(constraint);
      if (!one) throw new AllocationError(`${name}, constraint #${i}: empty constraint (unsupported constraint type?)`);
      return one;
    });
    return { claim, name, requests: wanted, constraints: made, chosen: [], picked: [] };
  }

  #wanted(claim: string, name: string, request: Wanted["request"], admin: boolean): Wanted {
    const blame = `${claim}, request ${name.split("/").at(-1)}`;
    const { deviceClassName, allocationMode, count = 1 } = request;
    const found = this.#around.classOf(deviceClassName);
    if (!found)
      throw new AllocationError(
        `${blame}: could not retrieve device class ${deviceClassName}: deviceclass.resource.k8s.io ${JSON.stringify(deviceClassName)} not found`,
      );
    const wanted: Wanted = { name, request, class: found, admin, count, all: undefined, selected: new Map() };
    if (allocationMode !== "All") return wanted;
    const all: Candidate[] = [];
    for (const pool of this.#pools) {
      if (pool.unfit) {
        const state = pool.unfit === "incomplete" ? "being updated" : "invalid";
        throw new AllocationError(`${blame}: asks for all devices, but resource pool ${pool.id} is currently ${state}`);
      }
      for (const at of pool.candidates) if (this.#selects(claim, wanted, at) && this.#part(wanted, at)) all.push(at);
    }
    return { ...wanted, count: all.length, all };
  }

  #selects(claim: string, { class: of, request, selected }: Wanted, at: Candidate): boolean {
    const known = selected.get(at.id);
    if (known !== undefined) return known;
    const { selectors, features } = this.#around;
    const found =
      (features.bindingConditions || !at.device.bindingConditions?.length) &&
      selectors.match(of.spec.selectors, at, `class ${of.metadata.name}`) &&
      selectors.match(request.selectors, at, claim);
    selected.set(at.id, found);
    return found;
  }

  /** What the request takes of the device's capacities; undefined when there is not enough left. */
  #part({ request }: Wanted, at: Candidate): Record<string, Quantity> | undefined {
    if (!this.#around.features.shared) return {};
    const used = new Map(this.#around.inUse.shared(at.id));
    for (const [name, amount] of this.#parts.get(at.id) ?? []) used.set(name, (used.get(name) ?? 0n) + amount);
    return consumedBy(request.capacity, at.device, used, this.#around.features.fractional);
  }

  *fulfil(open: readonly Open[], claimAt: number, requestAt: number): Generator<void, Outcome> {
    const now = open[claimAt];
    if (!now) return "done";
    const choices = now.requests[requestAt];
    if (!choices) {
      const outcome = yield* this.fulfil(open, claimAt + 1, 0);
      // Fewer devices for this claim don't help the next one.
      return outcome === "too many" ? "none" : outcome;
    }
    let tooMany = true;
    for (const wanted of choices) {
      now.picked[requestAt] = wanted;
      const outcome = yield* this.#take(open, claimAt, requestAt, 0, 0);
      if (outcome === "done") return outcome;
      if (outcome === "none") tooMany = false;
    }
    return tooMany ? "too many" : "none";
  }

  /** `taken`: how many devices the request has. `from`: the others come after this place among all, as their order means nothing. */
  *#take(open: readonly Open[], claimAt: number, requestAt: number, taken: number, from: number): Generator<void, Outcome> {
    if (++this.#steps % STEPS === 0) yield;
    const now = open[claimAt]!;
    const wanted = now.picked[requestAt]!;
    if (wanted.all?.length === 0) return "none";
    if (taken >= wanted.count) return yield* this.fulfil(open, claimAt, requestAt + 1);
    if (now.chosen.length + wanted.count - taken > MOST_DEVICES) return "too many";
    if (wanted.all) {
      const at = wanted.all[taken]!;
      const undo = this.#give(now, wanted, at);
      if (undo === "refused")
        throw new AllocationError(
          `${now.name}, request ${wanted.name.split("/").at(-1)}: cannot add device ${at.id} because a claim constraint would not be satisfied`,
        );
      if (!undo) return "none";
      const outcome = yield* this.#take(open, claimAt, requestAt, taken + 1, 0);
      if (outcome !== "done") undo();
      return outcome;
    }
    let place = 0;
    for (const pool of this.#pools)
      for (const at of pool.candidates) {
        if (place++ < from) continue;
        if (this.#isTaken(now, wanted, at) || !this.#selects(now.name, wanted, at)) continue;
        const undo = this.#give(now, wanted, at);
        if (typeof undo !== "function") continue;
        const outcome = yield* this.#take(open, claimAt, requestAt, taken + 1, place);
        if (outcome === "done") return outcome;
        undo();
        if (outcome === "too many") return outcome;
      }
    return "none";
  }

  #isTaken(now: Open, { admin }: Wanted, { id }: Candidate): boolean {
    const by = this.#taken.get(id);
    return admin ? !!by?.has(now) : this.#around.inUse.has(id) || !!by?.size;
  }

  /** Gives the device to the claim, and returns how to undo that; "refused" by a constraint, undefined when it is not to be had. */
  #give(now: Open, wanted: Wanted, at: Candidate): (() => void) | "refused" | undefined {
    if (at.slice.spec.skipNodeOperations?.length && !this.#skipsNodeOperations) return undefined;
    const { features, newId } = this.#around;
    const { device } = at;
    if (this.#isTaken(now, wanted, at)) return undefined;
    const part = this.#part(wanted, at);
    if (!part) return undefined;
    const isShared = features.shared && device.allowMultipleAllocations === true;
    // Whoever has a part of it has paid for all.
    const counts = !!device.consumesCounters?.length && !(isShared && (this.#parts.has(at.id) || this.#around.inUse.shared(at.id)));
    if (features.taints && untoleratedTaints(wanted.request.tolerations, device.taints).length > 0) return undefined;
    if (counts && !(features.partitionable && this.#counters.take(at))) return undefined;
    const refusing = now.constraints.findIndex((c) => !c.add(wanted.name, at));
    if (refusing >= 0) {
      for (const c of now.constraints.slice(0, refusing)) c.remove(wanted.name);
      if (counts) this.#counters.giveBack(at);
      return "refused";
    }
    const before = this.#parts.get(at.id);
    const takers = this.#taken.get(at.id) ?? new Set();
    if (isShared) this.#parts.set(at.id, sum(before, part));
    else this.#taken.set(at.id, takers.add(now));
    now.chosen.push({ wanted, at, ...(isShared ? { shareID: newId(), consumedCapacity: written(part) } : {}) });
    return () => {
      now.chosen.pop();
      if (!isShared) takers.delete(now);
      else if (before) this.#parts.set(at.id, before);
      else this.#parts.delete(at.id);
      for (const c of now.constraints) c.remove(wanted.name);
      if (counts) this.#counters.giveBack(at);
    };
  }
}

function sum(before: ReadonlyMap<string, bigint> | undefined, part: Readonly<Record<string, Quantity>>): Map<string, bigint> {
  const all = new Map(before);
  for (const [name, { nano }] of Object.entries(part)) all.set(name, (all.get(name) ?? 0n) + nano);
  return all;
}
