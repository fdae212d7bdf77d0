// Connects this machine's node to the nodes on other machines: tracks the uplink interface, and
// reconciles the routes to those nodes. It does nothing in a single-machine cluster.

import { join } from "node:path";
import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { MACHINE_LABEL, settingsConfigMap } from "../../api/rules/node-join.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps, nodes, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { NodeNetwork, UnderlayRequirements, Uplink } from "../../network/pod-network.ts";
import { Resync } from "../../network/resync.ts";
import { watchNetwork } from "../../network/watcher.ts";
import type { Component } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { realClock, wait } from "../../platform/time/clock.ts";
import { isControlPlaneUp } from "../control-plane/machines/records.ts";
import { readSettings } from "../credentials/tokens/published.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import { requestRestart } from "../processes/restart.ts";
import type { Host } from "./host.ts";
import { NetworkProbe } from "./network-probe.ts";
import type { MachineNetworkStatus } from "./node-patch.ts";
import { type Peer, peersOf } from "./peers.ts";
import { podCidrsOf } from "./registration.ts";

const log = logger("machine-network");

/**
 * How long a pod network outage must last, in milliseconds, before NetworkUnavailable becomes
 * Unknown (`reported`) and then True (`confirmed`), which keeps new pods off the node. `confirmed`
 * is long enough for a peer that is down to become NotReady first, so that its failure is not
 * blamed on this node's network.
 */
const outageDelays = { reported: 5000, confirmed: 45_000 } as const;
/** Milliseconds that the first machine has to publish its address, and between checks for it. */
const PUBLISH_TIMEOUT = 30_000;
const POLL_INTERVAL = 100;

export interface MachineLinksOptions {
  transport: ApiTransport;
  nodeName: string;
  podCidrs: readonly string[];
  host: Host;
  cluster: ClusterSettings;
  networkRequirements: UnderlayRequirements;
  network: NodeNetwork;
  /**
   * Whether host endpoint policies may drop the probe, which the host sends, even though pod
   * traffic works.
   */
  mayBlockProbes(): boolean;
  /** Called when `networkStatus` may have changed. */
  onSynced(): void;
}

