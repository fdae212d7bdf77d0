// Allocates devices for a pod's claims on one node, by a backtracking search over subrequests and
// devices (k8s.io/dynamic-resource-allocation/structured).

import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import type { Quantity } from "../../api/quantity.ts";
import { supportsOptionalNodeOperations } from "../../api/rules/declared-features.ts";
import { untoleratedTaints } from "../../api/rules/device-taints.ts";
import { capacityConsumedBy, formatCapacities } from "./capacity.ts";
import { type Constraint, constraintOf } from "./constraints.ts";
import { Counters } from "./counters.ts";
import {
  type AllocatedState,
  AllocationError,
  type Candidate,
  type DeviceId,
  type Features,
  type Pool,
  type RequestData,
} from "./model.ts";
import type { Pools } from "./pools.ts";
import { buildAllocationResult, type DeviceResult } from "./result.ts";
import type { Selectors } from "./selectors.ts";

const MAX_DEVICES_PER_CLAIM = 32;
const STEPS_PER_YIELD = 64;

export interface AllocatorContext {
  readonly features: Features;
  readonly pools: Pools;
  readonly selectors: Selectors;
  readonly allocatedState: AllocatedState;
  getDeviceClass(name: string): resource.DeviceClass | undefined;
  /** Generates a share ID. */
  newShareId(): string;
}

interface ClaimState {
  readonly claim: resource.ResourceClaim;
  /** Identifies the claim in error messages. */
  readonly name: string;
  /** Each request's alternatives, in order of preference. */
  readonly requests: readonly (readonly RequestData[])[];
  readonly constraints: readonly Constraint[];
  readonly deviceResults: DeviceResult[];
  readonly selectedRequests: RequestData[];
}

/**
 * "done": all devices were allocated. "none": no allocation exists. "too many": a claim would
 * exceed its device limit.
 */
type Outcome = "done" | "none" | "too many";

/**
 * Returns one result per claim, or undefined if no allocation exists. Yields regularly, so that the
 * caller can pause or abort.
 */
export type AllocationSearch = Generator<void, resource.AllocationResult[] | undefined>;

export function* allocate(
  node: core.Node,
  claims: readonly resource.ResourceClaim[],
  context: AllocatorContext,
): AllocationSearch {
  const pools = context.pools.forNode(node);
  const allocator = new Allocator(
    pools,
    context,
    context.features.optionalNodeOperations === true && supportsOptionalNodeOperations(node),
  );
  const states: ClaimState[] = [];
  for (const claim of claims) {
    states.push(allocator.prepareClaim(claim));
    yield;
  }
  if ((yield* allocator.allocateRequest(states, 0, 0)) !== "done") {
    if (pools.some((p) => p.unusableReason === "invalid"))
      throw new InvalidPools("invalid resource pools were encountered");
    return undefined;
  }
  return states.map(({ claim, deviceResults, selectedRequests }) =>
    buildAllocationResult(claim, deviceResults, selectedRequests, node, context.features),
  );
}

/**
 * Allocation failed on a node that has an invalid or incomplete pool. Unlike an AllocationError,
 * this rejects only that node.
 */
export class InvalidPools extends Error {
  override name = "InvalidPools";
}

class Allocator {
  readonly #pools: readonly Pool[];
  readonly #context: AllocatorContext;
  readonly #counters: Counters;
  readonly #skipsNodeOperations: boolean;
  /** The devices that this attempt has allocated exclusively, with their claims. */
  readonly #allocatingDevices = new Map<DeviceId, Set<ClaimState>>();
  /** The capacity of shared devices that this attempt has allocated. */
  readonly #allocatingCapacity = new Map<DeviceId, Map<string, bigint>>();
  #steps = 0;

  constructor(pools: readonly Pool[], context: AllocatorContext, skipsNodeOperations: boolean) {
    this.#skipsNodeOperations = skipsNodeOperations;
    this.#pools = pools;
    this.#context = context;
    this.#counters = new Counters(context.allocatedState);
  }

