// The daemon of a host: it finds the interface, takes a subnet, tells pods' CNI
// of it, and keeps the ways to other hosts' subnets as the leases have them.
import { type Settings, withDefaults } from "../api/options/settings.ts";
import { formatNetwork, type Network } from "../api/rules/ip.ts";
import { type Clock, realClock, wait } from "../client/clock.ts";
import { KeptTables } from "../network/kept-tables.ts";
import { Resync } from "../network/resync.ts";
import type { Component } from "../platform/component.ts";
import { endLostConnections } from "../platform/linux/lost-connections.ts";
import { type Logger, logger } from "../platform/log.ts";
import { MetricSet } from "../platform/metrics.ts";
import { type BackendNames, makeBackend } from "./backend.ts";
import { Host } from "./host.ts";
import type { InterfaceChoice } from "./interface.ts";
import { type TableNames, type TrafficOptions, trafficTables } from "./masquerade.ts";
import type { Backend, ExternalInterface, Lease, NetworkConfig, SubnetManager } from "./model/types.ts";
import { flannelOptions } from "./settings.ts";
import { readSubnetFile, writeSubnetFile } from "./subnets/mod.ts";

export interface FlannelOptions extends Partial<Settings<typeof flannelOptions>> {
  subnets: SubnetManager;
  interface: InterfaceChoice;
  /** Where pods' CNI plugin looks for this host's subnet: "/run/flannel/subnet.env". */
  subnetFile: string;
  /** The private key of the wireguard backend, created if it is missing. Default: "/run/flannel/wgkey". */
  wireguardKeyFile?: string | undefined;
  /** What becomes of packets on their way. Default: forward, and masquerade nothing. With false somebody else sees to it. */
  traffic?: Partial<TrafficOptions> | false;
  /** Whether packets for pods that this host doesn't have end here, where no bridge has the subnet. */
  blackhole?: boolean;
  /** Names of devices and tables, where several networks share a host. */
  names?: { devices?: BackendNames; tables?: TableNames };
  /** The file of a network namespace that the host is, instead of this process' own. */
  netns?: string;
  clock?: Clock;
  log?: Logger;
}

/** Milliseconds between attempts to join the network again. */
const RETRY = 1000;

/** One stay in the network: it lasts as long as the interface and the lease do. */
interface Stay {
  external: ExternalInterface;
  backend: Backend;
  own: Lease;
  traffic: KeptTables;
  /** Those that the host's firewall has to let through. With EnableNFTables none, for then flannel keeps to its own tables. */
  opened: readonly Network[];
}

