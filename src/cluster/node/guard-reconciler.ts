// Keeps the machine's guard current with the cluster's objects and the machine's interfaces.
import { networkInterfaces } from "node:os";
import { deepEqual } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { contains, formatNetwork, parseNetwork } from "../../api/rules/ip.ts";
import { MACHINE_LABEL } from "../../api/rules/node-join.ts";
import { type Informer, InformerFactory } from "../../client/informer.ts";
import {
  endpointSlices,
  keyOf,
  nodes,
  pods,
  serviceCidrs,
  services,
} from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Guard } from "../../network/guard/guard.ts";
import type { PortClaims } from "../../network/guard/port-claims.ts";
import { ServiceSets } from "../../network/guard/service-sets.ts";
import type { NetworkState } from "../../network/kernel/links.ts";
import { type GuardState, mergeStates } from "../../network/model/model.ts";
import { Nft } from "../../network/nft.ts";
import type { NodeNetwork } from "../../network/pod-network.ts";
import { Resync } from "../../network/resync.ts";
import { watchNetwork } from "../../network/watcher.ts";
import type { Component } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { realClock } from "../../platform/time/clock.ts";
import { nodeListeners, peerControlPlaneListeners } from "../machine/cluster-listeners.ts";
import {
  type GuardPart,
  hostNetworkPodPart,
  peerPart,
  servicePart,
  slicePart,
} from "./guard-state.ts";

export interface GuardReconcilerOptions {
  guard: Guard;
  claims: Pick<PortClaims, "listen">;
  transport: ApiTransport;
  nodeName: string;
  network: Pick<NodeNetwork, "pools" | "watchRouting">;
  /** The cluster's pod CIDRs. */
  podCidrs: readonly string[];
  /** Whether other machines send their pods' packets without a tunnel. */
  isRouted: boolean;
  /** Whether the user serves Ingresses and Gateways to other machines. */
  publishesGateway: boolean;
  /** Whether kube-proxy runs in this process, and will call `watchServices`. */
  hasProxy: boolean;
}

const ADDONS = "cluster DNS or the Ingress controller";

type Source = "services" | "slices" | "cidrs" | "pods" | "peers";

/** The parts of one informer's objects, by their keys. Undefined until it has synced. */
type Parts = Map<string, NonNullable<GuardPart>> | undefined;

