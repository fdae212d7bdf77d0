// The vxlan backend: the kernel wraps packets, and gets from the leases which
// host a subnet is behind. A route leads to the subnet's first address, which is
// the other host's device; a neighbour entry has its MAC address, and the
// forwarding database the host that frames to it go to.
import { type Family, formatAddress, formatNetwork } from "../../api/rules/ip.ts";
import { carryOut, linksTo } from "../../network/host.ts";
import type { IpRoute } from "../../network/iproute.ts";
import { parseMac, vtepMac } from "../../network/kernel/mac.ts";
import {
  canonical,
  forwardingChanges,
  type ListedForwarding,
  type ListedNeighbor,
  type ListedRoute,
  neighborChanges,
  type Route,
  routeChanges,
  type Vtep,
} from "../../network/kernel/mod.ts";
import { type Device, deviceChanges, type ListedDevice } from "../../network/kernel/vxlan.ts";
import { dataOf, type Peer, peersOf, subnetOf } from "../model/peers.ts";
import { PROTOCOL } from "../model/protocol.ts";
import type { Backend, BackendConfig, ExternalInterface, Lease, LeaseAttributes, NetworkConfig, SubnetRange } from "../model/types.ts";

/** The kernel's own for vxlan, which is older than the assigned 4789. */
const DEFAULT_PORT = 8472;
/** Bytes that stand around a pod's packet: Ethernet, vxlan, UDP, and IP of the network below. */
const overhead: Record<Family, number> = { IPv4: 50, IPv6: 70 };

export type VxlanConfig = Extract<BackendConfig, { type: "vxlan" }>;

export interface VxlanOptions {
  config: NetworkConfig & { backend: VxlanConfig };
  external: ExternalInterface;
  ip: IpRoute;
  /** What others know of this host from before. */
  remembered?: Partial<LeaseAttributes>;
  /** Names of the devices, instead of flannel.VNI and flannel-v6.VNI. */
  devices?: Partial<Record<Family, string>>;
}

/** One family's device, and where the family's part of a lease is. */
interface Side {
  family: Family;
  range: SubnetRange;
  device: Device;
}

/** What to do about the kernel's reasons for not making a device. */
const remedies: readonly (readonly [why: RegExp, advice: string])[] = [
  [/VNI already exists/, "Choose another VNI, or delete the device that has it"],
  [/Unknown device type/, "The kernel has no vxlan: try 'modprobe vxlan'"],
];

/** Undefined where a backend's data has none. */
const macOf = (data: unknown) => parseMac((data as { VtepMAC?: unknown } | undefined)?.VtepMAC);

export class Vxlan implements Backend {
  readonly mtu: number;
  readonly attributes: LeaseAttributes;
  readonly #options: VxlanOptions;
  readonly #sides: readonly Side[];
  #own: Lease | undefined;

  private constructor(options: VxlanOptions, sides: readonly Side[]) {
    this.#options = options;
    this.#sides = sides;
    this.mtu = Math.min(...sides.map((s) => s.device.mtu));
    const { external } = options;
    const data = (family: Family) => {
      const side = sides.find((s) => s.family === family);
      return side && { VNI: side.device.vni, VtepMAC: side.device.mac };
    };
    const [v4, v6] = [data("IPv4"), data("IPv6")];
    this.attributes = {
      backendType: "vxlan",
      ...(v4 ? { publicIP: external.publicIP ?? external.address!, backendData: v4 } : {}),
      ...(v6 ? { publicIPv6: external.publicIPv6 ?? external.addressV6!, backendV6Data: v6 } : {}),
    };
  }

  /** Keeps the MAC addresses that devices have, or had: others know them. */
  static async make(options: VxlanOptions): Promise<Vxlan> {
    const { config, external, ip, devices, remembered = {} } = options;
    const { backend } = config;
    const families = [
      { family: "IPv4" as const, range: config.ipv4, local: external.address, name: devices?.IPv4 ?? `flannel.${backend.vni}` },
      { family: "IPv6" as const, range: config.ipv6, local: external.addressV6, name: devices?.IPv6 ?? `flannel-v6.${backend.vni}` },
    ];
    const [link, ...there] = await ip.list<ListedDevice>(
      "ip",
      [external.name, ...families.map((f) => f.name)].map((name) => `address show dev ${name}`),
    );
    const sides = families.flatMap(({ family, range, local, name }, i): Side[] => {
      if (!range) return [];
      if (local === undefined)
        throw new Error(`${external.name} has no ${family} address, which the vxlan of ${formatNetwork(range.network)} needs`);
      const before = there[i]?.rows[0];
      const device = {
        name,
        mac:
          (before?.linkinfo?.info_kind === "vxlan" ? before.address : undefined) ??
          macOf(dataOf(remembered, family)) ??
          vtepMac(backend.macPrefix, `${link?.rows[0]?.address} ${local} ${name}`),
        mtu: (backend.mtu || external.mtu) - overhead[family],
        vni: backend.vni,
        port: backend.port || DEFAULT_PORT,
        gbp: backend.gbp,
        learning: backend.learning,
        link: external.name,
        local: canonical(local),
      };
      return [{ family, range, device }];
    });
    return new Vxlan(options, sides);
  }

