// Keeps a host's part in pools that wrap packets or translate addresses: its devices,
// the routes over them, and tables of NAT. Pools without either leave no trace here.

import { type Address, type Family, formatAddress, formatNetwork, type Network, parseNetwork, widthOf } from "../../api/rules/ip.ts";
import type { Clock } from "../../client/clock.ts";
import { InformerFactory } from "../../client/informer.ts";
import { nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { runCommands } from "../../network/host.ts";
import { IpRoute } from "../../network/iproute.ts";
import { parseMac, vtepMac } from "../../network/kernel/mac.ts";
import { forwardingChanges, type ListedForwarding, type ListedNeighbor, neighborChanges } from "../../network/kernel/neighbors.ts";
import { type ListedRoute, routeChanges } from "../../network/kernel/routes.ts";
import { deviceChanges, type ListedDevice } from "../../network/kernel/vxlan.ts";
import { Resync } from "../../network/resync.ts";
import { RouteEvents } from "../../platform/linux/route-events.ts";
import type { Logger } from "../../platform/log.ts";
import { allocationsOf } from "../ipam/block.ts";
import type { Ipam } from "../ipam/mod.ts";
import { type IpamBlock, type IpPool, ipamBlocks, ipPools } from "../ipam/model/resources.ts";
import { isForLoadBalancers } from "../ipam/pools.ts";
import { annotate, annotated } from "../model/annotations.ts";
import { type FelixSpec, felixConfigurations, felixSpecFor } from "../resources/felix.ts";
import { Translation } from "./translation.ts";
import { isOn, type OverlayHost, type OverlayPool, type Share, wanted, wrapped } from "./wanted.ts";
import { WireGuard, type WireGuardNames, type WireGuardSettings, wireguardSettings } from "./wireguard.ts";

export interface OverlayOptions {
  transport: ApiTransport;
  ipam: Ipam;
  nodeName: string;
  /** The interface that leads to the other hosts. */
  uplink: string;
  uplinkMtu: number;
  /** Names of the devices that wrap packets. */
  links: Readonly<Record<Family | "ipip", string>>;
  /** Of the tables of NAT, one for each family. */
  tableName: string;
  /** Number of the vxlan: the kernel takes one device of a number and port. */
  vni: number;
  wireguard: WireGuardNames;
  /** Take precedence over every FelixConfiguration. */
  overrides?: FelixSpec;
  clock: Clock;
  log: Logger;
}

/** Marks routes (rtm_protocol), as upstream's Felix does. */
const PROTOCOL = "80";
const families: readonly Family[] = ["IPv4", "IPv6"];
const PORT = 4789;
const PERIOD = 90_000;
/** Bytes that stand around a pod's packet. */
const overhead = { IPv4: 50, IPv6: 70, ipip: 20 } as const;

/** How a node tells of its end, as upstream's does. */
const annotationsOf = {
  IPv4: { address: "IPv4VXLANTunnelAddr", mac: "VXLANTunnelMACAddr", host: "IPv4Address", handle: "vxlan-tunnel-addr" },
  IPv6: { address: "IPv6VXLANTunnelAddr", mac: "VXLANTunnelMACAddrV6", host: "IPv6Address", handle: "vxlan-v6-tunnel-addr" },
} as const;

const isUnder = (network: Network, pool: Network) => pool.family === network.family && pool.prefix <= network.prefix;
const alone = ({ family, value }: Address): Network => ({ family, base: value, prefix: widthOf(family) });

/** Blocks by their node, and addresses that pods of other nodes have of them. */
export function sharesOf(blocks: readonly IpamBlock[]): Share[] {
  return blocks.flatMap(({ spec }) => {
    const owner = spec.affinity?.match(/^host:(.*)/)?.[1];
    const lent = allocationsOf(spec).flatMap(({ address, attribute }) => {
      const host = attribute.secondary?.node;
      return host !== undefined && host !== owner ? [{ network: alone(address), host }] : [];
    });
    return [...(owner ? [{ network: parseNetwork(spec.cidr), host: owner }] : []), ...lent];
  });
}

export class Overlay {
  readonly #o: OverlayOptions;
  readonly #ip = new IpRoute();
  readonly #informers: InformerFactory;
  readonly #translation: Translation;
  readonly #wireguard: Record<Family, WireGuard>;
  readonly #end = new AbortController();
  #events: RouteEvents | undefined;
  #resync: Resync | undefined;
  /** Families without a trace of an overlay: each pod's link would have them looked at for nothing. */
  readonly #clean = new Set<Family>();
  #pools: OverlayPool[] = [];
  /** The pools from which pods get addresses. */
  #podPools: Network[] = [];
  #trouble: string | undefined = "waiting for the IP pool cache to sync";

  constructor(options: OverlayOptions) {
    this.#o = options;
    this.#translation = new Translation(options.tableName);
    const { transport, ipam, nodeName } = options;
    const wireguard = (family: Family) => new WireGuard(family, { ...options.wireguard, transport, ipam, nodeName });
    this.#wireguard = { IPv4: wireguard("IPv4"), IPv6: wireguard("IPv6") };
    this.#informers = new InformerFactory(options.transport, { clock: options.clock, log: options.log });
  }

  /** Resolves once the kernel has what it needs. */
  async start(): Promise<void> {
    const soon = () => this.#resync?.now();
    for (const of of [nodes, ipPools, felixConfigurations])
      this.#informers.for(of as typeof nodes).on({ add: soon, update: soon, delete: soon });
    this.#informers.start();
    await this.#informers.synced();
    const { clock } = this.#o;
    const events = new RouteEvents();
    this.#events = events;
    const changed = () => (events.changed() && (this.#clean.size < families.length || this.#encrypts)) || this.#translation.changed();
    const first = Promise.withResolvers<void>();
    const look = async () => {
      await this.#look();
      first.resolve();
    };
    this.#resync = new Resync({ clock, changed, period: PERIOD }, look, this.#end.signal);
    await first.promise;
  }

  notReady(): string | undefined {
    return this.#trouble ?? this.#informers.trouble;
  }

  /** Of pods: what the way to other hosts leaves them. */
  get mtu(): number {
    const ways = wrapped(this.#pools).map(({ network, vxlan }) => this.#mtuOf(isOn(vxlan) ? network.family : "ipip"));
    return Math.min(this.#o.uplinkMtu, ...ways, ...families.flatMap((family) => this.#encryptionOf(family)?.mtu ?? []));
  }

  async stop(): Promise<void> {
    this.#end.abort();
    await this.#informers.stop();
    await this.#resync?.ended;
    this.#events?.[Symbol.dispose]();
  }

  get #felix(): FelixSpec {
    return { ...felixSpecFor(this.#informers.for(felixConfigurations).lister.list(), this.#o.nodeName), ...this.#o.overrides };
  }

  #encryptionOf(family: Family): WireGuardSettings | undefined {
    return this.#podPools.some((pool) => pool.family === family) ? wireguardSettings(this.#felix, family, this.#o.uplinkMtu) : undefined;
  }

  get #encrypts(): boolean {
    return families.some((family) => this.#encryptionOf(family));
  }

  async #encrypt(family: Family, shares: readonly Share[], problems: string[]): Promise<string[]> {
    const settings = this.#encryptionOf(family);
    const { lister } = this.#informers.for(nodes);
    const pools = this.#podPools.filter((pool) => pool.family === family);
    if (settings) return this.#wireguard[family].enable(settings, lister.list(), pools, shares, problems);
    await this.#wireguard[family].disable(lister.get(this.#o.nodeName));
    return [];
  }

  /** Of the device that wraps a family's packets, or those of IPIP. */
  #mtuOf(way: keyof typeof overhead): number {
    const { vxlanMTU, vxlanMTUV6, ipipMTU } = this.#felix;
    return { IPv4: vxlanMTU, IPv6: vxlanMTUV6, ipip: ipipMTU }[way] ?? this.#o.uplinkMtu - overhead[way];
  }

  /** Brings the kernel to what pools and nodes ask for now. */
  async #look(): Promise<void> {
    const { log } = this.#o;
    const problems: string[] = [];
    const done: string[] = [];
    try {
      const pools = this.#informers.for(ipPools).lister.list();
      this.#pools = pools.map(({ spec }) => ({
        network: parseNetwork(spec.cidr),
        vxlan: spec.vxlanMode ?? "Never",
        ipip: spec.ipipMode ?? "Never",
      }));
      const podPools = pools.filter((pool) => !isForLoadBalancers(pool));
      this.#podPools = podPools.map(({ spec }) => parseNetwork(spec.cidr));
      const shares = await this.#shares();
      for (const family of families) done.push(...(await this.#encrypt(family, shares, problems)));
      for (const family of families) done.push(...(await this.#wrap(family, shares, problems)));
      done.push(...(await this.#translate(podPools)));
    } catch (error) {
      problems.push((error as Error).message);
    }
    for (const what of done) log.info(what, {}, 1);
    const trouble = problems.length > 0 ? problems.join("; ") : undefined;
    if (trouble && trouble !== this.#trouble) log.warn("Failed to sync the overlay network", { problems: trouble });
    this.#trouble = trouble;
  }

  /** Blocks change with each pod of the cluster, and matter only to pools that wrap or are encrypted. */
  async #shares(): Promise<Share[]> {
    const isNeeded = wrapped(this.#pools).length > 0 || this.#encrypts;
    if (!isNeeded) {
      if (this.#informers.has(ipamBlocks)) await this.#informers.drop(ipamBlocks);
      return [];
    }
    if (!this.#informers.has(ipamBlocks)) {
      const soon = () => this.#resync?.now();
      const informer = this.#informers.for(ipamBlocks);
      informer.on({ add: (_, initial) => initial || soon(), update: soon, delete: soon });
      informer.start();
      await informer.synced;
    }
    return sharesOf(this.#informers.for(ipamBlocks).lister.list());
  }

  #hosts(family: Family): { self: Network | undefined; hosts: OverlayHost[] } {
    const names = annotationsOf[family];
    let self: Network | undefined;
    const hosts = this.#informers
      .for(nodes)
      .lister.list()
      .flatMap((node): OverlayHost[] => {
        const name = node.metadata.name!;
        const address = annotated(node, names.host);
        if (!address) return [];
        if (name === this.#o.nodeName) self = parseNetwork(node.metadata.annotations![`projectcalico.org/${names.host}`]!);
        const [end, mac] = [annotated(node, names.address), parseMac(node.metadata.annotations?.[`projectcalico.org/${names.mac}`])];
        return [{ name, address, ...(end && mac ? { vtep: { address: end, mac } } : {}) }];
      });
    return { self, hosts };
  }

  /** The devices and routes of a family. */
  async #wrap(family: Family, all: readonly Share[], problems: string[]): Promise<string[]> {
    const { links, uplink, nodeName } = this.#o;
    const own = wrapped(this.#pools).filter(({ network }) => network.family === family);
    if (own.length > 0) this.#clean.delete(family);
    else if (this.#clean.has(family)) return [];
    const { self, hosts } = this.#hosts(family);
    const done: string[] = [];
    const usesVxlan = own.some(({ vxlan }) => isOn(vxlan));
    const me = hosts.find(({ name }) => name === nodeName);
    if (usesVxlan && me) done.push(...(await this.#vxlan(family, me, own)));
    const ipip = family === "IPv4" && own.some((pool) => isOn(pool.ipip)) ? await this.#ipip(me, problems) : undefined;
    const shares = all.filter(({ network }) => network.family === family);
    const way = self
      ? wanted({
          family,
          self: { name: nodeName, within: self },
          hosts,
          pools: own,
          shares,
          links: { uplink, vxlan: links[family], ...(ipip ? { ipip } : {}) },
        })
      : { routes: [], vteps: [], problems: [] };
    problems.push(...way.problems);
    const devices = [links[family], links.ipip];
    const [routes, neighbors] = await this.#ip.list("ip", ["route show table all", `neighbour show dev ${links[family]}`]);
    const [forwarding] = await this.#ip.list<ListedForwarding>("bridge", [`fdb show dev ${links[family]}`]);
    // Another cluster's Calico on this host has the same mark, and other devices.
    const listed = (routes!.rows as ListedRoute[]).filter(({ dev }) => dev !== undefined && [...devices, uplink].includes(dev));
    const scope = { protocol: PROTOCOL, networks: [{ family, base: 0n, prefix: 0 }], devices };
    // Routes come last: the kernel would ask for the gateway's MAC address, which nobody answers.
    if (usesVxlan) {
      done.push(...(await runCommands(this.#ip, "bridge", forwardingChanges(links[family], way.vteps, forwarding!.rows), problems)));
      const found = neighbors!.rows as ListedNeighbor[];
      done.push(...(await runCommands(this.#ip, "ip", neighborChanges(links[family], way.vteps, found), problems)));
    }
    done.push(...(await runCommands(this.#ip, "ip", routeChanges(way.routes, listed, scope), problems)));
    // After the routes over it.
    if (!usesVxlan && neighbors!.failed === undefined) {
      done.push(...(await runCommands(this.#ip, "ip", [`link delete ${links[family]}`], problems)));
      await this.#forget(family);
    }
    if (own.length === 0 && problems.length === 0) this.#clean.add(family);
    return done;
  }

  /** Makes the device, whose address is one of the pool, and tells others of it. */
  async #vxlan(family: Family, me: OverlayHost, pools: readonly OverlayPool[]): Promise<string[]> {
    const { ipam, nodeName, transport, links, uplink, vni } = this.#o;
    const names = annotationsOf[family];
    const handle = `${names.handle}-${nodeName}`;
    const inVxlan = pools.filter(({ vxlan }) => isOn(vxlan)).map(({ network }) => network);
    const has = (await ipam.addressesOf(handle)).find((address) => inVxlan.some((network) => isUnder(alone(address), network)));
    const address =
      has ??
      (await ipam.assign({
        ...{ family, node: nodeName, handle, use: "Tunnel", pools: inVxlan.map(formatNetwork) },
        attributes: { type: family === "IPv4" ? "vxlanTunnelAddress" : "vxlanV6TunnelAddress" },
      }));
    const { vxlanVNI, vxlanPort } = this.#felix;
    const [found] = await this.#ip.list<ListedDevice>("ip", [`address show dev ${links[family]}`]);
    const mac = vtepMac("66:00", `${nodeName} ${family}`);
    const device = {
      name: links[family],
      mac,
      mtu: this.#mtuOf(family),
      vni: vxlanVNI ?? vni,
      port: vxlanPort ?? PORT,
      gbp: false,
      learning: false,
      link: uplink,
      local: formatAddress(me.address),
    };
    const { commands } = deviceChanges(device, alone(address), found!.rows[0]);
    await this.#ip.must("ip", commands);
    const node = this.#informers.for(nodes).lister.get(nodeName)!;
    await annotate(transport, node, { [names.address]: formatAddress(address), [names.mac]: mac });
    return commands;
  }

  /** Gives back the address of a device that is gone, and has others hear of it. */
  async #forget(family: Family): Promise<void> {
    const { ipam, nodeName, transport } = this.#o;
    const names = annotationsOf[family];
    await ipam.releaseHandle(`${names.handle}-${nodeName}`);
    const node = this.#informers.for(nodes).lister.get(nodeName);
    if (node) await annotate(transport, node, { [names.address]: null, [names.mac]: null });
  }

  /** The device that wraps packets in IP; undefined where the kernel has none. */
  async #ipip(me: OverlayHost | undefined, problems: string[]): Promise<string | undefined> {
    const name = this.#o.links.ipip;
    if (!me) return undefined;
    const [found] = await this.#ip.list<{ mtu: number }>("ip", [`link show dev ${name}`]);
    if (found!.failed === undefined) {
      if (found!.rows[0]?.mtu !== this.#mtuOf("ipip")) await this.#ip.must("ip", [`link set ${name} mtu ${this.#mtuOf("ipip")}`]);
      return name;
    }
    const [made] = await this.#ip.apply("ip", [
      `link add ${name} mtu ${this.#mtuOf("ipip")} type ipip local ${formatAddress(me.address)}`,
      `link set ${name} up`,
    ]);
    if (made!.failed === undefined) return name;
    problems.push(
      `the kernel has no IPIP devices (${made!.failed}), so packets to pools with ipipMode are not encapsulated: try 'modprobe ipip'`,
    );
    return undefined;
  }

  /** Has pods of pools with natOutgoing talk to the outside from this host's address. */
  #translate(all: readonly IpPool[]): Promise<string[]> {
    const pools = all.map(({ spec }) => ({ network: parseNetwork(spec.cidr), natOutgoing: spec.natOutgoing ?? false }));
    const { natPortRange: portRange, natOutgoingAddress: address, natOutgoingExclusions } = this.#felix;
    const sparesHosts = natOutgoingExclusions === "IPPoolsAndHostIPs";
    return this.#translation.ensure((family) => ({
      pools,
      ...(sparesHosts ? { excluded: this.#hosts(family).hosts.map((host) => alone(host.address)) } : {}),
      ...(portRange ? { portRange } : {}),
      ...(address && family === "IPv4" ? { address } : {}),
    }));
  }
}
