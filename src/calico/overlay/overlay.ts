// Manages a node's VXLAN, IPIP and WireGuard devices, their routes, and outgoing NAT. It creates
// nothing for pools that use none of them.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isNetwork, network } from "../../api/rules/calico-values.ts";
import {
  type Address,
  addressBits,
  type Family,
  formatAddress,
  formatNetwork,
  type Network,
  overlaps,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { EventRecorder, referenceTo } from "../../client/events.ts";
import { InformerFactory } from "../../client/informer.ts";
import { nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { runCommands } from "../../network/host.ts";
import { IpRoute } from "../../network/iproute.ts";
import { vtepMac } from "../../network/kernel/mac.ts";
import {
  forwardingChanges,
  type ListedForwarding,
  type ListedNeighbor,
  neighborChanges,
} from "../../network/kernel/neighbors.ts";
import { type ListedRoute, routeChanges } from "../../network/kernel/routes.ts";
import { deviceChanges, type ListedDevice } from "../../network/kernel/vxlan.ts";
import { Resync } from "../../network/resync.ts";
import { RouteEvents } from "../../platform/linux/route-events.ts";
import type { Logger } from "../../platform/log.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { bgpConfigurations } from "../bgp/config/resources.ts";
import { tunnelSources, VXLAN_PORT } from "../felix/tunnels.ts";
import { allocationsOf } from "../ipam/block.ts";
import type { Ipam } from "../ipam/mod.ts";
import { type IpamBlock, type IpPool, ipamBlocks, ipPools } from "../ipam/model/resources.ts";
import { isForLoadBalancers, isOpenToPods, PoolsFullError } from "../ipam/pools.ts";
import { annotate } from "../model/annotations.ts";
import { type FelixSpec, felixConfigurations, felixSpecFor } from "../resources/felix.ts";
import { annotationsOf, overlayHostOf } from "./hosts.ts";
import { type Protections, serviceRangesOf } from "./protections.ts";
import {
  encapsulatedPools,
  isEncapsulationEnabled,
  type NodeNetwork,
  type OverlayHost,
  type OverlayPool,
  overlayRoutes,
} from "./routes.ts";
import { OverlayTables } from "./tables.ts";
import { ensureTunnelAddress } from "./tunnel-address.ts";
import {
  WireGuard,
  type WireGuardNames,
  type WireGuardSettings,
  wireguardSettings,
} from "./wireguard.ts";

export interface OverlayOptions {
  transport: ApiTransport;
  ipam: Ipam;
  nodeName: string;
  /** The interface that leads to the other hosts. */
  uplink: string;
  /** By default, the overlay follows the interface's. */
  uplinkMtu?: number;
  /** The names of the tunnel devices. */
  links: Readonly<Record<Family | "ipip", string>>;
  /** The name of the tables with outgoing NAT and the fixed protections. */
  tableName: string;
  /** The VXLAN network identifier. The kernel allows one device per VNI and port. */
  vni: number;
  wireguard: WireGuardNames;
  /** Settings that take precedence over every FelixConfiguration. */
  overrides?: FelixSpec;
  /** Called in each sync. */
  onSync(state: OverlayState): void;
  clock: Clock;
  log: Logger;
}

export interface OverlayState {
  nodes: readonly coreV1.Node[];
  /** The pools of workloads. */
  pools: readonly IpPool[];
  /** The CIDRs that hold pods and nothing else: the pools that are open, and the others' blocks. */
  podCidrs: readonly string[];
  felix: FelixSpec;
  /** The pods' MTU. */
  mtu: number;
}

/** Marks routes (rtm_protocol), as upstream's Felix does. */
const PROTOCOL = "80";
const families: readonly Family[] = ["IPv4", "IPv6"];
const RESYNC_PERIOD = 90_000;
/** The encapsulation overhead in bytes. */
const overhead = { IPv4: 50, IPv6: 70, ipip: 20 } as const;

const hostNetwork = ({ family, value }: Address): Network => ({
  family,
  base: value,
  prefix: addressBits(family),
});

/** Returns each node's blocks and borrowed addresses. */
export function nodeNetworksOf(blocks: readonly IpamBlock[]): NodeNetwork[] {
  return blocks.flatMap(({ spec }) => {
    const owner = spec.affinity?.match(/^host:(.*)/)?.[1];
    const borrowed = allocationsOf(spec).flatMap(({ address, attribute }) => {
      const host = attribute.secondary?.node;
      return host !== undefined && host !== owner ? [{ network: hostNetwork(address), host }] : [];
    });
    return [...(owner ? [{ network: parseNetwork(spec.cidr), host: owner }] : []), ...borrowed];
  });
}

function podCidrsOf(
  pools: readonly IpPool[],
  openPools: readonly IpPool[],
  blocks: readonly IpamBlock[],
): string[] {
  const cidrOf = ({ spec }: IpPool | IpamBlock): Network => parseNetwork(spec.cidr);
  const closed = pools.filter((pool) => !openPools.includes(pool)).map(cidrOf);
  const used = blocks.map(cidrOf).filter((block) => closed.some((pool) => overlaps(pool, block)));
  return [...openPools.map(cidrOf), ...used].map(formatNetwork);
}

export class Overlay {
  readonly #o: OverlayOptions;
  readonly #ip = new IpRoute();
  readonly #informers: InformerFactory;
  readonly #recorder: EventRecorder;
  readonly #tables: OverlayTables;
  readonly #wireguard: Record<Family, WireGuard>;
  readonly #abort = new AbortController();
  #events: RouteEvents | undefined;
  #resync: Resync | undefined;
  /** Families with no overlay state. They are skipped, because every new pod triggers a resync. */
  readonly #unusedFamilies = new Set<Family>();
  #uplinkMtu: number;
  #pools: OverlayPool[] = [];
  /** The pools from which pods get addresses. */
  #podPools: Network[] = [];
  #problem: string | undefined = "waiting for the IP pool cache to sync";

  constructor(options: OverlayOptions) {
    this.#o = options;
    this.#uplinkMtu = options.uplinkMtu ?? 1500;
    this.#tables = new OverlayTables(options.tableName);
    const { transport, ipam, nodeName, clock, log } = options;
    const source = { component: "calico-node", host: nodeName };
    this.#recorder = new EventRecorder(transport, { ...source, clock, log });
    const wireguard = (family: Family) =>
      new WireGuard(family, { ...options.wireguard, transport, ipam, nodeName });
    this.#wireguard = { IPv4: wireguard("IPv4"), IPv6: wireguard("IPv6") };
    this.#informers = new InformerFactory(options.transport, {
      clock: options.clock,
      log: options.log,
    });
  }

  /** Resolves after the first sync. */
  async start(): Promise<void> {
    const resync = () => this.#resync?.requestSync();
    for (const kind of [nodes, ipPools, felixConfigurations, bgpConfigurations])
      this.#informers.for(kind as typeof nodes).on({ add: resync, update: resync, delete: resync });
    this.#informers.start();
    await this.#informers.synced();
    if (this.#abort.signal.aborted) return;
    const { clock } = this.#o;
    const events = new RouteEvents();
    this.#events = events;
    const changed = () =>
      (events.changed() && (this.#unusedFamilies.size < families.length || this.#encrypts)) ||
      this.#tables.changed();
    const first = Promise.withResolvers<void>();
    const sync = async () => {
      await this.#sync();
      first.resolve();
    };
    this.#resync = new Resync(
      { clock, changed, failed: () => this.#problem !== undefined, period: RESYNC_PERIOD },
      sync,
      this.#abort.signal,
    );
    await first.promise;
  }

  notReady(): string | undefined {
    return this.#problem ?? this.#informers.trouble;
  }

  /** The pods' MTU: the lowest of all paths to other hosts. */
  get mtu(): number {
    const tunnelMtus = encapsulatedPools(this.#pools).map(({ network, vxlan }) =>
      this.#mtuOf(isEncapsulationEnabled(vxlan) ? network.family : "ipip"),
    );
    return Math.min(
      this.#uplinkMtu,
      ...tunnelMtus,
      ...families.flatMap((family) => this.#encryptionOf(family)?.mtu ?? []),
    );
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#informers.stop();
    await this.#resync?.stopped;
    await this.#recorder.stop();
    this.#events?.[Symbol.dispose]();
    this.#events = undefined;
  }

  get #felix(): FelixSpec {
    return {
      ...felixSpecFor(this.#informers.for(felixConfigurations).lister.list(), this.#o.nodeName),
      ...this.#o.overrides,
    };
  }

  get #vxlan(): { port: number; vni: number } {
    const { vxlanPort = VXLAN_PORT, vxlanVNI = this.#o.vni } = this.#felix;
    return { port: vxlanPort, vni: vxlanVNI };
  }

  #encryptionOf(family: Family): WireGuardSettings | undefined {
    return this.#podPools.some((pool) => pool.family === family)
      ? wireguardSettings(this.#felix, family, this.#uplinkMtu)
      : undefined;
  }

  get #encrypts(): boolean {
    return families.some((family) => this.#encryptionOf(family));
  }

  async #syncWireGuard(
    family: Family,
    nodeNetworks: readonly NodeNetwork[],
    problems: string[],
  ): Promise<string[]> {
    const settings = this.#encryptionOf(family);
    const { lister } = this.#informers.for(nodes);
    const pools = this.#podPools.filter((pool) => pool.family === family);
    const disabledPools = this.#validPools()
      .filter(({ spec }) => spec.disabled)
      .map(({ spec }) => parseNetwork(spec.cidr));
    const wireguard = this.#wireguard[family];
    if (settings)
      return wireguard.enable(
        settings,
        lister.list(),
        { pools, disabledPools },
        nodeNetworks,
        problems,
      );
    await wireguard.disable(lister.get(this.#o.nodeName));
    return [];
  }

  /** Returns the MTU of a family's VXLAN device, or of the IPIP device. */
  #mtuOf(encapsulation: keyof typeof overhead): number {
    const { vxlanMTU, vxlanMTUV6, ipipMTU } = this.#felix;
    return (
      { IPv4: vxlanMTU, IPv6: vxlanMTUV6, ipip: ipipMTU }[encapsulation] ??
      this.#uplinkMtu - overhead[encapsulation]
    );
  }

  /** Upstream's CRDs accept any CIDR, and one bad pool must not stop the routes of the others. */
  #validPools(problems: string[] = []): IpPool[] {
    return this.#informers
      .for(ipPools)
      .lister.list()
      .filter(({ metadata, spec }) => {
        if (spec?.cidr?.includes("/") && isNetwork(spec.cidr)) return true;
        problems.push(`IPPool ${metadata.name} has no valid CIDR`);
        return false;
      });
  }

  async #readUplinkMtu(): Promise<void> {
    const [found] = await this.#ip.list<{ mtu: number }>("ip", [`link show dev ${this.#o.uplink}`]);
    this.#uplinkMtu = found!.rows[0]?.mtu ?? this.#uplinkMtu;
  }

  async #sync(): Promise<void> {
    const { log } = this.#o;
    const problems: string[] = [];
    const changes: string[] = [];
    try {
      if (this.#o.uplinkMtu === undefined) await this.#readUplinkMtu();
      const pools = this.#validPools(problems);
      this.#pools = pools.map(({ spec }) => ({
        network: parseNetwork(spec.cidr),
        vxlan: spec.vxlanMode ?? "Never",
        ipip: spec.ipipMode ?? "Never",
      }));
      const podPools = pools.filter((pool) => !isForLoadBalancers(pool));
      this.#podPools = podPools.map(({ spec }) => parseNetwork(spec.cidr));
      // Sync the tables first, because the tunnels may have to wait for the API server.
      changes.push(...(await this.#syncTables(podPools)));
      const allNodes = this.#informers.for(nodes).lister.list();
      const openPools = podPools.filter((pool) => isOpenToPods(pool, allNodes));
      const blocks = await this.#blocks(openPools.length < podPools.length);
      this.#o.onSync({
        nodes: allNodes,
        pools: podPools,
        podCidrs: podCidrsOf(podPools, openPools, blocks),
        felix: this.#felix,
        mtu: this.mtu,
      });
      const nodeNetworks = nodeNetworksOf(blocks);
      for (const family of families)
        changes.push(...(await this.#syncWireGuard(family, nodeNetworks, problems)));
      for (const family of families)
        changes.push(...(await this.#syncTunnels(family, nodeNetworks, problems)));
    } catch (error) {
      problems.push((error as Error).message);
    }
    for (const what of changes) log.info(what, {}, 1);
    const problem = problems.length > 0 ? problems.join("; ") : undefined;
    if (problem && problem !== this.#problem)
      log.warn("Failed to sync the overlay network", { problems: problem });
    this.#problem = problem;
  }

  /**
   * Blocks change with every pod, so they are only watched if a pool is closed, encapsulated or
   * encrypted.
   */
  async #blocks(hasClosedPools: boolean): Promise<IpamBlock[]> {
    const isNeeded = hasClosedPools || encapsulatedPools(this.#pools).length > 0 || this.#encrypts;
    if (!isNeeded) {
      if (this.#informers.has(ipamBlocks)) await this.#informers.drop(ipamBlocks);
      return [];
    }
    if (!this.#informers.has(ipamBlocks)) {
      const resync = () => this.#resync?.requestSync();
      const informer = this.#informers.for(ipamBlocks);
      informer.on({ add: (_, initial) => initial || resync(), update: resync, delete: resync });
      informer.start();
      await informer.synced;
    }
    return this.#informers.for(ipamBlocks).lister.list();
  }

  #hosts(family: Family): { self: Network | undefined; hosts: OverlayHost[] } {
    const { lister } = this.#informers.for(nodes);
    const { annotations } = lister.get(this.#o.nodeName)?.metadata ?? {};
    const own = annotations?.[`projectcalico.org/${annotationsOf[family].host}`];
    const self = own && isNetwork(own) ? network(own) : undefined;
    const hosts = lister.list().flatMap((node) => overlayHostOf(node, family) ?? []);
    return { self, hosts };
  }

  /** Syncs a family's tunnel devices and routes. */
  async #syncTunnels(
    family: Family,
    all: readonly NodeNetwork[],
    problems: string[],
  ): Promise<string[]> {
    const { links, uplink, nodeName } = this.#o;
    const familyPools = encapsulatedPools(this.#pools).filter(
      ({ network }) => network.family === family,
    );
    if (familyPools.length > 0) this.#unusedFamilies.delete(family);
    else if (this.#unusedFamilies.has(family)) return [];
    const { self, hosts } = this.#hosts(family);
    const changes: string[] = [];
    let usesVxlan = familyPools.some(({ vxlan }) => isEncapsulationEnabled(vxlan));
    const localHost = hosts.find(({ name }) => name === nodeName);
    try {
      if (usesVxlan && localHost) changes.push(...(await this.#syncVxlanDevice(family, localHost)));
    } catch (error) {
      if (!(error instanceof PoolsFullError)) throw error;
      this.#reportFullPools(family, error, problems);
      usesVxlan = false;
    }
    const ipip =
      family === "IPv4" && familyPools.some((pool) => isEncapsulationEnabled(pool.ipip))
        ? await this.#syncIpipDevice(localHost, problems)
        : undefined;
    const nodeNetworks = all.filter(({ network }) => network.family === family);
    const encapsulation = self
      ? overlayRoutes({
          family,
          self: { name: nodeName, subnet: self },
          hosts,
          pools: familyPools.filter(({ vxlan }) => usesVxlan || !isEncapsulationEnabled(vxlan)),
          nodeNetworks,
          links: { uplink, vxlan: links[family], ...(ipip ? { ipip } : {}) },
        })
      : { routes: [], vteps: [], problems: [] };
    problems.push(...encapsulation.problems);
    const devices = [links[family], links.ipip];
    const [routes, neighbors] = await this.#ip.list("ip", [
      "route show table all",
      `neighbour show dev ${links[family]}`,
    ]);
    const [forwarding] = await this.#ip.list<ListedForwarding>("bridge", [
      `fdb show dev ${links[family]}`,
    ]);
    // Another cluster on this host uses the same route protocol, but other devices.
    const listed = (routes!.rows as ListedRoute[]).filter(
      ({ dev }) => dev !== undefined && [...devices, uplink].includes(dev),
    );
    const scope = { protocol: PROTOCOL, networks: [{ family, base: 0n, prefix: 0 }], devices };
    // Add routes last, or the kernel would send ARP requests for the gateway that nothing answers.
    if (usesVxlan) {
      changes.push(
        ...(await runCommands(
          this.#ip,
          "bridge",
          forwardingChanges(links[family], encapsulation.vteps, forwarding!.rows),
          problems,
        )),
      );
      const found = neighbors!.rows as ListedNeighbor[];
      changes.push(
        ...(await runCommands(
          this.#ip,
          "ip",
          neighborChanges(links[family], encapsulation.vteps, found),
          problems,
        )),
      );
    }
    changes.push(
      ...(await runCommands(
        this.#ip,
        "ip",
        routeChanges(encapsulation.routes, listed, scope),
        problems,
      )),
    );
    // Delete the device after its routes.
    if (!usesVxlan && neighbors!.failed === undefined) {
      changes.push(
        ...(await runCommands(this.#ip, "ip", [`link delete ${links[family]}`], problems)),
      );
      await this.#releaseVxlanAddress(family);
    }
    if (familyPools.length === 0 && problems.length === 0) this.#unusedFamilies.add(family);
    return changes;
  }

  #poolsWith(mode: "vxlanMode" | "ipipMode", family: Family): IpPool[] {
    return this.#validPools().filter(
      ({ spec }) =>
        isEncapsulationEnabled(spec[mode] ?? "Never") && parseNetwork(spec.cidr).family === family,
    );
  }

  /** The node stays ready, unless a pod may get an address from such a pool without asking. */
  #reportOnPools(pools: IpPool[], reason: string, message: string, problems: string[]): void {
    const allNodes = this.#informers.for(nodes).lister.list();
    for (const pool of pools)
      this.#recorder.event(referenceTo(pool, ipPools), "Warning", reason, message);
    if (pools.some((pool) => isOpenToPods(pool, allNodes))) problems.push(message);
  }

  #reportFullPools(family: Family, error: Error, problems: string[]): void {
    const message = `node ${this.#o.nodeName} has no VXLAN tunnel: ${error.message}`;
    this.#reportOnPools(this.#poolsWith("vxlanMode", family), "NoTunnelAddress", message, problems);
  }

  /** Creates the VXLAN device with an address from the pool, and publishes it on the Node. */
  async #syncVxlanDevice(family: Family, localHost: OverlayHost): Promise<string[]> {
    const { ipam, nodeName, transport, links, uplink } = this.#o;
    const names = annotationsOf[family];
    const address = await ensureTunnelAddress(ipam, {
      family,
      node: nodeName,
      handle: `${names.handle}-${nodeName}`,
      type: family === "IPv4" ? "vxlanTunnelAddress" : "vxlanV6TunnelAddress",
      nodeLabels: this.#informers.for(nodes).lister.get(nodeName)?.metadata.labels ?? {},
      pools: this.#poolsWith("vxlanMode", family),
      published: localHost.vtep?.address,
    });
    const [found] = await this.#ip.list<ListedDevice>("ip", [`address show dev ${links[family]}`]);
    const mac = vtepMac("66:00", `${nodeName} ${family}`);
    const device = {
      name: links[family],
      mac,
      mtu: this.#mtuOf(family),
      ...this.#vxlan,
      gbp: false,
      learning: false,
      link: uplink,
      local: formatAddress(localHost.address),
    };
    const { commands } = deviceChanges(device, hostNetwork(address), found!.rows[0]);
    await this.#ip.applyOrThrow("ip", commands);
    const node = this.#informers.for(nodes).lister.get(nodeName)!;
    await annotate(transport, node, { [names.address]: formatAddress(address), [names.mac]: mac });
    return commands;
  }

  /** Releases the VXLAN address, and removes its annotations. */
  async #releaseVxlanAddress(family: Family): Promise<void> {
    const { ipam, nodeName, transport } = this.#o;
    const names = annotationsOf[family];
    await ipam.releaseHandle(`${names.handle}-${nodeName}`);
    const node = this.#informers.for(nodes).lister.get(nodeName);
    if (node) await annotate(transport, node, { [names.address]: null, [names.mac]: null });
  }

  /** Creates the IPIP device. Returns undefined if the kernel does not support it. */
  async #syncIpipDevice(
    localHost: OverlayHost | undefined,
    problems: string[],
  ): Promise<string | undefined> {
    const name = this.#o.links.ipip;
    if (!localHost) return undefined;
    const [found] = await this.#ip.list<{ mtu: number; flags: string[] }>("ip", [
      `link show dev ${name}`,
    ]);
    const [link] = found!.rows;
    if (link) {
      if (link.mtu !== this.#mtuOf("ipip") || !link.flags.includes("UP"))
        await this.#ip.applyOrThrow("ip", [`link set ${name} mtu ${this.#mtuOf("ipip")} up`]);
      return name;
    }
    const [created] = await this.#ip.apply("ip", [
      `link add ${name} mtu ${this.#mtuOf("ipip")} type ipip local ${formatAddress(localHost.address)}`,
      `link set ${name} up`,
    ]);
    if (created!.failed === undefined) return name;
    const message = `the kernel has no IPIP devices (${created!.failed}), so packets to pools with ipipMode are not encapsulated: try 'modprobe ipip'`;
    this.#reportOnPools(this.#poolsWith("ipipMode", "IPv4"), "NoTunnelDevice", message, problems);
    return undefined;
  }

  #uses(family: Family, mode: "vxlan" | "ipip"): boolean {
    return this.#pools.some(
      (pool) => pool.network.family === family && isEncapsulationEnabled(pool[mode]),
    );
  }

  #protections(family: Family): Protections {
    const felix = this.#felix;
    const configuration = this.#informers.for(bgpConfigurations).lister.get("default");
    return {
      hosts: tunnelSources(this.#informers.for(nodes).lister.list(), felix),
      pools: this.#podPools,
      vxlan: this.#uses(family, "vxlan") ? this.#vxlan : undefined,
      hasIpip: this.#uses(family, "ipip"),
      serviceRanges: serviceRangesOf(configuration),
      felix,
    };
  }

  #syncTables(all: readonly IpPool[]): Promise<string[]> {
    const pools = all.map(({ spec }) => ({
      network: parseNetwork(spec.cidr),
      natOutgoing: spec.natOutgoing ?? false,
    }));
    const {
      natPortRange: portRange,
      natOutgoingAddress: address,
      natOutgoingExclusions,
    } = this.#felix;
    const excludesHosts = natOutgoingExclusions === "IPPoolsAndHostIPs";
    return this.#tables.ensure((family) => ({
      protections: this.#protections(family),
      tunnels: [
        ...(this.#uses(family, "vxlan") ? [this.#o.links[family]] : []),
        ...(this.#encryptionOf(family) ? [this.#o.wireguard.links[family]] : []),
      ],
      nat: {
        pools,
        ...(excludesHosts
          ? { excluded: tunnelSources(this.#informers.for(nodes).lister.list(), this.#felix) }
          : {}),
        ...(portRange ? { portRange } : {}),
        ...(address && family === "IPv4" ? { address } : {}),
      },
    }));
  }
}
