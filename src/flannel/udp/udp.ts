// The udp backend: reads packets from a TUN device, and sends each in a UDP datagram to the host of
// its subnet. The device exists only while this process runs.
import { closeSync } from "node:fs";
import * as L from "../../../wasm/overlay/layout.ts";
import { type Address, addressBits, type Family, parseAddress } from "../../api/rules/ip.ts";
import { trySetDeviceSysctl } from "../../network/device-sysctl.ts";
import { runCommands } from "../../network/host.ts";
import type { IpRoute } from "../../network/iproute.ts";
import {
  addressChanges,
  blackholeChanges,
  type ListedAddresses,
  type ListedRoute,
  routeChanges,
} from "../../network/kernel/mod.ts";
import { closeDescriptor } from "../../platform/ffi.ts";
import {
  type DatagramSocket,
  openDatagramSocket,
  socketAddress,
} from "../../platform/linux/datagram-socket.ts";
import { inNamespace } from "../../platform/linux/netns.ts";
import { openTun, type Tun } from "../../platform/linux/tun.ts";
import { logger } from "../../platform/log.ts";
import { peersOf, subnetOf, throwSyncErrors } from "../model/peers.ts";
import { FLANNEL_ROUTE_PROTOCOL } from "../model/protocol.ts";
import type {
  Backend,
  BackendConfig,
  ExternalInterface,
  Lease,
  LeaseAttributes,
  NetworkConfig,
} from "../model/types.ts";
import { DataPath } from "./datapath.ts";
import { OverlayMemory } from "./memory.ts";
import { metricsText } from "./metrics.ts";
import type { RoutedNetwork } from "./routes.ts";

/** The encapsulation overhead: the IP and UDP headers. */
const overhead: Record<Family, number> = { IPv4: 28, IPv6: 48 };
/** The socket buffer size in bytes, enough for a few milliseconds of traffic. */
const SOCKET_BUFFER = 4 << 20;

/** Where GSO and GRO are used: on the TUN device and the socket, on the device only, or nowhere. */
export type Offload = "all" | "device" | "none";

export interface UdpOptions {
  config: NetworkConfig & { backend: Extract<BackendConfig, { type: "udp" }> };
  external: ExternalInterface;
  ip: IpRoute;
  /** Name of the TUN device, instead of flannel0. */
  device?: string;
  /** The path of the network namespace to work in, instead of the process's own. */
  namespace?: string;
  /** Applies only if the kernel supports it. Default: "all". */
  offload?: Offload;
}

const bytesOf = ({ family, value }: Address) => {
  const width = addressBits(family);
  return Uint8Array.from({ length: width / 8 }, (_, i) =>
    Number((value >> BigInt(width - 8 - 8 * i)) & 255n),
  );
};

interface Running {
  tun: Tun;
  socket: DatagramSocket;
  /** Undefined until the peers are known. */
  dataPath: DataPath | undefined;
}

/**
 * ICMP errors come from the device's own address, which Linux drops as martian without
 * accept_local.
 */
function enableAcceptLocal(device: string): void {
  const err = trySetDeviceSysctl(`ipv4/conf/${device}/accept_local`, "1");
  if (err)
    logger("flannel").warn(
      "Failed to set the accept_local sysctl; pods get no ICMP unreachable errors",
      { err },
    );
}

interface ListedDevice extends ListedAddresses {
  flags: string[];
  mtu: number;
}

export class Udp implements Backend {
  readonly mtu: number;
  readonly attributes: LeaseAttributes;
  readonly #options: UdpOptions;
  readonly #device: string;
  /** The underlay address, whose datagrams carry packets of both families. */
  readonly #local: Address;
  readonly #families: readonly Family[];
  readonly #memory = new OverlayMemory();
  #running: Running | undefined;
  #ownLease: Lease | undefined;
  #knowsPeers = false;

