// Runs the calculation graph and the dataplane. It only exists while there is something to enforce.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import type { Informer, InformerFactory } from "../../client/informer.ts";
import { endpointSlices, keyOf } from "../../client/resources.ts";
import { Conntrack } from "../../network/conntrack.ts";
import { Resync } from "../../network/resync.ts";
import { watchNetwork } from "../../network/watcher.ts";
import { errorMessage } from "../../platform/errors.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { nftablesGeneration } from "../../platform/linux/nft-generation.ts";
import type { Logger } from "../../platform/log.ts";
import { backoffDelay } from "../../platform/time/backoff.ts";
import { type Clock, type Timer, wait } from "../../platform/time/clock.ts";
import { waitForServices } from "../model/wait-for-services.ts";
import { NAMESPACE_PROFILE_PREFIX, type Profile } from "../resources/workloads.ts";
import { watchClusterDns } from "./cluster-dns.ts";
import {
  type CalicoHostEndpoint,
  type CalicoNetworkSet,
  hostEndpointMember,
  type Interfaces,
} from "./convert/calico.ts";
import { type HostBackend, withHostBackends } from "./convert/host-backends.ts";
import { memberOfSlice, servicesOf } from "./convert/services.ts";
import { Dataplane, type DataplaneOptions } from "./dataplane.ts";
import { Endpoints } from "./endpoints.ts";
import { FlowScanner } from "./flow-scanner.ts";
import { Graph } from "./graph/graph.ts";
import type { Metrics } from "./metrics.ts";
import type { Member, Policy, Tier } from "./model/types.ts";
import type { PodGuards } from "./rules/guards.ts";
import type { Failsafe } from "./rules/hosts.ts";
import { listedEndpoints } from "./rules/listed-endpoints.ts";
import { StoredEndpoints } from "./stored-endpoints.ts";
import { WorkloadRoutes } from "./workload-routes.ts";

export interface EnforcementOptions extends DataplaneOptions {
  informers: InformerFactory;
  nodeName: string;
  nftablesRefreshInterval: number;
  /** Whether WorkloadEndpoints and Profiles are served. */
  hasStoredEndpoints: boolean;
  /** Without it, stored endpoints get no routes. */
  setSysctl?: (key: string, value: string) => void;
  /** Why the watch of policies fails, if it does. */
  policyProblem: () => string | undefined;
  ownAddresses: () => ReadonlySet<string>;
  ownInterfaces: () => Interfaces;
  clock: Clock;
  log: Logger;
  metrics: Metrics;
}

/** Milliseconds for which changes are batched before a sync. */
const DEBOUNCE = 2;
const retryBackoff = { initial: 100, max: 30_000 };
/** Milliseconds between checks of which interface has a host endpoint's address. */
const INTERFACE_POLL = 1000;

export class Enforcement {
  /** Resolves after the first sync with the kernel. */
  ready: Promise<void> = Promise.resolve();
  readonly #o: EnforcementOptions;
  readonly #graph = new Graph();
  readonly #dataplane: Dataplane;
  readonly #endpoints: Endpoints;
  readonly #stored: StoredEndpoints | undefined;
  readonly #hostEndpoints = new Map<string, CalicoHostEndpoint>();
  #routes: WorkloadRoutes | undefined;
  #guards: PodGuards = {};
  readonly #flows: FlowScanner;
  readonly #abort = new AbortController();
  /** The policies before host backends are added. */
  readonly #policies = new Map<string, Policy>();
  /** This node's host endpoints that name no interface. */
  readonly #hostEndpointsWithoutInterface = new Map<string, CalicoHostEndpoint>();
  #interfacePoll: Timer | undefined;
  #hostBackends: readonly HostBackend[] = [];
  /**
   * False until all pods are known. Applying rules earlier would block the traffic of unknown pods.
   */
  #isInSync = false;
  #currentSync: Promise<void> = Promise.resolve();
  #nextSync: Promise<void> | undefined;
  #failures = 0;
  #syncError: string | undefined = "waiting for the pod cache to sync";
  #slices: Informer<discoveryV1.EndpointSlice> | undefined;
  #servicesKnown: Promise<void> | undefined;
  #resync: Resync | undefined;
  #unwatchNetwork: (() => Promise<void>) | undefined;
  readonly #failureLog: FailureLog;