  /** Throws an AllocationError if the claim cannot be satisfied on any node. */
  prepareClaim(claim: resource.ResourceClaim): ClaimState {
    const name = `claim ${claim.metadata.namespace}/${claim.metadata.name}`;
    const { requests = [], constraints = [] } = claim.spec.devices ?? {};
    const alternatives = requests.map((r) =>
      r.exactly
        ? [this.#requestData(name, r.name, r.exactly, r.exactly.adminAccess ?? false)]
        : (r.firstAvailable ?? []).map((sub) =>
            this.#requestData(name, `${r.name}/${sub.name}`, sub, false),
          ),
    );
    const minDevices = alternatives.reduce(
      (sum, choices) => sum + Math.min(...choices.map((w) => w.count)),
      0,
    );
    if (minDevices > MAX_DEVICES_PER_CLAIM)
      throw new AllocationError(
        `${name}: number of requested devices ${minDevices} exceeds the claim limit of ${MAX_DEVICES_PER_CLAIM}`,
      );
    const parsed = constraints.map((constraint, i) => {
      const parsedConstraint = constraintOf(constraint);
      if (!parsedConstraint)
        throw new AllocationError(
          `${name}, constraint #${i}: empty constraint (unsupported constraint type?)`,
        );
      return parsedConstraint;
    });
    return {
      claim,
      name,
      requests: alternatives,
      constraints: parsed,
      deviceResults: [],
      selectedRequests: [],
    };
  }

  #requestData(
    claim: string,
    name: string,
    request: RequestData["request"],
    adminAccess: boolean,
  ): RequestData {
    const prefix = `${claim}, request ${name.split("/").at(-1)}`;
    const { deviceClassName, allocationMode, count = 1 } = request;
    const found = this.#context.getDeviceClass(deviceClassName);
    if (!found)
      throw new AllocationError(
        `${prefix}: could not retrieve device class ${deviceClassName}: deviceclass.resource.k8s.io ${JSON.stringify(deviceClassName)} not found`,
      );
    const requestData: RequestData = {
      name,
      request,
      class: found,
      adminAccess,
      count,
      allDevices: undefined,
      selectorMatches: new Map(),
    };
    if (allocationMode !== "All") return requestData;
    const allDevices: Candidate[] = [];
    for (const pool of this.#pools) {
      if (pool.unusableReason) {
        const state = pool.unusableReason === "incomplete" ? "being updated" : "invalid";
        throw new InvalidPools(
          `${prefix}: asks for all devices, but resource pool ${pool.id} is currently ${state}`,
        );
      }
      for (const candidate of pool.candidates)
        if (
          this.#isSelectable(claim, requestData, candidate) &&
          // A device that others have used up still belongs to "all".
          this.#consumedCapacity(requestData, candidate, new Map())
        )
          allDevices.push(candidate);
    }
    return { ...requestData, count: allDevices.length, allDevices };
  }

