// Connects the node of a machine with those of the cluster's other machines: publishes its address, and keeps
// routes and firewall in step with theirs. It does nothing on a first machine that is alone.

import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { MACHINE_ADDRESS, MACHINE_LABEL, settingsConfigMap } from "../../api/rules/node-join.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps, nodes, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { Firewall } from "../../network/firewall/firewall.ts";
import type { BetweenMachines, NodeNetwork, Uplink } from "../../network/pod-network.ts";
import { Resync } from "../../network/resync.ts";
import { realClock, wait } from "../../platform/clock.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { isControlPlaneUp } from "../control-plane/machines/records.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import { rangesOf } from "../model/dual-stack.ts";
import { machinesTag } from "../model/node-layout.ts";
import { readSettings } from "../tokens/published.ts";
import type { Host } from "./host.ts";
import { NetworkProbe } from "./network-probe.ts";
import { firewallOpenings, type Peer, peersOf } from "./peers.ts";
import { podCidrsOf } from "./registration.ts";

const log = logger("machine-network");

/** Milliseconds between checks of the kernel's state. */
const PERIOD = 15_000;
/** Milliseconds that the first machine has to publish its address, and between checks for it. */
const PUBLISH_TIMEOUT = 30_000;
const POLL = 100;

export interface MachineLinksOptions {
  transport: ApiTransport;
  nodeName: string;
  podCidrs: readonly string[];
  host: Host;
  cluster: ClusterSettings;
  between: BetweenMachines;
  network: NodeNetwork;
  kubeletPort(): number;
}

export class MachineLinks implements Component {
  readonly name = "machine-network";
  readonly #options: MachineLinksOptions;
  readonly #informer: Informer<core.Node>;
  /** On a machine that joined: the first one may be restarted with nodes in network namespaces. */
  readonly #settings: Informer<core.ConfigMap> | undefined;
  readonly #firewall: Firewall;
  readonly #probe: NetworkProbe;
  readonly #end = new AbortController();
  readonly #known = Promise.withResolvers<void>();
  #peers: readonly Peer[] = [];
  #cluster: ClusterSettings;
  #uplink: Uplink;
  #onUplink: (uplink: Uplink) => void = () => {};
  #opened: { rules: readonly string[]; generation: number | undefined } | undefined;
  #resync: Resync | undefined;
  #trouble: string | undefined;