export class Flannel implements Component {
  readonly name = "flannel";
  readonly #options: FlannelOptions;
  readonly #traffic: TrafficOptions | undefined;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #host: Host;
  readonly #metrics = new MetricSet();
  readonly #hosts = this.#metrics.gauge("flannel_hosts", "Number of other hosts in the flannel network.");
  readonly #changes = this.#metrics.counter(
    "flannel_kernel_changes_total",
    "Number of changes made to kernel routes and packet filter rules.",
  );
  readonly #failures = this.#metrics.counter(
    "flannel_kernel_failures_total",
    "Number of failed syncs of kernel routes and packet filter rules.",
  );
  readonly #stopping = new AbortController();
  #trouble: string | undefined = "waiting for the network configuration";
  #backend: Backend | undefined;
  #living: Promise<void> = Promise.resolve();
  /** What the last attempt at a part of the kernel could not do. */
  readonly #wrong = new Map<string, string>();

  constructor(options: FlannelOptions) {
    this.#options = options;
    if (options.traffic !== false) this.#traffic = { masquerade: false, randomPorts: true, forward: true, ...options.traffic };
    this.#clock = options.clock ?? realClock;
    this.#log = options.log ?? logger("flannel");
    this.#host = new Host(options.netns);
  }

  /** Resolves once pods have a subnet; rejects where no waiting would help. */
  async start(): Promise<void> {
    this.#log.info("Fetching network config");
    const config = await this.#options.subnets.networkConfig(this.#stopping.signal);
    this.#log.info("Found network config", { backend: config.backend.type });
    const first = await this.#enter(config);
    this.#living = this.#live(config, first);
  }

  notReady(): string | undefined {
    return this.#trouble ?? this.#options.subnets.notReady();
  }

  /** In Prometheus' format. */
  metrics(): string {
    return this.#metrics.text() + (this.#backend?.metrics?.() ?? "");
  }

  /** What the kernel does for pods goes on. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#living;
    this.#trouble = "stopped";
  }

  /** Stays in the network, and enters it again after whatever ends a stay. */
  async #live(config: NetworkConfig, first: Stay): Promise<void> {
    const { signal } = this.#stopping;
    let stay: Stay | undefined = first;
    // Once in any case, for a daemon that is stopped while it starts has a stay to end.
    do {
      try {
        // It may be what ended the stay before.
        if (!stay) config = await this.#options.subnets.networkConfig(signal);
        stay ??= await this.#enter(config);
        await this.#follow(stay);
      } catch (error) {
        if (signal.aborted) break;
        const why = (error as Error).message;
        if (this.#trouble !== why) this.#log.error("Failed to join the flannel network; will retry", error);
        this.#trouble = why;
        await wait(this.#clock, RETRY, signal);
      }
      stay = undefined;
    } while (!signal.aborted);
  }

  /** Finds the interface, takes the subnet, and tells of it. */
  async #enter(config: NetworkConfig): Promise<Stay> {
    const { subnets, subnetFile, names, netns, wireguardKeyFile } = this.#options;
    const { signal } = this.#stopping;
    const remembered = await subnets.remembered(signal);
    const { publicIP, publicIPv6 } = remembered;
    const ranges = [config.ipv4, config.ipv6].filter((range) => range !== undefined);
    const external = await this.#host.findInterface(
      { ...this.#options.interface, ...(publicIP ? { publicIP } : {}), ...(publicIPv6 ? { publicIPv6 } : {}) },
      ranges.map((range) => range.network.family),
    );
    this.#log.info("Using interface", { ...external });
    const backend = await makeBackend({
      ...{ config, external, ip: this.#host.ip, remembered, wireguardKeyFile },
      ...(netns === undefined ? {} : { netns }),
      ...(names?.devices ? { names: names.devices } : {}),
    });
    try {
      const own = await subnets.acquire(config, backend.attributes, signal);
      await backend.join(own);
      const tables = this.#traffic ? trafficTables(config, own, this.#traffic, names?.tables) : [];
      const traffic = new KeptTables(this.#host.nft, this.#host.tablesGeneration, tables);
      await traffic.ensure();
      const networks = ranges.map((range) => range.network);
      const opened = this.#traffic?.forward && !config.enableNFTables ? networks : [];
      await this.#openFirewall(opened);
      await this.#host.leave(this.#formerly(networks));
      writeSubnetFile(subnetFile, config, own, backend.mtu, this.#traffic?.masquerade ?? false);
      this.#trouble = undefined;
      return { external, backend, own, traffic, opened };
    } catch (error) {
      await backend.stop();
      throw error;
    }
  }

  /** Networks that the host was in before, as its subnet.env says, and is no longer. */
  #formerly(now: readonly Network[]): Network[] {
    const { network, ipv6Network } = readSubnetFile(this.#options.subnetFile);
    const names = now.map(formatNetwork);
    return [network, ipv6Network].filter((n) => n !== undefined).filter((n) => !names.includes(formatNetwork(n)));
  }

  /** Until the interface is another, the lease is lost, or the daemon stops. */
  async #follow(stay: Stay): Promise<void> {
    const ending = new AbortController();
    const signal = AbortSignal.any([this.#stopping.signal, ending.signal]);
    this.#backend = stay.backend;
    let others: readonly Lease[] | undefined;
    using events = this.#host.routeEvents();
    const look = async () => {
      if (await this.#host.stillHas(stay.external)) {
        const subnets = [stay.own.ipv4, stay.own.ipv6].filter((subnet) => subnet !== undefined);
        const ended = this.#options.blackhole ? await this.#host.endStrays(subnets) : [];
        return others ? [...ended, ...(await stay.backend.apply(others))] : ended;
      }
      this.#log.warn("External interface changed; selecting it again", { interface: stay.external.name });
      // To the store, or the apiserver, which have to hear of it.
      endLostConnections();
      ending.abort();
      return [];
    };
    const common = { clock: this.#clock, period: withDefaults(flannelOptions, this.#options).resyncPeriod };
    const ways = new Resync({ ...common, changed: () => events.changed() }, () => this.#keep("routes", look), signal);
    const tables = new Resync(
      { ...common, changed: () => stay.traffic.changed() },
      async () => {
        await this.#keep("nftables", () => stay.traffic.ensure());
        await this.#openFirewall(stay.opened);
      },
      signal,
    );
    const kept = Promise.all([ways.ended, tables.ended]);
    // The kernel does not tell of changes any more.
    kept.catch(() => ending.abort());
    try {
      await this.#options.subnets.follow(
        stay.own,
        (leases) => {
          others = leases;
          this.#hosts.set(leases.length);
          ways.now();
        },
        signal,
      );
    } finally {
      ending.abort();
      this.#backend = undefined;
      try {
        await kept;
      } finally {
        await stay.backend.stop();
      }
    }
  }

  /** Hosts whose firewall can't be changed may have let pods through already, so that is no reason to stay away. */
  #openFirewall(networks: readonly Network[]): Promise<void> {
    return this.#keep("firewall", () => this.#host.openFirewall(networks));
  }

  /** Brings a part of the kernel to what it has to have, and tells of it, of what is wrong only once. */
  async #keep(part: string, bring: () => Promise<string[]>): Promise<void> {
    let why: string | undefined;
    try {
      const done = await bring();
      this.#changes.inc(done.length, { part });
      if (done.length > 0) this.#log.info(`Updated kernel ${part}`, { changes: done.length });
      for (const what of done) this.#log.info(what, {}, 1);
    } catch (error) {
      why = (error as Error).message;
      this.#failures.inc(1, { part });
      if (why !== this.#wrong.get(part)) this.#log.error(`Failed to sync kernel ${part}`, error);
    }
    if (why === undefined) this.#wrong.delete(part);
    else this.#wrong.set(part, why);
  }
}