  constructor(options: EnforcementOptions) {
    this.#o = options;
    this.#dataplane = new Dataplane(options);
    this.#endpoints = new Endpoints(
      options.informers,
      this.#graph,
      options.nodeName,
      () => this.#requestSync(),
      options.dispatchesByInterface ? options.bridge?.slice(0, -1) : undefined,
    );
    if (options.hasStoredEndpoints)
      this.#stored = new StoredEndpoints({
        ...options,
        graph: this.#graph,
        onEndpoint: (isLocal) => {
          this.#requestSync();
          if (isLocal) this.#routes?.requestSync();
        },
        onProfile: (name, profile) => this.#inheritProfile(name, profile),
      });
    this.#flows = new FlowScanner({
      ...options,
      graph: this.#graph,
      conntrack: new Conntrack(
        options.commandPrefix ?? [],
        options.log,
        "existing connections that a new policy denies stay open",
      ),
      canMark: this.#dataplane.canMark,
      deniesNothing: () => !this.#stored && this.#graph.counts.activePolicies === 0,
      isStale: () => (options.policyProblem() ?? this.apiProblem) !== undefined,
      signal: this.#abort.signal,
    });
    this.#failureLog = new FailureLog({
      log: this.#o.log,
      clock: this.#o.clock,
      severity: "error",
      recovery: "Applied network policies",
    });
  }

  get apiProblem(): string | undefined {
    return this.#o.informers.trouble;
  }

  get lacksIPv6Tables(): boolean {
    return this.#dataplane.lacksIPv6Tables;
  }

  get syncError(): string | undefined {
    return this.apiProblem ?? this.#syncError ?? this.#routes?.problem;
  }

  /** The first sync waits for `previousTeardown`. */
  start(previousTeardown: Promise<void>): void {
    this.ready = (async () => {
      const dnsSynced = watchClusterDns(this.#o.informers, (backends) => {
        this.#hostBackends = backends;
        for (const [name, policy] of this.#policies) this.setPolicy(name, policy);
      });
      const cachesSynced = Promise.all([
        this.#endpoints.start(),
        this.#stored?.start(),
        this.#stored ? waitForServices(dnsSynced, this.#o.clock) : dnsSynced,
      ]);
      this.#o.informers.start();
      await Promise.race([cachesSynced, this.#whenAborted()]);
      await previousTeardown;
      if (this.#abort.signal.aborted) return;
      this.#isInSync = true;
      await this.#sync();
      this.#watchKernel();
      this.#routeWorkloads();
      if (await this.#dataplane.copiesRoutes)
        this.#unwatchNetwork = watchNetwork(() => this.#requestSync());
    })();
  }

  #routeWorkloads(): void {
    const { setSysctl, bridge, clock, log } = this.#o;
    const stored = this.#stored;
    if (!stored || !setSysctl || !bridge) return;
    this.#routes = new WorkloadRoutes({
      endpoints: () => stored.local(),
      isPoliced: (link) =>
        [bridge, ...(this.#guards.otherInterfaces ?? [])].some((pattern) =>
          link.startsWith(pattern.slice(0, -1)),
        ),
      enforced: async () => {
        await this.#sync();
        this.#abort.signal.throwIfAborted();
        if (this.#syncError) throw new Error(this.#syncError);
      },
      setSysctl,
      clock,
      log,
    });
  }

  #inheritProfile(name: string, profile: Profile | undefined): void {
    if (name.startsWith(NAMESPACE_PROFILE_PREFIX))
      this.#endpoints.setNamespaceProfile(
        name.slice(NAMESPACE_PROFILE_PREFIX.length),
        profile?.spec?.labelsToApply,
      );
    for (const [key, endpoint] of this.#hostEndpoints)
      if (endpoint.spec.profiles?.includes(name)) this.setHostEndpoint(key, endpoint);
    this.#requestSync();
  }

  #hostMember(endpoint: CalicoHostEndpoint, interfaces?: Interfaces): Member {
    const member = hostEndpointMember(endpoint, interfaces);
    return this.#stored?.withProfiles(member, endpoint.spec.profiles) ?? member;
  }

  #whenAborted(): Promise<void> {
    const { signal } = this.#abort;
    return new Promise((resolve) =>
      signal.aborted
        ? resolve()
        : signal.addEventListener("abort", () => resolve(), { once: true }),
    );
  }

  /** Stops, and leaves the tables in place. */
  async stop(): Promise<void> {
    this.#abort.abort();
    this.#interfacePoll?.cancel();
    this.#endpoints.stop();
    await this.#o.informers.stop();
    await Promise.all([this.ready, this.#nextSync, this.#currentSync, this.#resync?.stopped]);
    await this.#flows.stopped();
    await this.#unwatchNetwork?.();
    await this.#routes?.stop();
  }

  /** Stops, and deletes the tables. */
  async stopAndDeleteTables(): Promise<void> {
    await this.stop();
    this.#o.metrics.recordIdle();
    try {
      await this.#dataplane.clear();
    } catch (error) {
      this.#o.log.error("Failed to remove the nftables tables of deleted network policies", error, {
        table: this.#o.tableName,
      });
    }
  }

  setPolicy(name: string, policy: Policy | undefined): void {
    if (policy) this.#policies.set(name, policy);
    else this.#policies.delete(name);
    if (policy && servicesOf(policy).length > 0) this.#watchEndpointSlices();
    this.#graph.setPolicy(name, policy && withHostBackends(policy, this.#hostBackends));
    this.#requestSync();
  }

  /** EndpointSlices are numerous, so they are only watched once a rule names a Service. */
  #watchEndpointSlices(): void {
    if (this.#slices) return;
    const set = (slice: discoveryV1.EndpointSlice, member: Member | undefined) => {
      this.#graph.setMember(`slice ${keyOf(slice)}`, member);
      this.#requestSync();
    };
    const informer = this.#o.informers.for(endpointSlices);
    informer.on({
      add: (s) => set(s, memberOfSlice(s)),
      update: (_, s) => set(s, memberOfSlice(s)),
      delete: (s) => set(s, undefined),
    });
    this.#slices = informer;
  }

  /**
   * On etcd, policies must change while the API server is down. Services then have the endpoints
   * that the previous run left in the kernel.
   */
  async #learnServices(slices: Informer<discoveryV1.EndpointSlice>): Promise<void> {
    await (this.#stored ? waitForServices(slices.synced, this.#o.clock) : slices.synced);
    if (slices.hasSynced || this.#abort.signal.aborted) return;
    const services = new Set([...this.#policies.values()].flatMap(servicesOf));
    const listing = await this.#dataplane.list().catch((error: unknown) => {
      this.#o.log.error("Failed to read the last known endpoints of Services", error);
      return "";
    });
    const members = [...services].flatMap((service) => listedEndpoints(listing, service));
    for (const [i, member] of members.entries()) this.#graph.setMember(`listed ${i}`, member);
    void slices.synced.then(() => {
      for (const i of members.keys()) this.#graph.setMember(`listed ${i}`, undefined);
      this.#requestSync();
    });
  }

  setGuards(guards: PodGuards): void {
    this.#guards = guards;
    this.#dataplane.setGuards(guards);
    this.#routes?.requestSync();
    this.#requestSync();
  }

  setFailsafe(failsafe: Failsafe): void {
    this.#dataplane.setFailsafe(failsafe);
    this.#requestSync();
  }

  setTier(name: string, tier: Tier | undefined): void {
    this.#graph.setTier(name, tier);
    this.#requestSync();
  }

  setHostEndpoint(key: string, endpoint: CalicoHostEndpoint | undefined): void {
    if (endpoint) this.#hostEndpoints.set(key, endpoint);
    else this.#hostEndpoints.delete(key);
    const isLocal = endpoint?.spec.node === this.#o.nodeName;
    if (isLocal && !endpoint.spec.interfaceName) {
      this.#hostEndpointsWithoutInterface.set(key, endpoint);
      this.#pollInterfaces();
      return;
    }
    this.#hostEndpointsWithoutInterface.delete(key);
    this.#graph.setMember(key, endpoint && this.#hostMember(endpoint), isLocal);
    this.#requestSync();
  }

  /**
   * Polls for the interfaces that have each host endpoint's expectedIPs, because an address can
   * appear later or move.
   */
  #pollInterfaces(): void {
    this.#interfacePoll?.cancel();
    if (this.#hostEndpointsWithoutInterface.size === 0) return;
    const interfaces = this.#o.ownInterfaces();
    for (const [key, endpoint] of this.#hostEndpointsWithoutInterface) {
      const member = this.#hostMember(endpoint, interfaces);
      if (deepEqual(member, this.#graph.member(key))) continue;
      this.#graph.setMember(key, member, true);
      this.#requestSync();
    }
    this.#interfacePoll = this.#o.clock.after(INTERFACE_POLL, () => this.#pollInterfaces());
  }

  setNetworkSet(key: string, set: CalicoNetworkSet | undefined): void {
    this.#endpoints.setNetworkSet(key, set);
  }

  async admit(pod: coreV1.Pod, addresses: readonly string[]): Promise<void> {
    this.#endpoints.admit(pod, addresses);
    await this.ready;
    if (!this.#abort.signal.aborted) await this.#sync();
  }

  #requestSync(): void {
    if (this.#isInSync) void this.#sync();
  }

  /**
   * Resolves once the graph's current state was applied, or the attempt failed. Syncs do not
   * overlap.
   */
  #sync(): Promise<void> {
    this.#nextSync ??= (async () => {
      await this.#currentSync;
      const backoff = this.#failures === 0 ? DEBOUNCE : backoffDelay(retryBackoff, this.#failures);
      await wait(this.#o.clock, backoff, this.#abort.signal);
      // Until its Service's endpoints are known, a Deny rule would let traffic through, and an
      // Allow rule would end connections.
      if (this.#slices?.hasSynced === false) {
        this.#servicesKnown ??= this.#learnServices(this.#slices);
        await Promise.race([this.#servicesKnown, this.#whenAborted()]);
      }
      this.#nextSync = undefined;
      if (this.#abort.signal.aborted) return;
      this.#currentSync = this.#syncOnce();
      await this.#currentSync;
      if (this.#failures > 0) void this.#sync();
    })();
    return this.#nextSync;
  }

  async #syncOnce(): Promise<void> {
    const { clock, metrics, log } = this.#o;
    try {
      const began = clock.elapsed();
      this.#dataplane.update(this.#graph, this.#graph.takeChanges());
      const calculated = clock.elapsed();
      metrics.recordGraphUpdate((calculated - began) / 1000, this.#graph);
      const changes = await this.#dataplane.apply();
      this.#failures = 0;
      this.#failureLog.succeeded();
      this.#syncError = undefined;
      this.#flows.synced(changes);
      if (changes === 0) return;
      const ms = clock.elapsed() - calculated;
      metrics.recordApply(ms / 1000);
      log.info("Applied network policies", { changes, ms: Math.round(ms) }, 3);
    } catch (error) {
      this.#failures++;
      metrics.recordApplyFailure();
      this.#syncError = `failed to apply network policies: ${errorMessage(error)}`;
      this.#failureLog.failed("Failed to apply network policies; will retry", error, {
        table: this.#o.tableName,
      });
    }
  }

  #watchKernel(): void {
    const { clock, nftablesRefreshInterval, log, metrics, tableName } = this.#o;
    let generation = nftablesGeneration();
    const changed = () => {
      const currentGeneration = nftablesGeneration();
      if (currentGeneration === generation) return false;
      generation = currentGeneration;
      return true;
    };
    const check = async () => {
      try {
        await this.#currentSync;
        const drift = await this.#dataplane.detectDrift();
        if (drift === undefined) return;
        log.warn("Another program changed the network policy nftables tables; recreating them", {
          table: tableName,
          drift,
        });
      } catch (error) {
        log.error("Failed to check the network policy nftables tables", error, {
          table: tableName,
        });
        return;
      }
      metrics.recordDriftRepair();
      await this.#sync();
    };
    this.#resync = new Resync(
      { clock, changed, period: nftablesRefreshInterval },
      check,
      this.#abort.signal,
    );
  }
}