  constructor(options: MachineLinksOptions) {
    this.#options = options;
    this.#uplink = options.host.uplink;
    this.#informer = new Informer<core.Node>(options.transport, nodes, { labelSelector: MACHINE_LABEL });
    const { namespace, name } = settingsConfigMap;
    if (options.nodeName !== options.cluster.firstNode)
      this.#settings = new Informer<core.ConfigMap>(options.transport, configMaps, { namespace, fieldSelector: `metadata.name=${name}` });
    this.#cluster = options.cluster;
    this.#firewall = new Firewall(machinesTag(options.host.id));
    this.#probe = new NetworkProbe(
      () => this.#peers.find(({ probe }) => probe),
      options.between.requirement,
      ({ name }) => isControlPlaneUp(options.transport, name),
    );
  }

  /** Whether it has anything to do. */
  get isActive(): boolean {
    return this.#uplink.address !== undefined || this.#trouble !== undefined;
  }

  /** Resolves with the interface that leads to the other nodes. The first machine's changes when another joins. */
  async followUplink(onChange: (uplink: Uplink) => void): Promise<Uplink> {
    await this.#known.promise;
    this.#onUplink = onChange;
    return this.#uplink;
  }

  /** Resolves once the pod network is seen to work, or with why it does not. */
  async check(): Promise<string | undefined> {
    const { transport, nodeName, cluster } = this.#options;
    const { signal } = this.#end;
    await this.#known.promise;
    const first = await resource(transport, nodes)
      .get(cluster.firstNode)
      .catch(() => undefined);
    if (!first || !isReady(first) || cluster.firstNode === nodeName) return undefined;
    // The first machine publishes its address only once it has seen another.
    const deadline = realClock.elapsed() + PUBLISH_TIMEOUT;
    while (!this.#peers.some(({ name }) => name === cluster.firstNode) && !signal.aborted) {
      if (realClock.elapsed() > deadline) return `node ${cluster.firstNode} has not connected to this machine: see 'kubun status' there`;
      await wait(realClock, POLL, signal);
    }
    this.#probe.start();
    return (await this.#probe.outcome()) && this.notReady();
  }

  async start(): Promise<void> {
    const onChange = (): void => {
      if (!this.#informer.hasSynced || this.#end.signal.aborted) return;
      const peers = this.#currentPeers();
      if (this.#resync && deepEqual(peers, this.#peers) && this.#isPublished()) return;
      this.#peers = peers;
      this.#resync?.now();
      // A first machine that is alone starts no loop, unless it had company at its last start.
      if (peers.length === 0 && !this.#own && this.#uplink.address === undefined) return this.#known.resolve();
      this.#resync ??= new Resync(
        { clock: realClock, changed: () => this.#trouble !== undefined, period: PERIOD },
        () => this.#look(),
        this.#end.signal,
      );
    };
    this.#informer.on({ add: onChange, update: onChange, delete: onChange });
    this.#informer.start();
    const onSettings = (configMap: core.ConfigMap): void => {
      this.#cluster = readSettings(configMap);
      onChange();
    };
    this.#settings?.on({ add: onSettings, update: (_, configMap) => onSettings(configMap) });
    this.#settings?.start();
    void this.#informer.synced.then(onChange);
  }

  notReady(): string | undefined {
    return this.#trouble ?? this.#probe.problem;
  }

  /** Routes and firewall rules stay, as pods do. */
  async stop(): Promise<void> {
    this.#end.abort();
    this.#known.resolve();
    this.#probe.stop();
    await Promise.all([this.#informer.stop(), this.#settings?.stop(), this.#resync?.ended]);
  }

  get #own(): core.Node | undefined {
    return this.#informer.lister.get(this.#options.nodeName);
  }

  get #addresses(): string | undefined {
    const { address, addressV6 } = this.#uplink;
    return address && (addressV6 ? `${address},${addressV6}` : address);
  }

  #isPublished(): boolean {
    return this.#own?.metadata.annotations?.[MACHINE_ADDRESS] === this.#addresses;
  }

  #currentPeers(): Peer[] {
    const { nodeName: name, podCidrs } = this.#options;
    return peersOf(this.#informer.lister.list(), { name, podCidrs }, this.#cluster);
  }

  async #look(): Promise<void> {
    const peers = this.#peers;
    const steps = [
      () => this.#chooseUplink(peers),
      () => this.#openFirewall(peers),
      () => this.#options.network.connect?.(this.#uplink, peers),
      () => this.#publish(),
      () => this.#checkPodCidr(),
    ];
    const failures: string[] = [];
    for (const step of steps) {
      try {
        await step();
      } catch (error) {
        failures.push((error as Error).message);
      }
    }
    this.#known.resolve();
    if (peers.some(({ probe }) => probe)) this.#probe.start();
    const trouble = failures.join("; ") || undefined;
    if (trouble && trouble !== this.#trouble) log.warn("Failed to connect this node with the other machines; will retry", { err: trouble });
    this.#trouble = trouble;
  }

  async #chooseUplink(peers: readonly Peer[]): Promise<void> {
    const { host } = this.#options;
    const uplink = peers[0] ? await host.uplinkTo!(peers[0].address) : host.uplink;
    if (!uplink) throw new Error(`this machine has no route to ${peers[0]!.address}, the address of node ${peers[0]!.name}`);
    if (deepEqual(uplink, this.#uplink)) return;
    log.info("Changed the interface that leads to the other nodes", { link: uplink.link, address: uplink.address });
    this.#uplink = uplink;
    this.#onUplink(uplink);
  }

  async #publish(): Promise<void> {
    if (this.#isPublished()) return;
    const addresses = this.#addresses ?? null;
    const metadata = { labels: { [MACHINE_LABEL]: addresses && "true" }, annotations: { [MACHINE_ADDRESS]: addresses } };
    // The agent may only change its Node's status, and metadata comes with that.
    await resource(this.#options.transport, nodes).patch(this.#options.nodeName, "merge", { metadata }, { subresource: "status" });
  }

  async #openFirewall(peers: readonly Peer[]): Promise<void> {
    const { between: network, host, cluster, kubeletPort } = this.#options;
    const podAddress = host.podCidrs && host.address;
    const rules = firewallOpenings(peers, {
      network,
      hostId: host.id,
      kubeletPort: kubeletPort(),
      podCidrs: rangesOf(cluster, "podCidr"),
      podAddress,
    });
    const generation = this.#firewall.generation();
    if (generation !== undefined && deepEqual(this.#opened, { rules, generation })) return;
    await this.#firewall.openOnly(rules);
    this.#opened = { rules, generation };
  }

  /** As when the first node starts after others have joined a control plane without it. */
  #checkPodCidr(): void {
    const { nodeName, podCidrs } = this.#options;
    const other = this.#informer.lister.list().find((node) => node.metadata.name !== nodeName && podCidrsOf(node).includes(podCidrs[0]!));
    if (other)
      throw new Error(`node ${other.metadata.name} has this node's pod CIDR ${podCidrs[0]} too: have one of them leave and join again`);
  }
}
