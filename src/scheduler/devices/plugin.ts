// The DynamicResources plugin: schedules pods to nodes on which their ResourceClaims can be
// allocated.

import type { FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { supportsOptionalNodeOperations } from "../../api/rules/declared-features.ts";
import { matchesTerm } from "../../api/rules/node-affinity.ts";
import { timestamp } from "../../api/rules/time.ts";
import { keyOf } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { Attempt, Change, NodeState, Refused, SchedulerPlugin } from "../framework/plugin.ts";
import type { NodeAllocation } from "./allocation-cache.ts";
import {
  type AllocationSearch,
  type AllocatorContext,
  allocate,
  InvalidPools,
} from "./allocator.ts";
import {
  bindingDeadline,
  checkBindingConditions,
  hasBindingConditions,
} from "./binding-conditions.ts";
import { explainAllocationFailure } from "./explain.ts";
import {
  checkDevicePluginCapacity,
  type DeviceClassByResource,
  draResourcesOnNode,
  type ExtendedClaim,
  extendedClaim,
  isExtendedClaimOf,
} from "./extended.ts";
import type { Inventory } from "./inventory.ts";
import { AllocationError, type DeviceEvent } from "./model.ts";
import {
  createExtendedClaim,
  deallocate,
  deleteExtendedClaim,
  isReservedFor,
  patchExtendedClaimStatus,
  reserveClaim,
  unreserveClaim,
} from "./writes.ts";

type Claim = resource.ResourceClaim;

/** Milliseconds that a search runs before it yields to the event loop. */
const TIME_SLICE = 5;
const MAX_SYNC_SLICES = 20;
const TIMED_OUT = "timed out trying to allocate devices";
/** The maximum length of `firstAvailable`, and the score of its first entry. */
const MAX_SUBREQUESTS = 8;
/**
 * How long to wait for a newly created ResourceClaim to appear in the informer cache, in
 * milliseconds.
 */
const CACHE_TIMEOUT = 120_000;

export interface DynamicResourcesOptions {
  transport: ApiTransport;
  /** The timeout per node in milliseconds; 0 disables it. */
  filterTimeout: number;
  /** Milliseconds that a device may take to meet its binding conditions. */
  bindingTimeout: number;
  gates: FeatureGates;
  clock: Clock;
  /** Aborting this signal stops the wait for binding conditions. */
  signal?: AbortSignal | undefined;
  /** Records an event of type Normal for the pod. */
  recordEvent?(pod: core.Pod, reason: string, message: string): void;
  /** Set when explaining a pod: gives more detailed reasons than upstream, and writes nothing. */
  explainMode?: boolean;
  warn(message: string, error: unknown): void;
}

/** The claims that must be allocated on a node. */
interface ClaimsToAllocate {
  /** The pod's unallocated claims, followed by the claim for its extended resources. */
  readonly claims: readonly Claim[];
  readonly extended: ExtendedClaim | undefined;
  /** Allocation results by node, shared between pods whose claims have identical specs. */
  readonly cache: ReturnType<Inventory["cachedAllocations"]>;
}

/** The plugin's state for one scheduling attempt. */
interface State {
  /**
   * The pod's claims, in the order of its spec. PreBind replaces each claim with the updated object
   * from the API server.
   */
  readonly claims: Claim[];
  readonly extendedResources: DeviceClassByResource;
  toAllocateOn(node: core.Node): ClaimsToAllocate;
  /** Each node's allocation, or the reason why it has none. */
  readonly nodeAllocations: Map<
    string,
    { toAllocate: ClaimsToAllocate; allocation: NodeAllocation }
  >;
  /**
   * Allocated claims whose devices are unavailable on some node, or failed their binding
   * conditions.
   */
  readonly unavailableClaims: Set<Claim>;
  /** Undefined if nothing has to be allocated. */
  readonly context: AllocatorContext | undefined;
  /** The allocations on the chosen node, by claim UID. */
  chosenAllocations: ReadonlyMap<string, resource.AllocationResult>;
  /** The claim for extended resources on the chosen node. */
  extended?: ExtendedClaim | undefined;
}

export class DynamicResources implements SchedulerPlugin {
  readonly #inventory: Inventory;
  readonly #options: DynamicResourcesOptions;

  constructor(inventory: Inventory, options: DynamicResourcesOptions) {
    this.#inventory = inventory;
    this.#options = options;
  }

  /** Throws if a claim is missing, is being deleted, or belongs to another pod. */
  #claimsOf(pod: core.Pod): Claim[] {
    const { namespace, name } = pod.metadata;
    return (pod.spec.resourceClaims ?? []).flatMap((podClaim) => {
      const generated = pod.status?.resourceClaimStatuses?.find((s) => s.name === podClaim.name);
      if (podClaim.resourceClaimName === undefined && !generated)
        throw new Error(`pod "${namespace}/${name}": ResourceClaim not created yet`);
      const claimName = podClaim.resourceClaimName ?? generated?.resourceClaimName;
      // The pod's status says that no claim is needed.
      if (claimName === undefined) return [];
      const claim = this.#inventory.claims.get(`${namespace}/${claimName}`);
      if (!claim)
        throw new Error(`resourceclaim.resource.k8s.io ${JSON.stringify(claimName)} not found`);
      if (claim.metadata.deletionTimestamp)
        throw new Error(`resourceclaim ${JSON.stringify(claimName)} is being deleted`);
      const isOwnedByPod = claim.metadata.ownerReferences?.some(
        (o) => o.controller && o.uid === pod.metadata.uid,
      );
      if (podClaim.resourceClaimName === undefined && !isOwnedByPod)
        throw new Error(
          `ResourceClaim ${namespace}/${claimName} was not created for pod ${namespace}/${name} (pod is not owner)`,
        );
      return [claim];
    });
  }

  preEnqueue(pod: core.Pod): string | undefined {
    try {
      this.#claimsOf(pod);
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  async preFilter(attempt: Attempt): Promise<string | undefined> {
    let claims: Claim[];
    try {
      claims = this.#claimsOf(attempt.pod);
    } catch (error) {
      return (error as Error).message;
    }
    const toAllocate = claims.filter((c) => !c.status?.allocation);
    for (const claim of toAllocate) {
      if (this.#inventory.claims.isPending(claim.metadata.uid!))
        return `resource claim ${keyOf(claim)} is in the process of being allocated`;
      for (const [request, name] of classesOf(claim))
        if (!this.#inventory.hasClass(name))
          return `request ${request}: device class ${name} does not exist`;
    }
    const extendedResources = this.#inventory.draExtendedResources(attempt.pod);
    if (extendedResources.size > 0) await this.#deleteStaleExtendedClaims(attempt.pod);
    const context =
      toAllocate.length + extendedResources.size > 0
        ? await this.#inventory.allocatorContext()
        : undefined;
    const toAllocateOn = this.#toAllocateOn(attempt.pod, toAllocate, extendedResources);
    const state: State = {
      claims,
      extendedResources,
      toAllocateOn,
      nodeAllocations: new Map(),
      unavailableClaims: new Set(),
      context,
      chosenAllocations: new Map(),
    };
    attempt.state.set(this, state);
    return undefined;
  }

  /**
   * Deletes the extended resource claims of earlier attempts. Such a claim is specific to one node,
   * so each attempt creates a new one.
   */
  async #deleteStaleExtendedClaims(pod: core.Pod): Promise<void> {
    const { claims } = this.#inventory;
    for (const claim of claims
      .inNamespace(pod.metadata.namespace)
      .filter((one) => isExtendedClaimOf(one, pod))) {
      if (!this.#options.explainMode) await deleteExtendedClaim(this.#options.transport, claim);
      claims.onDelete(claim);
    }
  }

  /**
   * The claims to allocate depend on the node, because a node's device plugins may provide some of
   * the extended resources.
   */
  #toAllocateOn(
    pod: core.Pod,
    podClaims: readonly Claim[],
    extendedResources: DeviceClassByResource,
  ): State["toAllocateOn"] {
    const byResources = new Map<string, ClaimsToAllocate>();
    return (node) => {
      const onNode = draResourcesOnNode(node, extendedResources);
      const key = [...onNode.keys()].join();
      if (!byResources.has(key)) {
        const extended = onNode.size > 0 ? extendedClaim(pod, onNode) : undefined;
        const claims = extended ? [...podClaims, extended.claim] : podClaims;
        byResources.set(key, {
          claims,
          extended,
          cache: this.#inventory.cachedAllocations(claims),
        });
      }
      return byResources.get(key)!;
    };
  }

  #state(attempt: Attempt): State {
    const state = attempt.state.get(this);
    if (!state) throw new Error("DynamicResources has not seen the pod before its nodes");
    return state as State;
  }

  /** Runs the allocator for the node, in time slices. */
  beforeFilter(attempt: Attempt, { node }: NodeState): Promise<void> | undefined {
    const state = this.#state(attempt);
    if (!state.context) return undefined;
    const search = this.#search(state, node, state.context);
    return search.next().done ? undefined : finishSearchAsync(search);
  }

  /** Stores the node's result in `state`. Yields at the end of each time slice. */
  *#search(state: State, node: core.Node, context: AllocatorContext): Generator<void, void> {
    const name = node.metadata.name!;
    const version = context.pools
      .forNode(node)
      .reduce((sum, pool) => sum + context.allocatedState.poolVersion(pool.id), 0);
    const toAllocate = state.toAllocateOn(node);
    const cached = toAllocate.cache.get(node);
    if (cached?.version === version)
      return void state.nodeAllocations.set(name, { toAllocate, allocation: cached.allocation });
    const startedAt = performance.now();
    let sliceStartedAt = startedAt;
    const { filterTimeout, gates } = this.#options;
    const allocation = (a: NodeAllocation) => {
      state.nodeAllocations.set(name, { toAllocate, allocation: a });
      // Results with shared devices cannot be cached, because each needs new share IDs.
      if (a !== TIMED_OUT && !context.features.consumableCapacity)
        toAllocate.cache.set(node, { allocation: a, version });
    };
    try {
      const search: AllocationSearch = allocate(node, toAllocate.claims, context);
      for (;;) {
        const { done, value } = search.next();
        if (done)
          return allocation(
            value ??
              (this.#options.explainMode
                ? explainAllocationFailure(node, toAllocate.claims, context)
                : "cannot allocate all claims"),
          );
        const now = performance.now();
        if (filterTimeout > 0 && now - startedAt > filterTimeout) {
          // An error makes the queue retry the pod without waiting for a cluster event.
          if (gates.has("DeviceTimeoutRetried"))
            throw new AllocationError(`node ${name}: ${TIMED_OUT}`);
          return allocation(TIMED_OUT);
        }
        if (now - sliceStartedAt < TIME_SLICE) continue;
        yield;
        sliceStartedAt = performance.now();
      }
    } catch (error) {
      const rejectsNode =
        error instanceof InvalidPools ||
        (this.#options.explainMode && error instanceof AllocationError);
      if (!rejectsNode) throw error;
      allocation(error.message);
    }
  }

  /** Preemption cannot await, so this search is synchronous and gives up early. */
  #searchSync(state: State, node: core.Node, context: AllocatorContext): void {
    const search = this.#search(state, node, context);
    for (let slices = 0; slices < MAX_SYNC_SLICES; slices++) if (search.next().done) return;
    state.nodeAllocations.set(node.metadata.name!, {
      toAllocate: state.toAllocateOn(node),
      allocation: TIMED_OUT,
    });
  }

  filter(attempt: Attempt, nodeState: NodeState): string | Refused | undefined {
    const { node } = nodeState;
    const state = this.#state(attempt);
    const exhausted = checkDevicePluginCapacity(nodeState, attempt.pod, state.extendedResources);
    if (exhausted) return exhausted;
    const unavailable = state.claims.filter(
      (claim) =>
        !isAvailableOnNode(claim.status?.allocation, node) ||
        this.#readiness(claim) instanceof Error,
    );
    for (const claim of unavailable) state.unavailableClaims.add(claim);
    if (state.context) {
      const name = node.metadata.name!;
      if (!state.nodeAllocations.has(name)) this.#searchSync(state, node, state.context);
      const allocation = state.nodeAllocations.get(name)?.allocation;
      if (typeof allocation === "string") return allocation;
    }
    return unavailable.length > 0 ? "resourceclaim not available on the node" : undefined;
  }

  #readiness(claim: Claim): ReturnType<typeof checkBindingConditions> {
    const { gates, clock, bindingTimeout } = this.#options;
    return gates.enabled("DRADeviceBindingConditions")
      ? checkBindingConditions(claim, clock.now(), bindingTimeout)
      : "ready";
  }

  /** Deallocates an unused claim whose devices make the pod unschedulable. */
  async postFilter(attempt: Attempt): Promise<string | undefined> {
    const { unavailableClaims, claims, extendedResources } = this.#state(attempt);
    const isFree = ({ status }: Claim) =>
      (status?.reservedFor ?? []).every((r) => r.uid === attempt.pod.metadata.uid);
    const claim = [...unavailableClaims].find(isFree);
    if (!claim && this.#options.gates.has("NoDeallocationMessage")) return undefined;
    if (!claim)
      return claims.length + extendedResources.size === 0
        ? "no new claims to deallocate"
        : "still not schedulable";
    this.#inventory.claims.removePendingAllocation(
      claim.metadata.uid!,
      await deallocate(this.#options.transport, claim),
    );
    return "deallocation of ResourceClaim completed";
  }

  /** Prefers nodes that satisfy earlier subrequests. */
  score(attempt: Attempt, { node }: NodeState): number {
    const { toAllocate, allocation } =
      this.#state(attempt).nodeAllocations.get(node.metadata.name!) ?? {};
    if (!toAllocate || typeof allocation !== "object") return 0;
    let score = 0;
    toAllocate.claims.forEach(({ spec }, i) => {
      const allocatedRequests = new Set(allocation[i]?.devices?.results?.map((r) => r.request));
      for (const { name, firstAvailable = [] } of spec.devices?.requests ?? [])
        firstAvailable.forEach((choice, index) => {
          if (allocatedRequests.has(`${name}/${choice.name}`)) score += MAX_SUBREQUESTS - index;
        });
    });
    return score;
  }

  normalize(_: Attempt, scores: readonly number[]): number[] {
    const max = Math.max(0, ...scores);
    return scores.map((score) => (max === 0 ? 0 : Math.trunc((100 * score) / max)));
  }

  reserve(attempt: Attempt, node: string): string | undefined {
    const state = this.#state(attempt);
    if (!state.context) return undefined;
    const { toAllocate, allocation } = state.nodeAllocations.get(node) ?? {};
    if (!toAllocate || typeof allocation !== "object") return "claim allocation not found for node";
    const { gates, clock } = this.#options;
    const stamp = gates.enabled("DRADeviceBindingConditions")
      ? { allocationTimestamp: timestamp(clock.now()) }
      : {};
    state.chosenAllocations = new Map(
      toAllocate.claims.map(({ metadata }, i) => [metadata.uid!, { ...allocation[i]!, ...stamp }]),
    );
    state.extended = toAllocate.extended;
    for (const claim of toAllocate.claims)
      this.#inventory.claims.signalPendingAllocation({
        ...claim,
        status: { ...claim.status, allocation: state.chosenAllocations.get(claim.metadata.uid!)! },
      });
    return undefined;
  }

  unreserve(attempt: Attempt): void {
    const { claims, chosenAllocations } = this.#state(attempt);
    const { transport, warn } = this.#options;
    for (const uid of chosenAllocations.keys()) this.#inventory.claims.removePendingAllocation(uid);
    for (const claim of claims) {
      if (isExtendedClaimOf(claim, attempt.pod))
        deleteExtendedClaim(transport, claim).catch((error) =>
          warn(`Failed to delete ResourceClaim ${keyOf(claim)} of a pod that was not bound`, error),
        );
      else if (claim.status?.allocation && isReservedFor(claim, attempt.pod))
        unreserveClaim(transport, claim, attempt.pod).then(
          (written) => this.#inventory.claims.removePendingAllocation(claim.metadata.uid!, written),
          (error) =>
            warn(
              `ResourceClaim ${keyOf(claim)} is still reserved for a pod that was not bound`,
              error,
            ),
        );
    }
  }

  async preBind(attempt: Attempt, node: string): Promise<void> {
    const state = this.#state(attempt);
    const { claims, chosenAllocations, extended } = state;
    for (const [i, claim] of claims.entries()) {
      if (isReservedFor(claim, attempt.pod)) continue;
      const { uid } = claim.metadata;
      const written = await reserveClaim(
        this.#options.transport,
        claim,
        attempt.pod,
        chosenAllocations.get(uid!),
      );
      this.#inventory.claims.removePendingAllocation(uid!, written);
      claims[i] = written;
    }
    if (extended) await this.#bindExtended(attempt.pod, state, extended);
    if (
      !this.#options.gates.enabled("DRADeviceBindingConditions") ||
      !claims.some(hasBindingConditions)
    )
      return;
    this.#options.recordEvent?.(
      attempt.pod,
      "BindingConditionsPending",
      `waiting for binding conditions for device on node ${node}`,
    );
    for (const claim of claims) await this.#waitForBindingConditions(claim);
  }

  async #bindExtended(
    pod: core.Pod,
    { claims, chosenAllocations }: State,
    extended: ExtendedClaim,
  ): Promise<void> {
    const { transport, clock } = this.#options;
    const placeholder = extended.claim.metadata.uid!;
    const created = await createExtendedClaim(transport, extended);
    const last = claims.push(created) - 1;
    const written = await reserveClaim(transport, created, pod, chosenAllocations.get(placeholder));
    claims[last] = written;
    // Until the cache has the claim, only the pending allocation under the placeholder UID stops
    // other pods from allocating its devices.
    await this.#waitUntil(
      () => this.#inventory.claims.get(keyOf(written)) !== undefined,
      clock.now() + CACHE_TIMEOUT,
    );
    this.#inventory.claims.removePendingAllocation(written.metadata.uid!, written);
    this.#inventory.claims.removePendingAllocation(placeholder);
    await patchExtendedClaimStatus(transport, pod, written, extended);
  }

  async #waitForBindingConditions(claim: Claim): Promise<void> {
    const { clock, bindingTimeout } = this.#options;
    const check = (): ReturnType<typeof checkBindingConditions> => {
      const latest = this.#inventory.claims.get(keyOf(claim));
      const isStillAllocated =
        latest?.metadata.uid === claim.metadata.uid && latest?.status?.allocation;
      return isStillAllocated
        ? this.#readiness(latest)
        : new Error(`claim ${keyOf(claim)} lost its devices in the meantime`);
    };
    await this.#waitUntil(
      () => check() !== "waiting",
      bindingDeadline(claim, bindingTimeout) || clock.now() + bindingTimeout,
    );
    const outcome = check();
    if (outcome !== "ready")
      throw outcome === "waiting"
        ? new Error(`device binding timeout: claim=${claim.metadata.name}`)
        : outcome;
  }

  /**
   * Resolves when `predicate` becomes true after a claim changes, at the deadline, or when the
   * scheduler stops.
   */
  async #waitUntil(predicate: () => boolean, deadline: number): Promise<void> {
    const { clock, signal } = this.#options;
    if (predicate() || signal?.aborted) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    const stopListening = this.#inventory.claims.onChange(() => predicate() && wake());
    const timer = clock.after(deadline - clock.now(), wake);
    signal?.addEventListener("abort", wake);
    await promise;
    stopListening();
    timer.cancel();
    signal?.removeEventListener("abort", wake);
  }

  helps(
    pod: core.Pod,
    event:
      | DeviceEvent
      | { resource: "node"; change: string }
      | { resource: "pod"; change: string; pod: core.Pod }
      | { resource: Exclude<Change["resource"], "node" | "pod" | DeviceEvent["resource"]> },
  ): boolean {
    switch (event.resource) {
      case "node":
        return event.change !== "taints";
      case "pod":
        // A pod whose binding failed has released devices that no claim showed as allocated.
        if (event.change === "removed" && !event.pod.spec.nodeName) return true;
        // A removed pod may free resources of a device plugin.
        return this.#inventory.draExtendedResources(pod).size > 0;
      case "deviceclass":
      case "resourceslice":
        return true;
      case "resourceclaim": {
        const { resourceClaim: claim, before } = event;
        if (this.preEnqueue(pod) !== undefined) return false;
        // A deallocation frees devices.
        if (before?.status?.allocation && !claim.status?.allocation) return true;
        return this.#claimsOf(pod).some((own) => own.metadata.uid === claim.metadata.uid);
      }
      default:
        return false;
    }
  }
}

async function finishSearchAsync(search: Generator<void, void>): Promise<void> {
  while (!search.next().done) await nextTurn();
}

const isAvailableOnNode = (
  allocation: resource.AllocationResult | undefined,
  node: core.Node,
): boolean =>
  (!allocation?.nodeSelector ||
    allocation.nodeSelector.nodeSelectorTerms.some((term) => matchesTerm(term, node))) &&
  (supportsOptionalNodeOperations(node) ||
    !allocation?.devices?.results?.some((result) => result.skipNodeOperations?.length));

/** Returns the name of each request and subrequest, with the name of its DeviceClass. */
const classesOf = ({ spec }: Claim): [request: string, name: string][] =>
  (spec.devices?.requests ?? []).flatMap(({ name, exactly, firstAvailable = [] }) =>
    exactly
      ? [[name, exactly.deviceClassName] as [string, string]]
      : firstAvailable.map((sub): [string, string] => [`${name}/${sub.name}`, sub.deviceClassName]),
  );
