// Pods with ResourceClaims come to nodes that reach devices for them
// (upstream's plugin DynamicResources).

import type { FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { skipsNodeOperations } from "../../api/rules/declared-features.ts";
import { matchesTerm } from "../../api/rules/node-affinity.ts";
import { timestamp } from "../../api/rules/time.ts";
import type { Clock } from "../../client/clock.ts";
import { keyOf } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Attempt, Change, NodeState, Refused, SchedulerPlugin } from "../framework/plugin.ts";
import { type Around, allocate, InvalidPools, type Search } from "./allocator.ts";
import type { Answer } from "./answers.ts";
import { bindingDeadline, hasBindingConditions, readiness } from "./binding-conditions.ts";
import { type ExtendedClaim, exhaustedOn, extendedClaim, fromDevicesOn, isExtendedClaimOf, type Provided } from "./extended.ts";
import type { Inventory } from "./inventory.ts";
import { AllocationError, type DeviceEvent } from "./model.ts";
import { whyNot } from "./why.ts";
import { createExtended, deallocate, discard, isReservedFor, recordExtended, release, reserve } from "./writes.ts";

type Claim = resource.ResourceClaim;

/** Milliseconds that a search goes on before other work of the process has its turn. */
const SLICE = 5;
const MOST_SLICES = 20;
const TIMED_OUT = "timed out trying to allocate devices";
/** The first of several choices counts most. */
const MOST_CHOICES = 8;
/** Milliseconds that the informer may take to show a claim that the scheduler created. */
const CACHE_TIMEOUT = 120_000;

export interface DynamicResourcesOptions {
  transport: ApiTransport;
  /** Milliseconds that one node may take; 0 for any. */
  filterTimeout: number;
  /** Milliseconds that a device may take to meet its binding conditions. */
  bindingTimeout: number;
  gates: FeatureGates;
  clock: Clock;
  /** Ends the wait for devices. */
  end?: AbortSignal | undefined;
  /** Records an event of type Normal for the pod. */
  announce?(pod: core.Pod, reason: string, message: string): void;
  /** Say for people why a node won't do, in more than upstream's words. */
  explains?: boolean;
  warn(message: string, error: unknown): void;
}

/** What has to be allocated on a node. */
interface Open {
  /** The pod's claims without devices, then the one for its extended resources. */
  readonly claims: readonly Claim[];
  readonly extended: ExtendedClaim | undefined;
  /** What nodes answered before to claims like these. */
  readonly known: ReturnType<Inventory["answersFor"]>;
}

/** What one attempt to place a pod knows of its claims. */
interface State {
  /** In the order of the pod's. Those that were written take the place of what they were. */
  readonly claims: Claim[];
  readonly provided: Provided;
  openOn(node: core.Node): Open;
  /** By node: devices for the open claims, or why there are none. */
  readonly answers: Map<string, { open: Open; answer: Answer }>;
  /** Have devices that some node does not reach, or that failed to become ready. */
  readonly unreachable: Set<Claim>;
  /** The devices as they were then; undefined where none are needed. */
  readonly around: Around | undefined;
  /** What the open ones get, by uid. */
  chosen: ReadonlyMap<string, resource.AllocationResult>;
  /** On the chosen node. */
  extended?: ExtendedClaim | undefined;
}

export class DynamicResources implements SchedulerPlugin {
  readonly #inventory: Inventory;
  readonly #options: DynamicResourcesOptions;

  constructor(inventory: Inventory, options: DynamicResourcesOptions) {
    this.#inventory = inventory;
    this.#options = options;
  }