  constructor(options: UdpOptions) {
    const { external, config } = options;
    this.#options = options;
    this.#device = options.device ?? "flannel0";
    this.#families = [
      ...(config.ipv4 ? ["IPv4" as const] : []),
      ...(config.ipv6 ? ["IPv6" as const] : []),
    ];
    const local = parseAddress((config.ipv4 ? external.address : external.addressV6) ?? "");
    if (!local)
      throw new Error(
        `${external.name} has no ${this.#families[0]} address, which the udp backend needs`,
      );
    this.#local = local;
    this.mtu = external.mtu - overhead[local.family];
    const [publicIP, publicIPv6] = [
      external.publicIP ?? external.address,
      external.publicIPv6 ?? external.addressV6,
    ];
    this.attributes = {
      backendType: "udp",
      ...(config.ipv4 && publicIP ? { publicIP } : {}),
      ...(config.ipv6 && publicIPv6 ? { publicIPv6 } : {}),
    };
  }

  async configure(ownLease: Lease): Promise<void> {
    this.#ownLease = ownLease;
    for (const family of this.#families) {
      const subnet = subnetOf(ownLease, family);
      if (!subnet)
        throw new Error(`the lease has no ${family} subnet, which the configuration requires`);
      this.#memory.setOwnSubnet(family, subnet, { family, value: subnet.base });
    }
    this.#memory.mtu = this.mtu;
    const errors: string[] = [];
    await this.#ensureDevice(errors);
    if (errors.length > 0) throw new Error(errors.join("; "));
  }

  async syncPeers(peerLeases: readonly Lease[]): Promise<string[]> {
    const errors: string[] = [];
    const skipped: string[] = [];
    const hops = new Map<string, number>();
    const networks: RoutedNetwork[] = this.#families.flatMap((family) =>
      peersOf(peerLeases, family, "udp", skipped, this.#local.family).map(({ subnet, host }) => {
        if (!hops.has(host)) hops.set(host, hops.size);
        return { network: subnet, hop: hops.get(host)! };
      }),
    );
    const { port } = this.#options.config.backend;
    await this.#memory.setRoutes(
      networks,
      [...hops.keys()].map((host) => socketAddress(bytesOf(parseAddress(host)!), port)),
    );
    this.#knowsPeers = true;
    const changes = await this.#ensureDevice(errors);
    throwSyncErrors(errors, skipped);
    return changes;
  }

  metrics(): string {
    return metricsText((direction, counter) => this.#memory.readCounter(direction, counter));
  }

  async stop(): Promise<void> {
    const running = this.#running;
    if (!running) return;
    this.#running = undefined;
    await running.dataPath?.stop();
    closeSync(running.tun.fd);
    closeDescriptor(running.socket.fd);
  }

  /** Creates the device if it is missing, and repairs its settings and routes. */
  async #ensureDevice(errors: string[]): Promise<string[]> {
    const { ip, config } = this.#options;
    const device = this.#device;
    const listState = () => ip.list("ip", [`address show dev ${device}`, "route show table all"]);
    let [links, routes] = await listState();
    const changes: string[] = [];
    if (!this.#running || this.#running.dataPath?.running === false || links!.rows.length === 0) {
      await this.stop();
      this.#running = this.#start();
      changes.push(`created device ${device}`);
      [links, routes] = await listState();
    }
    const running = this.#running;
    // Without routes, the worker would answer that no other host exists. Packets queue meanwhile.
    if (running && this.#knowsPeers)
      running.dataPath ??= new DataPath(this.#memory, running.tun.fd, running.socket.fd);
    const [link] = links!.rows as ListedDevice[];
    const listedRoutes = routes!.rows as ListedRoute[];
    const networks = [config.ipv4, config.ipv6].flatMap((range) => (range ? [range.network] : []));
    const commands = [
      ...(link?.mtu === this.mtu ? [] : [`link set ${device} mtu ${this.mtu}`]),
      ...(link?.flags.includes("UP") ? [] : [`link set ${device} up`]),
      ...this.#families.flatMap((family) =>
        addressChanges(device, subnetOf(this.#ownLease!, family)!, link),
      ),
      ...routeChanges(
        networks.map((subnet) => ({ subnet, dev: device, onlink: false })),
        listedRoutes,
        { protocol: FLANNEL_ROUTE_PROTOCOL, networks, devices: [device] },
      ),
      // Without the device, pod traffic must not follow the default route.
      ...blackholeChanges(networks, listedRoutes).map(
        (command) => `${command} protocol ${FLANNEL_ROUTE_PROTOCOL}`,
      ),
    ];
    changes.push(...(await runCommands(ip, "ip", commands, errors)));
    return changes;
  }

  #start(): Running {
    const { offload = "all", config, namespace } = this.#options;
    const open = () => {
      const tun = openTun(this.#device, offload !== "none");
      try {
        enableAcceptLocal(this.#device);
        const address = socketAddress(bytesOf(this.#local), config.backend.port);
        return { tun, socket: openDatagramSocket(address, SOCKET_BUFFER, offload === "all") };
      } catch (error) {
        closeSync(tun.fd);
        throw error;
      }
    };
    const { tun, socket } = namespace === undefined ? open() : inNamespace("net", namespace, open);
    this.#memory.offload =
      (tun.tcpOffload ? L.OFFLOAD_HEADER : 0) |
      (tun.udpOffload ? L.OFFLOAD_DATAGRAMS : 0) |
      (socket.supportsGso ? L.OFFLOAD_SEGMENT : 0);
    return { tun, socket, dataPath: undefined };
  }
}