  #isSelectable(
    claim: string,
    { class: deviceClass, request, selectorMatches }: RequestData,
    candidate: Candidate,
  ): boolean {
    const known = selectorMatches.get(candidate.id);
    if (known !== undefined) return known;
    const { selectors, features } = this.#context;
    const found =
      (features.bindingConditions || !candidate.device.bindingConditions?.length) &&
      selectors.match(
        deviceClass.spec.selectors,
        candidate,
        `class ${deviceClass.metadata.name}`,
      ) &&
      selectors.match(request.selectors, candidate, claim);
    selectorMatches.set(candidate.id, found);
    return found;
  }

  /** The capacity that the request would consume, or undefined if too little is left. */
  #consumedCapacity(
    { request }: RequestData,
    candidate: Candidate,
    used?: ReadonlyMap<string, bigint>,
  ): Record<string, Quantity> | undefined {
    if (!this.#context.features.consumableCapacity) return {};
    return capacityConsumedBy(
      request.capacity,
      candidate.device,
      used ?? this.#usedCapacity(candidate),
      this.#context.features.fractionalCapacityRange,
    );
  }

  #usedCapacity({ id }: Candidate): Map<string, bigint> {
    const used = new Map(this.#context.allocatedState.consumedCapacity(id));
    for (const [name, amount] of this.#allocatingCapacity.get(id) ?? [])
      used.set(name, (used.get(name) ?? 0n) + amount);
    return used;
  }

  *allocateRequest(
    states: readonly ClaimState[],
    claimIndex: number,
    requestIndex: number,
  ): Generator<void, Outcome> {
    const current = states[claimIndex];
    if (!current) return "done";
    const choices = current.requests[requestIndex];
    if (!choices) {
      const outcome = yield* this.allocateRequest(states, claimIndex + 1, 0);
      // Allocating fewer devices for this claim would not help the next claim.
      return outcome === "too many" ? "none" : outcome;
    }
    let tooMany = true;
    for (const requestData of choices) {
      current.selectedRequests[requestIndex] = requestData;
      const outcome = yield* this.#allocateOne(states, claimIndex, requestIndex, 0, 0);
      if (outcome === "done") return outcome;
      if (outcome === "none") tooMany = false;
    }
    return tooMany ? "too many" : "none";
  }

  /**
   * `allocatedCount` is how many devices the request already has. Their order is irrelevant, so the
   * search resumes at index `from`.
   */
  *#allocateOne(
    states: readonly ClaimState[],
    claimIndex: number,
    requestIndex: number,
    allocatedCount: number,
    from: number,
  ): Generator<void, Outcome> {
    if (++this.#steps % STEPS_PER_YIELD === 0) yield;
    const current = states[claimIndex]!;
    const requestData = current.selectedRequests[requestIndex]!;
    if (requestData.allDevices?.length === 0) return "none";
    if (allocatedCount >= requestData.count)
      return yield* this.allocateRequest(states, claimIndex, requestIndex + 1);
    if (current.deviceResults.length + requestData.count - allocatedCount > MAX_DEVICES_PER_CLAIM)
      return "too many";
    if (requestData.allDevices) {
      const candidate = requestData.allDevices[allocatedCount]!;
      const undo = this.#allocateDevice(current, requestData, candidate);
      if (undo === "refused")
        throw new AllocationError(
          `${current.name}, request ${requestData.name.split("/").at(-1)}: cannot add device ${candidate.id} because a claim constraint would not be satisfied`,
        );
      if (!undo) return "none";
      const outcome = yield* this.#allocateOne(
        states,
        claimIndex,
        requestIndex,
        allocatedCount + 1,
        0,
      );
      if (outcome !== "done") undo();
      return outcome;
    }
    let index = 0;
    for (const pool of this.#pools)
      for (const candidate of pool.candidates) {
        if (index++ < from) continue;
        if (
          this.#deviceInUse(current, requestData, candidate) ||
          !this.#isSelectable(current.name, requestData, candidate)
        )
          continue;
        const undo = this.#allocateDevice(current, requestData, candidate);
        if (typeof undo !== "function") continue;
        const outcome = yield* this.#allocateOne(
          states,
          claimIndex,
          requestIndex,
          allocatedCount + 1,
          index,
        );
        if (outcome === "done") return outcome;
        undo();
        if (outcome === "too many") return outcome;
      }
    return "none";
  }

  #deviceInUse(current: ClaimState, { adminAccess }: RequestData, { id }: Candidate): boolean {
    const consumers = this.#allocatingDevices.get(id);
    return adminAccess
      ? !!consumers?.has(current)
      : this.#context.allocatedState.isExclusivelyAllocated(id) || !!consumers?.size;
  }

  /**
   * Returns a function that undoes the allocation, "refused" if it violates a constraint, or
   * undefined if the device is unavailable.
   */
  #allocateDevice(
    current: ClaimState,
    requestData: RequestData,
    candidate: Candidate,
  ): (() => void) | "refused" | undefined {
    if (candidate.slice.spec.skipNodeOperations?.length && !this.#skipsNodeOperations)
      return undefined;
    const { features, newShareId } = this.#context;
    const { device } = candidate;
    if (this.#deviceInUse(current, requestData, candidate)) return undefined;
    const consumed = this.#consumedCapacity(requestData, candidate);
    if (!consumed) return undefined;
    const isShared = features.consumableCapacity && device.allowMultipleAllocations === true;
    // The driver may have stopped sharing a device that claims still share.
    if (
      !isShared &&
      !requestData.adminAccess &&
      this.#context.allocatedState.consumedCapacity(candidate.id)
    )
      return undefined;
    // A shared device consumes its counters only for its first allocation.
    const consumesCounters =
      !!device.consumesCounters?.length &&
      !(
        isShared &&
        (this.#allocatingCapacity.has(candidate.id) ||
          this.#context.allocatedState.consumedCapacity(candidate.id))
      );
    if (
      features.taints &&
      untoleratedTaints(requestData.request.tolerations, device.taints).length > 0
    )
      return undefined;
    if (consumesCounters && !(features.partitionable && this.#counters.tryConsume(candidate)))
      return undefined;
    const violated = current.constraints.findIndex((c) => !c.add(requestData.name, candidate));
    if (violated >= 0) {
      for (const c of current.constraints.slice(0, violated)) c.remove(requestData.name);
      if (consumesCounters) this.#counters.release(candidate);
      return "refused";
    }
    const before = this.#allocatingCapacity.get(candidate.id);
    const consumers = this.#allocatingDevices.get(candidate.id) ?? new Set();
    if (isShared) this.#allocatingCapacity.set(candidate.id, sum(before, consumed));
    else this.#allocatingDevices.set(candidate.id, consumers.add(current));
    current.deviceResults.push({
      requestData,
      candidate,
      ...(isShared ? { shareID: newShareId(), consumedCapacity: formatCapacities(consumed) } : {}),
    });
    return () => {
      current.deviceResults.pop();
      if (!isShared) consumers.delete(current);
      else if (before) this.#allocatingCapacity.set(candidate.id, before);
      else this.#allocatingCapacity.delete(candidate.id);
      for (const c of current.constraints) c.remove(requestData.name);
      if (consumesCounters) this.#counters.release(candidate);
    };
  }
}

function sum(
  before: ReadonlyMap<string, bigint> | undefined,
  consumed: Readonly<Record<string, Quantity>>,
): Map<string, bigint> {
  const all = new Map(before);
  for (const [name, { nano }] of Object.entries(consumed))
    all.set(name, (all.get(name) ?? 0n) + nano);
  return all;
}