  /** The pod's claims. Throws an Error while one is not there, or not for it. */
  #claimsOf(pod: core.Pod): Claim[] {
    const { namespace, name } = pod.metadata;
    return (pod.spec.resourceClaims ?? []).flatMap((wanted) => {
      const made = pod.status?.resourceClaimStatuses?.find((s) => s.name === wanted.name);
      if (wanted.resourceClaimName === undefined && !made) throw new Error(`pod "${namespace}/${name}": ResourceClaim not created yet`);
      const claimName = wanted.resourceClaimName ?? made?.resourceClaimName;
      // Its template says that it needs none.
      if (claimName === undefined) return [];
      const claim = this.#inventory.claims.get(`${namespace}/${claimName}`);
      if (!claim) throw new Error(`resourceclaim.resource.k8s.io ${JSON.stringify(claimName)} not found`);
      if (claim.metadata.deletionTimestamp) throw new Error(`resourceclaim ${JSON.stringify(claimName)} is being deleted`);
      const isOwn = claim.metadata.ownerReferences?.some((o) => o.controller && o.uid === pod.metadata.uid);
      if (wanted.resourceClaimName === undefined && !isOwn)
        throw new Error(`ResourceClaim ${namespace}/${claimName} was not created for pod ${namespace}/${name} (pod is not owner)`);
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
    const open = claims.filter((c) => !c.status?.allocation);
    for (const claim of open) {
      if (this.#inventory.claims.isPending(claim.metadata.uid!))
        return `resource claim ${keyOf(claim)} is in the process of being allocated`;
      for (const [request, name] of classesOf(claim))
        if (!this.#inventory.hasClass(name)) return `request ${request}: device class ${name} does not exist`;
    }
    const provided = this.#inventory.providedTo(attempt.pod);
    if (provided.size > 0) await this.#discardLeftovers(attempt.pod);
    const around = open.length + provided.size > 0 ? await this.#inventory.around() : undefined;
    const openOn = this.#openOn(attempt.pod, open, provided);
    const state: State = { claims, provided, openOn, answers: new Map(), unreachable: new Set(), around, chosen: new Map() };
    attempt.state.set(this, state);
    return undefined;
  }

  /** The claim for extended resources fits one node only, so each attempt makes a new one. */
  async #discardLeftovers(pod: core.Pod): Promise<void> {
    const { claims } = this.#inventory;
    for (const claim of claims.inNamespace(pod.metadata.namespace).filter((one) => isExtendedClaimOf(one, pod))) {
      if (!this.#options.explains) await discard(this.#options.transport, claim);
      claims.gone(claim);
    }
  }

  /** Nodes differ in which extended resources they have from device plugins. */
  #openOn(pod: core.Pod, own: readonly Claim[], provided: Provided): State["openOn"] {
    const byResources = new Map<string, Open>();
    return (node) => {
      const here = fromDevicesOn(node, provided);
      const key = [...here.keys()].join();
      if (!byResources.has(key)) {
        const extended = here.size > 0 ? extendedClaim(pod, here) : undefined;
        const claims = extended ? [...own, extended.claim] : own;
        byResources.set(key, { claims, extended, known: this.#inventory.answersFor(claims) });
      }
      return byResources.get(key)!;
    };
  }

  #state(attempt: Attempt): State {
    const state = attempt.state.get(this);
    if (!state) throw new Error("DynamicResources has not seen the pod before its nodes");
    return state as State;
  }

  /** Searches for devices of the node, in slices of time. */
  beforeFilter(attempt: Attempt, { node }: NodeState): Promise<void> | undefined {
    const state = this.#state(attempt);
    if (!state.around) return undefined;
    const search = this.#search(state, node, state.around);
    return search.next().done ? undefined : finish(search);
  }

  /** Leaves the node's answer in the state; yields when others should have their turn. */
  *#search(state: State, node: core.Node, around: Around): Generator<void, void> {
    const name = node.metadata.name!;
    const version = around.pools.for(node).reduce((sum, pool) => sum + around.inUse.version(pool.id), 0);
    const open = state.openOn(node);
    const known = open.known.get(node);
    if (known?.version === version) return void state.answers.set(name, { open, answer: known.answer });
    const began = performance.now();
    let since = began;
    const { filterTimeout, gates } = this.#options;
    const answer = (a: Answer) => {
      state.answers.set(name, { open, answer: a });
      // A part of a device has an identity of its own each time.
      if (a !== TIMED_OUT && !around.features.shared) open.known.set(node, { answer: a, version });
    };
    try {
      const search: Search = allocate(node, open.claims, around);
      for (;;) {
        const { done, value } = search.next();
        if (done) return answer(value ?? (this.#options.explains ? whyNot(node, open.claims, around) : "cannot allocate all claims"));
        const now = performance.now();
        if (filterTimeout > 0 && now - began > filterTimeout) {
          // As an error, it has the pod retried without a change in the cluster.
          if (gates.atLeast("1.36")) throw new AllocationError(`node ${name}: ${TIMED_OUT}`);
          return answer(TIMED_OUT);
        }
        if (now - since < SLICE) continue;
        yield;
        since = performance.now();
      }
    } catch (error) {
      const isSaid = error instanceof InvalidPools || (this.#options.explains && error instanceof AllocationError);
      if (!isSaid) throw error;
      answer(error.message);
    }
  }

  /** For preemption, which can't wait: it is given up soon. */
  #searchAtOnce(state: State, node: core.Node, around: Around): void {
    const search = this.#search(state, node, around);
    for (let slices = 0; slices < MOST_SLICES; slices++) if (search.next().done) return;
    state.answers.set(node.metadata.name!, { open: state.openOn(node), answer: TIMED_OUT });
  }

  filter(attempt: Attempt, at: NodeState): string | Refused | undefined {
    const { node } = at;
    const state = this.#state(attempt);
    const exhausted = exhaustedOn(at, attempt.pod, state.provided);
    if (exhausted) return exhausted;
    const away = state.claims.filter((claim) => !reaches(claim.status?.allocation, node) || this.#readiness(claim) instanceof Error);
    for (const claim of away) state.unreachable.add(claim);
    if (state.around) {
      const name = node.metadata.name!;
      if (!state.answers.has(name)) this.#searchAtOnce(state, node, state.around);
      const answer = state.answers.get(name)?.answer;
      if (typeof answer === "string") return answer;
    }
    return away.length > 0 ? "resourceclaim not available on the node" : undefined;
  }

  #readiness(claim: Claim): ReturnType<typeof readiness> {
    const { gates, clock, bindingTimeout } = this.#options;
    return gates.enabled("DRADeviceBindingConditions") ? readiness(claim, clock.now(), bindingTimeout) : "ready";
  }

  /** Takes the devices back from a claim that nobody uses, where they keep the pod away from nodes. */
  async postFilter(attempt: Attempt): Promise<string | undefined> {
    const { unreachable, claims, provided } = this.#state(attempt);
    const isFree = ({ status }: Claim) => (status?.reservedFor ?? []).every((r) => r.uid === attempt.pod.metadata.uid);
    const claim = [...unreachable].find(isFree);
    if (!claim && this.#options.gates.atLeast("1.37")) return undefined;
    if (!claim) return claims.length + provided.size === 0 ? "no new claims to deallocate" : "still not schedulable";
    this.#inventory.claims.end(claim.metadata.uid!, await deallocate(this.#options.transport, claim));
    return "deallocation of ResourceClaim completed";
  }

  /** Nodes that can give what a claim would like best are better. */
  score(attempt: Attempt, { node }: NodeState): number {
    const { open, answer } = this.#state(attempt).answers.get(node.metadata.name!) ?? {};
    if (!open || typeof answer !== "object") return 0;
    let score = 0;
    open.claims.forEach(({ spec }, i) => {
      const given = new Set(answer[i]?.devices?.results?.map((r) => r.request));
      for (const { name, firstAvailable = [] } of spec.devices?.requests ?? [])
        firstAvailable.forEach((choice, place) => {
          if (given.has(`${name}/${choice.name}`)) score += MOST_CHOICES - place;
        });
    });
    return score;
  }

  normalize(_: Attempt, scores: readonly number[]): number[] {
    const most = Math.max(0, ...scores);
    return scores.map((score) => (most === 0 ? 0 : Math.trunc((100 * score) / most)));
  }

  reserve(attempt: Attempt, node: string): string | undefined {
    const state = this.#state(attempt);
    if (!state.around) return undefined;
    const { open, answer } = state.answers.get(node) ?? {};
    if (!open || typeof answer !== "object") return "claim allocation not found for node";
    const { gates, clock } = this.#options;
    const stamp = gates.enabled("DRADeviceBindingConditions") ? { allocationTimestamp: timestamp(clock.now()) } : {};
    state.chosen = new Map(open.claims.map(({ metadata }, i) => [metadata.uid!, { ...answer[i]!, ...stamp }]));
    state.extended = open.extended;
    for (const claim of open.claims)
      this.#inventory.claims.begin({ ...claim, status: { ...claim.status, allocation: state.chosen.get(claim.metadata.uid!)! } });
    return undefined;
  }

  unreserve(attempt: Attempt): void {
    const { claims, chosen } = this.#state(attempt);
    const { transport, warn } = this.#options;
    for (const uid of chosen.keys()) this.#inventory.claims.end(uid);
    for (const claim of claims) {
      if (isExtendedClaimOf(claim, attempt.pod))
        discard(transport, claim).catch((error) =>
          warn(`Failed to delete ResourceClaim ${keyOf(claim)} of a pod that was not bound`, error),
        );
      else if (claim.status?.allocation && isReservedFor(claim, attempt.pod))
        release(transport, claim, attempt.pod).then(
          (written) => this.#inventory.claims.end(claim.metadata.uid!, written),
          (error) => warn(`ResourceClaim ${keyOf(claim)} is still reserved for a pod that was not bound`, error),
        );
    }
  }

  async preBind(attempt: Attempt, node: string): Promise<void> {
    const state = this.#state(attempt);
    const { claims, chosen, extended } = state;
    for (const [i, claim] of claims.entries()) {
      if (isReservedFor(claim, attempt.pod)) continue;
      const { uid } = claim.metadata;
      const written = await reserve(this.#options.transport, claim, attempt.pod, chosen.get(uid!));
      this.#inventory.claims.end(uid!, written);
      claims[i] = written;
    }
    if (extended) await this.#bindExtended(attempt.pod, state, extended);
    if (!this.#options.gates.enabled("DRADeviceBindingConditions") || !claims.some(hasBindingConditions)) return;
    this.#options.announce?.(attempt.pod, "BindingConditionsPending", `waiting for binding conditions for device on node ${node}`);
    for (const claim of claims) await this.#untilReady(claim);
  }

  async #bindExtended(pod: core.Pod, { claims, chosen }: State, extended: ExtendedClaim): Promise<void> {
    const { transport, clock } = this.#options;
    const placeholder = extended.claim.metadata.uid!;
    const created = await createExtended(transport, extended);
    const last = claims.push(created) - 1;
    const written = await reserve(transport, created, pod, chosen.get(placeholder));
    claims[last] = written;
    // Until the cache has the claim, only the placeholder keeps its devices from other pods.
    await this.#until(() => this.#inventory.claims.get(keyOf(written)) !== undefined, clock.now() + CACHE_TIMEOUT);
    this.#inventory.claims.end(written.metadata.uid!, written);
    this.#inventory.claims.end(placeholder);
    await recordExtended(transport, pod, written, extended);
  }

  async #untilReady(claim: Claim): Promise<void> {
    const { clock, bindingTimeout } = this.#options;
    const look = (): ReturnType<typeof readiness> => {
      const now = this.#inventory.claims.get(keyOf(claim));
      const isKept = now?.metadata.uid === claim.metadata.uid && now?.status?.allocation;
      return isKept ? this.#readiness(now) : new Error(`claim ${keyOf(claim)} lost its devices in the meantime`);
    };
    await this.#until(() => look() !== "waiting", bindingDeadline(claim, bindingTimeout) || clock.now() + bindingTimeout);
    const found = look();
    if (found !== "ready") throw found === "waiting" ? new Error(`device binding timeout: claim=${claim.metadata.name}`) : found;
  }

  /** Resolves when a change of claims makes it true, at the deadline, or when the scheduler stops. */
  async #until(holds: () => boolean, deadline: number): Promise<void> {
    const { clock, end } = this.#options;
    if (holds() || end?.aborted) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    const stopListening = this.#inventory.claims.onChange(() => holds() && wake());
    const timer = clock.after(deadline - clock.now(), wake);
    end?.addEventListener("abort", wake);
    await promise;
    stopListening();
    timer.cancel();
    end?.removeEventListener("abort", wake);
  }

  helps(
    pod: core.Pod,
    event: DeviceEvent | { resource: "node"; change: string } | { resource: Exclude<Change["resource"], "node" | DeviceEvent["resource"]> },
  ): boolean {
    switch (event.resource) {
      case "node":
        return event.change !== "taints";
      case "pod":
        // One that leaves may return resources to a device plugin.
        return this.#inventory.providedTo(pod).size > 0;
      case "deviceclass":
      case "resourceslice":
        return true;
      case "resourceclaim": {
        const { resourceClaim: claim, before } = event;
        if (this.preEnqueue(pod) !== undefined) return false;
        // Its devices are free for others.
        if (before?.status?.allocation && !claim.status?.allocation) return true;
        return this.#claimsOf(pod).some((own) => own.metadata.uid === claim.metadata.uid);
      }
      default:
        return false;
    }
  }
}

async function finish(search: Generator<void, void>): Promise<void> {
  while (!search.next().done) await new Promise((resolve) => setImmediate(resolve));
}

const reaches = (allocation: resource.AllocationResult | undefined, node: core.Node): boolean =>
  (!allocation?.nodeSelector || allocation.nodeSelector.nodeSelectorTerms.some((term) => matchesTerm(term, node))) &&
  (skipsNodeOperations(node) || !allocation?.devices?.results?.some((result) => result.skipNodeOperations?.length));

/** Names of requests, each with its class. */
const classesOf = ({ spec }: Claim): [request: string, name: string][] =>
  (spec.devices?.requests ?? []).flatMap(({ name, exactly, firstAvailable = [] }) =>
    exactly
      ? [[name, exactly.deviceClassName] as [string, string]]
      : firstAvailable.map((sub): [string, string] => [`${name}/${sub.name}`, sub.deviceClassName]),
  );