export class MachineLinks implements Component {
  readonly name = "machine-network";
  readonly #failureLog = new FailureLog({
    log,
    recovery: "Connected this node with the other machines",
  });
  readonly #options: MachineLinksOptions;
  readonly #informer: Informer<core.Node>;
  /**
   * The cluster's settings, on a joined machine. If the first machine restarts with more local
   * nodes, the peers must be recomputed.
   */
  readonly #settings: Informer<core.ConfigMap> | undefined;
  readonly #probe: NetworkProbe;
  readonly #abort = new AbortController();
  readonly #initialSync = Promise.withResolvers<void>();
  #peers: readonly Peer[] = [];
  #cluster: ClusterSettings;
  #uplink: Uplink;
  #onUplink: (uplink: Uplink) => void = () => {};
  #resync: Resync | undefined;
  #unwatch: (() => Promise<void>) | undefined;
  #lastSyncedPeers: readonly Peer[] | undefined;
  #hasChosenUplink = false;
  #isKernelChanged = false;
  #problem: string | undefined;
  #outageSince: number | undefined;

  constructor(options: MachineLinksOptions) {
    this.#options = options;
    this.#uplink = options.host.uplink;
    this.#informer = new Informer<core.Node>(options.transport, nodes, {
      labelSelector: MACHINE_LABEL,
    });
    const { namespace, name } = settingsConfigMap;
    if (options.nodeName !== options.cluster.firstNode)
      this.#settings = new Informer<core.ConfigMap>(options.transport, configMaps, {
        namespace,
        fieldSelector: `metadata.name=${name}`,
      });
    this.#cluster = options.cluster;
    this.#probe = new NetworkProbe(
      () => this.#peers.find(({ probeTarget }) => probeTarget),
      options.networkRequirements.requirement,
      ({ name }) => isControlPlaneUp(options.transport, name),
      join(options.host.dir, "pod-network-worked"),
    );
  }

  /** Whether the cluster has other machines to connect to. */
  get isActive(): boolean {
    return this.#uplink.address !== undefined || this.#problem !== undefined;
  }

  /**
   * What the Node should report about the machine. Undefined until the other machines are known.
   * Callers poll it every second.
   */
  get networkStatus(): MachineNetworkStatus | undefined {
    if (!this.#hasChosenUplink) return undefined;
    const { address, addressV6 } = this.#uplink;
    return {
      addresses: address && (addressV6 ? `${address},${addressV6}` : address),
      outage: this.#outage(),
    };
  }

  /**
   * Resolves with the interface that leads to the other nodes. On the first machine, it changes
   * when a second machine joins.
   */
  async watchUplink(onChange: (uplink: Uplink) => void): Promise<Uplink> {
    await this.#initialSync.promise;
    this.#onUplink = onChange;
    return this.#uplink;
  }

  /**
   * Probes the pod network. Resolves with a description of the problem, or with undefined if none
   * is found.
   */
  async check(): Promise<string | undefined> {
    const { transport, nodeName, cluster } = this.#options;
    const { signal } = this.#abort;
    await this.#initialSync.promise;
    const first = await resource(transport, nodes)
      .get(cluster.firstNode)
      .catch(() => undefined);
    if (!first || !isReady(first) || cluster.firstNode === nodeName) return undefined;
    // The first machine publishes its address only once it has seen another machine's Node.
    const deadline = realClock.elapsed() + PUBLISH_TIMEOUT;
    while (!this.#peers.some(({ name }) => name === cluster.firstNode) && !signal.aborted) {
      if (realClock.elapsed() > deadline)
        return `node ${cluster.firstNode} has not connected to this machine: see 'kubun status' there`;
      await wait(realClock, POLL_INTERVAL, signal);
    }
    this.#probe.start();
    return (await this.#probe.waitForResult()) && this.notReady();
  }

  async start(): Promise<void> {
    const onChange = (): void => {
      if (!this.#informer.hasSynced || this.#abort.signal.aborted) return;
      const peers = this.#currentPeers();
      if (this.#resync && deepEqual(peers, this.#peers)) return;
      this.#peers = peers;
      if (this.#resync) this.#resync.requestSync();
      // A single-machine cluster needs no sync loop, unless its Node still has the machine label
      // from when it had peers.
      else if (peers.length === 0 && !this.#ownNode && this.#uplink.address === undefined)
        this.#initialSync.resolve();
      else this.#startSyncing();
    };
    this.#informer.on({ add: onChange, update: onChange, delete: onChange });
    this.#informer.start();
    const onSettings = (configMap: core.ConfigMap): void => {
      this.#cluster = readSettings(configMap);
      // The pod network's VNI follows from this ID.
      if (this.#cluster.clusterId !== this.#options.cluster.clusterId)
        requestRestart("the cluster was restored");
      onChange();
    };
    this.#settings?.on({ add: onSettings, update: (_, configMap) => onSettings(configMap) });
    this.#settings?.start();
    void this.#informer.synced.then(onChange);
  }

  notReady(): string | undefined {
    return this.#problem ?? this.#probe.problem;
  }

  /** Stops syncing. Routes stay in place, because pods keep running. */
  async stop(): Promise<void> {
    this.#abort.abort();
    this.#initialSync.resolve();
    this.#probe.stop();
    await Promise.all([
      this.#informer.stop(),
      this.#settings?.stop(),
      this.#resync?.stopped,
      this.#unwatch?.(),
    ]);
  }

  get #ownNode(): core.Node | undefined {
    return this.#informer.lister.get(this.#options.nodeName);
  }

  #outage(): MachineNetworkStatus["outage"] {
    const message = this.#problem ?? this.#probe.problem;
    this.#outageSince =
      message === undefined ? undefined : (this.#outageSince ?? realClock.elapsed());
    const age = realClock.elapsed() - (this.#outageSince ?? 0);
    if (message === undefined || age < outageDelays.reported) return undefined;
    const hasRegressed =
      this.#probe.problem !== undefined &&
      this.#probe.hasEverWorked &&
      !this.#options.mayBlockProbes();
    return { message, isConfirmed: hasRegressed && age >= outageDelays.confirmed };
  }

  #startSyncing(): void {
    this.#unwatch = watchNetwork(() => {
      this.#isKernelChanged = true;
      this.#resync?.requestSync();
    });
    const options = {
      clock: realClock,
      changed: () => false,
      failed: () => this.#problem !== undefined,
      period: Number.POSITIVE_INFINITY,
    };
    this.#resync = new Resync(options, () => this.#sync(), this.#abort.signal);
  }

  #currentPeers(): Peer[] {
    const { nodeName: name, podCidrs } = this.#options;
    return peersOf(this.#informer.lister.list(), { name, podCidrs }, this.#cluster);
  }

  async #sync(): Promise<void> {
    const peers = this.#peers;
    if (this.#isKernelChanged || this.#problem || peers !== this.#lastSyncedPeers) {
      this.#isKernelChanged = false;
      this.#lastSyncedPeers = peers;
      this.#problem = await this.#connect(peers).then(
        () => undefined,
        ({ message }: Error) => message,
      );
    }
    this.#initialSync.resolve();
    this.#options.onSynced();
    if (peers.some(({ probeTarget }) => probeTarget)) this.#probe.start();
    if (this.#problem)
      this.#failureLog.failed(
        "Failed to connect this node with the other machines; will retry",
        this.#problem,
      );
    else this.#failureLog.succeeded();
  }

  async #connect(peers: readonly Peer[]): Promise<void> {
    await this.#chooseUplink(peers);
    this.#hasChosenUplink = true;
    await this.#options.network.syncPeers?.(this.#uplink, peers);
    this.#checkPodCidr();
  }

  async #chooseUplink([peer]: readonly Peer[]): Promise<void> {
    const { host } = this.#options;
    const destination = peer?.address ?? host.uplink.address;
    const uplink = destination === undefined ? host.uplink : await host.uplinkTo!(destination);
    if (!uplink)
      throw new Error(
        `this machine has no route to ${destination}, the address of node ${peer?.name}`,
      );
    if (deepEqual(uplink, this.#uplink)) return;
    log.info("Changed the interface that leads to the other nodes", {
      link: uplink.link,
      address: uplink.address,
    });
    this.#uplink = uplink;
    this.#onUplink(uplink);
  }

  /**
   * Detects a pod CIDR that two nodes share, as when the first node starts after others have joined
   * a control plane without it.
   */
  #checkPodCidr(): void {
    const { nodeName, podCidrs } = this.#options;
    const other = this.#informer.lister
      .list()
      .find((node) => node.metadata.name !== nodeName && podCidrsOf(node).includes(podCidrs[0]!));
    if (!other) return;
    // Both nodes pick the same loser, which registers again with another pod CIDR. It is never the
    // first node.
    const nodeToDelete = [nodeName, other.metadata.name]
      .filter((name) => name !== this.#cluster.firstNode)
      .sort()[0];
    throw new Error(
      `node ${other.metadata.name} has this node's pod CIDR ${podCidrs[0]} too: run 'kubectl delete node ${nodeToDelete}'`,
    );
  }
}