  async join(own: Lease): Promise<void> {
    this.#own = own;
    const wrong: string[] = [];
    await this.#devices(wrong);
    if (wrong.length > 0) throw new Error(wrong.join("; "));
  }

  async apply(others: readonly Lease[]): Promise<string[]> {
    const { ip, config } = this.#options;
    const wrong: string[] = [];
    const done = await this.#devices(wrong);
    const peers = this.#sides.map((side) => peersOf(others, side.family, "vxlan", wrong));
    const direct = config.backend.directRouting
      ? await linksTo(
          ip,
          peers.flat().map((p) => p.host),
        )
      : new Map<string, string>();
    const wanted = this.#sides.map((side, i) => this.#wanted(side, peers[i]!, direct, wrong));
    const names = this.#sides.map((s) => s.device.name);
    const [routes, ...neighbors] = await ip.list("ip", ["route show table all", ...names.map((name) => `neighbour show dev ${name}`)]);
    const forwarding = await ip.list<ListedForwarding>(
      "bridge",
      names.map((name) => `fdb show dev ${name}`),
    );
    const scope = { protocol: PROTOCOL, networks: this.#sides.map((s) => s.range.network), devices: names };
    // Routes come last: the kernel would ask for the gateway's MAC address, which nobody answers.
    const steps = [
      ["bridge", wanted.flatMap(({ vteps }, i) => forwardingChanges(names[i]!, vteps, forwarding[i]!.rows))],
      ["ip", wanted.flatMap(({ vteps }, i) => neighborChanges(names[i]!, vteps, neighbors[i]!.rows as ListedNeighbor[]))],
      [
        "ip",
        routeChanges(
          wanted.flatMap((w) => w.routes),
          routes!.rows as ListedRoute[],
          scope,
        ),
      ],
    ] as const;
    for (const [program, commands] of steps) done.push(...(await carryOut(ip, program, commands, wrong)));
    if (wrong.length > 0) throw new Error(wrong.join("; "));
    return done;
  }

  async stop(): Promise<void> {}

  /** Brings the devices to what they have to be. */
  async #devices(wrong: string[]): Promise<string[]> {
    const { ip } = this.#options;
    const listed = await ip.list<ListedDevice>(
      "ip",
      this.#sides.map((s) => `address show dev ${s.device.name}`),
    );
    const done: string[] = [];
    for (const [i, { family, device }] of this.#sides.entries()) {
      const subnet = this.#own && subnetOf(this.#own, family);
      if (!subnet) throw new Error(`the lease has no ${family} subnet, which the configuration requires`);
      const { commands, replaced } = deviceChanges(device, subnet, listed[i]!.rows[0]);
      if (replaced !== undefined) done.push(`recreated ${device.name} because its settings differed (${replaced})`);
      try {
        await ip.must("ip", commands);
        done.push(...commands);
      } catch (error) {
        const { message } = error as Error;
        const advice = remedies.find(([why]) => why.test(message))?.[1];
        wrong.push(advice === undefined ? message : `${message} ${advice}`);
      }
    }
    return done;
  }

  /** @param direct the devices that lead to hosts on the same link */
  #wanted({ family, device }: Side, peers: readonly Peer[], direct: ReadonlyMap<string, string>, wrong: string[]) {
    const routes: Route[] = [];
    const vteps = new Map<string, Vtep>([[device.mac, { gateway: "this host", mac: device.mac, host: device.local }]]);
    for (const { subnet, host, data } of peers) {
      const link = direct.get(host);
      if (link !== undefined) {
        routes.push({ subnet, via: host, dev: link, onlink: false });
        continue;
      }
      const mac = macOf(data);
      const same = mac === undefined ? undefined : vteps.get(mac);
      if (mac === undefined || same) {
        wrong.push(
          `no route to ${formatNetwork(subnet)} at ${host}: ${same ? `its VtepMAC ${mac} is also that of ${same.host}` : "its lease has no VtepMAC"}`,
        );
        continue;
      }
      const gateway = formatAddress({ family, value: subnet.base });
      vteps.set(mac, { gateway, mac, host });
      routes.push({ subnet, via: gateway, dev: device.name, onlink: true });
    }
    vteps.delete(device.mac);
    return { routes, vteps: [...vteps.values()] };
  }
}
