// The vxlan backend. Each lease becomes three kernel entries: a route through the remote VTEP's
// overlay address, a neighbor entry with its MAC address, and an FDB entry with its host's public
// IP.

import { type Family, formatAddress, formatNetwork, type Network } from "../../api/rules/ip.ts";
import { trySetDeviceSysctl } from "../../network/device-sysctl.ts";
import { linksTo, runCommands } from "../../network/host.ts";
import type { IpRoute } from "../../network/iproute.ts";
import { parseMac, vtepMac } from "../../network/kernel/mac.ts";
import {
  canonicalAddress,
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
import { inNamespace } from "../../platform/linux/netns.ts";
import { backendDataOf, type Peer, peersOf, subnetOf, throwSyncErrors } from "../model/peers.ts";
import { FLANNEL_ROUTE_PROTOCOL } from "../model/protocol.ts";
import type {
  Backend,
  BackendConfig,
  ExternalInterface,
  Lease,
  LeaseAttributes,
  NetworkConfig,
  SubnetRange,
} from "../model/types.ts";

/** Linux's default, which predates IANA's 4789. */
const DEFAULT_PORT = 8472;
/** The encapsulation overhead: the Ethernet, VXLAN, UDP and outer IP headers. */
const overhead: Record<Family, number> = { IPv4: 50, IPv6: 70 };

export type VxlanConfig = Extract<BackendConfig, { type: "vxlan" }>;

export interface VxlanOptions {
  config: NetworkConfig & { backend: VxlanConfig };
  external: ExternalInterface;
  ip: IpRoute;
  /** This host's lease attributes from its previous run. */
  storedAttributes?: Partial<LeaseAttributes>;
  /** The network namespace that `ip` works in, if not this process's own. */
  netns?: string | undefined;
  /** The networks of an earlier configuration, whose addresses the devices may still have. */
  staleNetworks?: readonly Network[] | undefined;
  /** Names of the devices, instead of flannel.VNI and flannel-v6.VNI. */
  devices?: Partial<Record<Family, string>>;
}

/** One IP family's device and subnet range. */
interface FamilyDevice {
  family: Family;
  range: SubnetRange;
  device: Device;
}

/** Advice for the kernel's errors when it creates a device. */
const remedies: readonly (readonly [why: RegExp, advice: string])[] = [
  [/VNI already exists/, "Choose another VNI, or delete the device that has it"],
  [/Unknown device type/, "The kernel has no vxlan: try 'modprobe vxlan'"],
];

const macOf = (data: unknown) => parseMac((data as { VtepMAC?: unknown } | undefined)?.VtepMAC);

export class Vxlan implements Backend {
  readonly mtu: number;
  readonly attributes: LeaseAttributes;
  readonly #options: VxlanOptions;
  readonly #familyDevices: readonly FamilyDevice[];
  #ownLease: Lease | undefined;

  private constructor(options: VxlanOptions, familyDevices: readonly FamilyDevice[]) {
    this.#options = options;
    this.#familyDevices = familyDevices;
    this.mtu = Math.min(...familyDevices.map((s) => s.device.mtu));
    const { external } = options;
    const data = (family: Family) => {
      const entry = familyDevices.find((s) => s.family === family);
      return entry && { VNI: entry.device.vni, VtepMAC: entry.device.mac };
    };
    const [v4, v6] = [data("IPv4"), data("IPv6")];
    this.attributes = {
      backendType: "vxlan",
      ...(v4 ? { publicIP: external.publicIP ?? external.address!, backendData: v4 } : {}),
      ...(v6 ? { publicIPv6: external.publicIPv6 ?? external.addressV6!, backendV6Data: v6 } : {}),
    };
  }

  /** Reuses the devices' current or previous MAC addresses, because other hosts know them. */
  static async make(options: VxlanOptions): Promise<Vxlan> {
    const { config, external, ip, devices, storedAttributes = {} } = options;
    const { backend } = config;
    const families = [
      {
        family: "IPv4" as const,
        range: config.ipv4,
        local: external.address,
        name: devices?.IPv4 ?? `flannel.${backend.vni}`,
      },
      {
        family: "IPv6" as const,
        range: config.ipv6,
        local: external.addressV6,
        name: devices?.IPv6 ?? `flannel-v6.${backend.vni}`,
      },
    ];
    const [link, ...existing] = await ip.list<ListedDevice>(
      "ip",
      [external.name, ...families.map((f) => f.name)].map((name) => `address show dev ${name}`),
    );
    const familyDevices = families.flatMap(({ family, range, local, name }, i): FamilyDevice[] => {
      if (!range) return [];
      if (local === undefined)
        throw new Error(
          `${external.name} has no ${family} address, which the vxlan of ${formatNetwork(range.network)} needs`,
        );
      const existingDevice = existing[i]?.rows[0];
      const device = {
        name,
        mac:
          (existingDevice?.linkinfo?.info_kind === "vxlan" ? existingDevice.address : undefined) ??
          macOf(backendDataOf(storedAttributes, family)) ??
          vtepMac(backend.macPrefix, `${link?.rows[0]?.address} ${local} ${name}`),
        mtu: (backend.mtu || external.mtu) - overhead[family],
        vni: backend.vni,
        port: backend.port || DEFAULT_PORT,
        gbp: backend.gbp,
        learning: backend.learning,
        link: external.name,
        local: canonicalAddress(local),
      };
      return [{ family, range, device }];
    });
    return new Vxlan(options, familyDevices);
  }

  async configure(ownLease: Lease): Promise<void> {
    this.#ownLease = ownLease;
    const errors: string[] = [];
    await this.#syncDevices(errors);
    throwSyncErrors(errors, []);
    for (const { device } of this.#familyDevices) this.#ignoreRouterAdvertisements(device.name);
  }

  /** Anyone who can send a VXLAN packet could otherwise give this host a default route. */
  #ignoreRouterAdvertisements(device: string): void {
    const { netns } = this.#options;
    const set = () => trySetDeviceSysctl(`ipv6/conf/${device}/accept_ra`, "0");
    if (netns === undefined) set();
    else inNamespace("net", netns, set);
  }

  async syncPeers(peerLeases: readonly Lease[]): Promise<string[]> {
    const { ip, config } = this.#options;
    const errors: string[] = [];
    const skipped: string[] = [];
    const changes = await this.#syncDevices(errors);
    const peers = this.#familyDevices.map((entry) =>
      peersOf(peerLeases, entry.family, "vxlan", skipped),
    );
    const direct = config.backend.directRouting
      ? await linksTo(
          ip,
          peers.flat().map((p) => p.host),
        )
      : new Map<string, string>();
    const desired = this.#familyDevices.map((entry, i) =>
      this.#desiredEntries(entry, peers[i]!, direct, skipped),
    );
    const names = this.#familyDevices.map((s) => s.device.name);
    const [routes, ...neighbors] = await ip.list("ip", [
      "route show table all",
      ...names.map((name) => `neighbour show dev ${name}`),
    ]);
    const forwarding = await ip.list<ListedForwarding>(
      "bridge",
      names.map((name) => `fdb show dev ${name}`),
    );
    const scope = {
      protocol: FLANNEL_ROUTE_PROTOCOL,
      networks: this.#familyDevices.map((s) => s.range.network),
      devices: names,
    };
    // Add routes last, or the kernel would send ARP requests for the gateway that nothing answers.
    const steps = [
      [
        "bridge",
        desired.flatMap(({ vteps }, i) => forwardingChanges(names[i]!, vteps, forwarding[i]!.rows)),
      ],
      [
        "ip",
        desired.flatMap(({ vteps }, i) =>
          neighborChanges(names[i]!, vteps, neighbors[i]!.rows as ListedNeighbor[]),
        ),
      ],
      [
        "ip",
        routeChanges(
          desired.flatMap((w) => w.routes),
          routes!.rows as ListedRoute[],
          scope,
        ),
      ],
    ] as const;
    for (const [program, commands] of steps)
      changes.push(...(await runCommands(ip, program, commands, errors)));
    throwSyncErrors(errors, skipped);
    return changes;
  }

  async stop(): Promise<void> {}

  async #syncDevices(errors: string[]): Promise<string[]> {
    const { ip, staleNetworks = [] } = this.#options;
    const listed = await ip.list<ListedDevice>(
      "ip",
      this.#familyDevices.map((s) => `address show dev ${s.device.name}`),
    );
    const changes: string[] = [];
    for (const [i, { family, range, device }] of this.#familyDevices.entries()) {
      const subnet = this.#ownLease && subnetOf(this.#ownLease, family);
      if (!subnet)
        throw new Error(`the lease has no ${family} subnet, which the configuration requires`);
      const { commands, recreateReason } = deviceChanges(device, subnet, listed[i]!.rows[0], [
        range.network,
        ...staleNetworks,
      ]);
      if (recreateReason !== undefined)
        changes.push(`recreated ${device.name} because its settings differed (${recreateReason})`);
      try {
        await ip.applyOrThrow("ip", commands);
        changes.push(...commands);
        if (commands.length > 0) this.#ignoreRouterAdvertisements(device.name);
      } catch (error) {
        const { message } = error as Error;
        const advice = remedies.find(([why]) => why.test(message))?.[1];
        errors.push(advice === undefined ? message : `${message} ${advice}`);
      }
    }
    return changes;
  }

  /**
   * @param direct maps each directly reachable host's IP address to the local interface on its
   *   link, for DirectRouting
   */
  #desiredEntries(
    { family, device }: FamilyDevice,
    peers: readonly Peer[],
    direct: ReadonlyMap<string, string>,
    skipped: string[],
  ) {
    const routes: Route[] = [];
    const vteps: Vtep[] = [];
    const hostByMac = new Map([[device.mac, device.local]]);
    for (const { subnet, host, data } of peers) {
      const link = direct.get(host);
      if (link !== undefined) {
        routes.push({ subnet, via: host, dev: link, onlink: false });
        continue;
      }
      const mac = macOf(data);
      const owner = mac === undefined ? undefined : hostByMac.get(mac);
      // A host that has registered under a new name also has the lease of its old Node.
      const duplicate = owner !== undefined && (owner !== host || mac === device.mac);
      if (mac === undefined || duplicate) {
        skipped.push(
          `no route to ${formatNetwork(subnet)} at ${host}: ${duplicate ? `its VtepMAC ${mac} is also that of ${owner}` : "its lease has no VtepMAC"}`,
        );
        continue;
      }
      const gateway = formatAddress({ family, value: subnet.base });
      hostByMac.set(mac, host);
      vteps.push({ gateway, mac, host });
      routes.push({ subnet, via: gateway, dev: device.name, onlink: true });
    }
    return { routes, vteps };
  }
}