export class GuardReconciler implements Component {
  readonly name = "guard";
  readonly #options: GuardReconcilerOptions;
  readonly #informers: InformerFactory;
  readonly #failureLog = new FailureLog({
    log: logger("firewall"),
    severity: "error",
    recovery: "Updated the rules that keep other machines out of the cluster",
  });
  readonly #abort = new AbortController();
  readonly #parts: Record<Source, Parts> = {
    services: undefined,
    slices: undefined,
    cidrs: undefined,
    pods: undefined,
    peers: undefined,
  };
  /** What BGP adds. Until the speaker has started, the last state stands in for it. */
  #routing: Partial<GuardState> = {};
  /** One for each IP family. With legacy iptables there are none, and Services are in the state. */
  readonly #sets: readonly ServiceSets[];
  /** The machine's. */
  #addresses: ReadonlySet<string> = new Set();
  #network: NetworkState | undefined;
  #rereadSlices: (() => void) | undefined;
  /** Whether a part of the state has changed since the kernel last accepted it. */
  #isDirty = true;
  #resync: Resync | undefined;
  #unwatch: (() => Promise<void>) | undefined;
  #problem: string | undefined;

  constructor(options: GuardReconcilerOptions) {
    this.#options = options;
    this.#informers = new InformerFactory(options.transport);
    const { name, settings } = options.guard;
    const families = settings?.backend === "nftables" ? settings.families : [];
    this.#sets = families.map((family) => new ServiceSets(family, name));
  }

  async start(): Promise<void> {
    const { guard, nodeName, network, hasProxy } = this.#options;
    const informers = this.#informers;
    this.#addresses = this.#addressesOf(
      Object.values(networkInterfaces()).flatMap((list = []) => list.map((a) => a.address)),
    );
    const fieldSelector = `spec.nodeName=${nodeName},spec.hostNetwork=true`;
    this.#track("pods", informers.for(pods, { fieldSelector }), hostNetworkPodPart);
    // Only kubun's own networks label the Nodes of machines.
    const machines = guard.settings?.hasUnknownLinks ? {} : { labelSelector: MACHINE_LABEL };
    this.#track("peers", informers.for(nodes, machines), (node) =>
      node.metadata.name === nodeName ? undefined : peerPart(node),
    );
    if (!hasProxy) this.watchServices(informers);
    informers.start();
    network.pools?.onChange(() => this.#stateChanged());
    const { exported, allowedSources } = guard.state;
    if (network.watchRouting) this.#routing = { exported, allowedSources };
    network.watchRouting?.((routing) => {
      if (deepEqual(routing, this.#routing)) return;
      this.#routing = routing;
      this.#stateChanged();
    });
    this.#unwatch = watchNetwork((state) => this.#followNetwork(state));
    const options = {
      clock: realClock,
      changed: () => guard.isStale() || this.#sets.some((set) => set.isLost),
      failed: () => this.#problem !== undefined,
      period: Number.POSITIVE_INFINITY,
    };
    this.#resync = new Resync(options, () => this.#sync(), this.#abort.signal);
  }

  /** Takes Services from informers that another component runs, because they can be many. */
  watchServices(informers: InformerFactory): void {
    const { guard, publishesGateway } = this.#options;
    const inside = (guard.settings?.inside ?? []).map(parseNetwork);
    this.#track("services", informers.for(services), (s) => servicePart(s, publishesGateway));
    this.#rereadSlices = this.#track("slices", informers.for(endpointSlices), (slice) =>
      slicePart(slice, this.#addresses, inside),
    );
    this.#track("cidrs", informers.for(serviceCidrs), ({ spec }) => ({
      inside: (spec?.cidrs ?? []).map((cidr) => formatNetwork(parseNetwork(cidr))),
    }));
  }

  notReady(): string | undefined {
    return this.#problem;
  }

  /** The rules stay, because the pods do. */
  async stop(): Promise<void> {
    this.#abort.abort();
    await Promise.all([this.#informers.stop(), this.#resync?.stopped, this.#unwatch?.()]);
  }

  #addressesOf(listed: readonly string[]): Set<string> {
    const ips = [...listed, ...(this.#options.guard.settings?.nodeAddresses ?? [])];
    // Every pod's link may have one of these.
    return new Set(ips.filter((ip) => !ip.startsWith("fe80:")));
  }

  #followNetwork(network: NetworkState): void {
    const addresses = this.#addressesOf(
      [...network.links.values()].flatMap((link) => link.addr_info.map(({ local }) => local)),
    );
    const isSame = addresses.symmetricDifference(this.#addresses).size === 0;
    this.#addresses = addresses;
    this.#network = network;
    if (!isSame) this.#rereadSlices?.();
    this.#stateChanged();
  }

  #stateChanged(): void {
    this.#isDirty = true;
    this.#resync?.requestSync();
  }

  /** Returns a function that computes the parts again. */
  #track<T extends KubeObject>(
    name: Source,
    informer: Informer<T>,
    partOf: (object: T) => GuardPart,
  ): () => void {
    const parts: Parts = new Map();
    const set = (key: string, part: GuardPart): void => {
      const before = parts.get(key);
      if (deepEqual(before, part)) return;
      if (part) parts.set(key, part);
      else parts.delete(key);
      for (const sets of this.#sets) sets.replace(before, part);
      const isInSets = (each: GuardPart): boolean =>
        Object.keys(each ?? {}).every((field) => field === "published" || field === "backends");
      if (this.#sets.length === 0 || !isInSets(before) || !isInSets(part)) this.#isDirty = true;
      if (this.#parts[name] === parts) this.#resync?.requestSync();
    };
    informer.on({
      add: (object) => set(keyOf(object), partOf(object)),
      update: (_, object) => set(keyOf(object), partOf(object)),
      delete: (object) => set(keyOf(object), undefined),
    });
    void Promise.race([informer.synced, informer.unserved]).then(() => {
      if (this.#abort.signal.aborted) return;
      this.#parts[name] = parts;
      this.#stateChanged();
    });
    return () => {
      for (const object of informer.lister.list()) set(keyOf(object), partOf(object));
    };
  }

  /** Undefined until all objects are known. A part of them would close what is open. */
  #state(): GuardState | undefined {
    const { guard, network, podCidrs, isRouted } = this.#options;
    const all = Object.values(this.#parts);
    if (all.includes(undefined)) return undefined;
    const pools = network.pools?.cidrs ?? [];
    const inside = (guard.settings?.inside ?? []).map(parseNetwork);
    // The nodes of `--nodes` have addresses inside the cluster.
    const peers = mergeStates([...this.#parts.peers!.values()])
      .allowedSources.map(parseNetwork)
      .filter(({ family, base }) => !inside.some((cidr) => contains(cidr, { family, value: base })))
      .map(formatNetwork);
    const remotePods = isRouted && peers.length > 0 ? [...podCidrs, ...pools] : [];
    const { services, slices, cidrs, pods } = this.#parts;
    const sources = [slices, cidrs, pods, ...(this.#sets.length > 0 ? [] : [services])];
    return mergeStates([
      ...sources.flatMap((parts) => [...parts!.values()]),
      { inside: pools, allowedSources: [...peers, ...remotePods] },
      this.#routing,
    ]);
  }

  #claimPorts({ closed }: GuardState): void {
    const { guard, claims, transport } = this.#options;
    const own = guard.settings?.listeners ?? [];
    claims.listen(
      "addons",
      closed.map(({ ip, ...port }) => ({ ...port, address: ip, owner: ADDONS })),
    );
    const ofPeers = [...this.#parts.peers!.values()].flatMap(
      ({ allowedSources = [], isControlPlane }) =>
        allowedSources.flatMap((cidr) => [
          ...nodeListeners(cidr, own),
          ...(isControlPlane ? peerControlPlaneListeners(cidr, transport.host) : []),
        ]),
    );
    claims.listen("peers", ofPeers);
  }

  async #sync(): Promise<void> {
    const { guard } = this.#options;
    const isDirty = this.#isDirty || this.#problem !== undefined;
    this.#isDirty = false;
    try {
      const state = isDirty ? this.#state() : undefined;
      if (state) this.#claimPorts(state);
      const isNew = state !== undefined && !deepEqual(state, guard.state);
      if (isDirty || guard.isStale())
        await guard.ensure(this.#network, isNew ? state : undefined).catch(async (error) => {
          // The last state that the kernel accepted must still return after a flush.
          if (isNew) await guard.ensure(this.#network);
          throw error;
        });
      if (this.#parts.services && this.#parts.slices)
        for (const set of this.#sets) await set.apply(new Nft());
      this.#problem = undefined;
      this.#failureLog.succeeded();
    } catch (error) {
      this.#problem = (error as Error).message;
      this.#failureLog.failed(
        "Failed to update the rules that keep other machines out of the cluster; will retry",
        error,
      );
    }
  }
}
