// The wireguard backend: the kernel encrypts each packet for the host that owns its destination
// subnet.
import {
  contains,
  type Family,
  formatNetwork,
  type Network,
  parseAddress,
  parseNetwork,
} from "../api/rules/ip.ts";
import { runCommands } from "../network/host.ts";
import type { IpRoute } from "../network/iproute.ts";
import { type ListedRoute, routeChanges } from "../network/kernel/routes.ts";
import { WireGuardDevice } from "../network/wireguard/device.ts";
import { loadPrivateKey, publicKeyOf, WIREGUARD_KEY_PATTERN } from "../network/wireguard/keys.ts";
import type { WireGuardPeer } from "../network/wireguard/messages.ts";
import { backendDataOf, subnetOf, throwSyncErrors } from "./model/peers.ts";
import { FLANNEL_ROUTE_PROTOCOL } from "./model/protocol.ts";
import type {
  Backend,
  BackendConfig,
  ExternalInterface,
  Lease,
  LeaseAttributes,
  NetworkConfig,
} from "./model/types.ts";

/** Bytes of the IPv6, UDP and WireGuard headers; flanneld subtracts them over IPv4 too. */
const OVERHEAD = 80;
/** Gives the route the lowest priority. */
const LAST_METRIC = 4_294_967_294;
/** The devices of flanneld's other backends, whose routes would carry packets in clear text. */
const CLEAR_TEXT_DEVICE = /^flannel(-v6)?[.\d]+$/;

const privateNetworks = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"].map(
  parseNetwork,
);
const isPublic = (ip: string | undefined): boolean =>
  ip !== undefined && !privateNetworks.some((network) => contains(network, parseAddress(ip)!));

export interface WireGuardOptions {
  config: NetworkConfig & { backend: Extract<BackendConfig, { type: "wireguard" }> };
  external: ExternalInterface;
  ip: IpRoute;
  netns: string | undefined;
  devices: Partial<Record<Family, string>> | undefined;
  /** The path of the private key. Defaults to /run/flannel/wgkey, as in flanneld. */
  keyFile: string | undefined;
}

interface Tunnel {
  device: WireGuardDevice;
  port: number;
  /** The cluster's networks that the tunnel carries. */
  networks: readonly Network[];
}

export class WireGuard implements Backend {
  readonly mtu: number;
  readonly attributes: LeaseAttributes;
  readonly #options: WireGuardOptions;
  readonly #privateKey: string;
  readonly #tunnels: readonly Tunnel[];
  #ownLease: Lease | undefined;

  constructor(options: WireGuardOptions) {
    const { config, external, ip, netns, devices, keyFile = "/run/flannel/wgkey" } = options;
    const { mode, port, portV6, mtu } = config.backend;
    this.#options = options;
    this.#privateKey = loadPrivateKey(keyFile);
    this.mtu = (mtu || external.mtu) - OVERHEAD;
    const [v4, v6] = [config.ipv4, config.ipv6].map((range) => (range ? [range.network] : [])) as [
      Network[],
      Network[],
    ];
    const isSeparate = mode === "separate";
    this.#tunnels = [
      {
        device: new WireGuardDevice(devices?.IPv4 ?? "flannel-wg", ip, netns),
        port,
        networks: isSeparate ? v4 : [...v4, ...v6],
      },
      {
        device: new WireGuardDevice(devices?.IPv6 ?? "flannel-wg-v6", ip, netns),
        port: portV6,
        networks: isSeparate ? v6 : [],
      },
    ].filter(({ networks }) => networks.length > 0);
    const PublicKey = publicKeyOf(this.#privateKey);
    const { publicIP, publicIPv6 } = external;
    this.attributes = {
      backendType: "wireguard",
      ...(publicIP ? { publicIP } : {}),
      ...(publicIPv6 ? { publicIPv6 } : {}),
      ...(config.ipv4 ? { backendData: { PublicKey, Port: port } } : {}),
      // flanneld publishes ListenPortV6 even if nothing listens on it.
      ...(config.ipv6 ? { backendV6Data: { PublicKey, Port: isSeparate ? portV6 : port } } : {}),
    };
  }

  async configure(ownLease: Lease): Promise<void> {
    this.#ownLease = ownLease;
    await this.#sync(undefined);
  }

  syncPeers(peerLeases: readonly Lease[]): Promise<string[]> {
    return this.#sync(peerLeases);
  }

  async stop(): Promise<void> {}

  /**
   * @param peerLeases the other hosts' leases. If undefined, the existing peers are kept, so that
   *   sessions survive a restart.
   */
  async #sync(peerLeases: readonly Lease[] | undefined): Promise<string[]> {
    const { ip } = this.#options;
    const errors: string[] = [];
    const skipped: string[] = [];
    const networks = this.#tunnels.flatMap((tunnel) => tunnel.networks);
    const [listed] = await ip.list<ListedRoute>("ip", ["route show table all"]);
    // Without the device, packets for other hosts' pods must not follow the default route.
    const unreachableRoutes = networks
      .map(formatNetwork)
      .filter(
        (cidr) => !listed!.rows.some(({ dst, metric }) => dst === cidr && metric === LAST_METRIC),
      )
      .map(
        (cidr) =>
          `route replace unreachable ${cidr} metric ${LAST_METRIC} protocol ${FLANNEL_ROUTE_PROTOCOL}`,
      );
    const changes = await runCommands(ip, "ip", unreachableRoutes, errors);
    for (const tunnel of this.#tunnels) {
      const subnets = tunnel.networks.flatMap(
        ({ family }) => subnetOf(this.#ownLease!, family) ?? [],
      );
      const peers = peerLeases && this.#peers(tunnel, peerLeases, skipped);
      try {
        changes.push(
          ...(await tunnel.device.sync({
            privateKey: this.#privateKey,
            port: tunnel.port,
            mtu: this.mtu,
            subnets,
            peers,
          })),
        );
      } catch (error) {
        // Continue, because the routes of a previous backend must still be deleted.
        errors.push((error as Error).message);
      }
    }
    const [routes] =
      changes.length > 0 ? await ip.list<ListedRoute>("ip", ["route show table all"]) : [listed];
    const desired = this.#tunnels.flatMap(({ device, networks }) =>
      networks.map((subnet) => ({ subnet, dev: device.name, onlink: false })),
    );
    const devices = [
      ...desired.map(({ dev }) => dev),
      ...routes!.rows.flatMap(({ dev = "" }) => (CLEAR_TEXT_DEVICE.test(dev) ? [dev] : [])),
    ];
    changes.push(
      ...(await runCommands(
        ip,
        "ip",
        routeChanges(desired, routes!.rows, {
          protocol: FLANNEL_ROUTE_PROTOCOL,
          networks,
          devices,
        }),
        errors,
      )),
    );
    throwSyncErrors(errors, skipped);
    return changes;
  }

  #peers(tunnel: Tunnel, leases: readonly Lease[], skipped: string[]): WireGuardPeer[] {
    const { psk, keepalive, mode } = this.#options.config.backend;
    const peers = new Map<string, WireGuardPeer>();
    for (const lease of leases) {
      const subnets = tunnel.networks.flatMap(({ family }) => subnetOf(lease, family) ?? []);
      if (subnets.length === 0) continue;
      const allowedIPs = subnets.map(formatNetwork);
      const { backendType, publicIP, publicIPv6 } = lease.attributes;
      // When one device carries both IP families, it listens only on ListenPort, so the port in the
      // IPv6 backend data is ignored.
      const { PublicKey: publicKey, Port } = (backendDataOf(lease.attributes, subnets[0]!.family) ??
        {}) as {
        PublicKey?: unknown;
        Port?: unknown;
      };
      const hasPort =
        typeof Port === "number" && Number.isInteger(Port) && Port > 0 && Port < 65_536;
      const port =
        hasPort && (mode === "separate" || subnets[0]!.family === "IPv4") ? Port : tunnel.port;
      const host =
        this.#outerFamily(subnets[0]!.family, lease.attributes) === "IPv4" ? publicIP : publicIPv6;
      const skip = (reason: string) =>
        skipped.push(`no route to ${allowedIPs.join(" and ")}: ${reason}`);
      const twin = peers.get(String(publicKey));
      if (backendType !== "wireguard")
        skip(`its host uses the backend ${backendType}, and this host uses wireguard`);
      else if (typeof publicKey !== "string" || !WIREGUARD_KEY_PATTERN.test(publicKey))
        skip("its lease has no valid PublicKey");
      // A host that has registered under a new name also has the lease of its old Node.
      else if (twin && twin.endpoint?.host === host)
        peers.set(publicKey, { ...twin, allowedIPs: [...twin.allowedIPs, ...allowedIPs] });
      else if (twin || publicKey === publicKeyOf(this.#privateKey))
        skip("another host has the same WireGuard key");
      else if (host === undefined) skip(`its lease has no public address for Mode ${mode}`);
      else
        peers.set(publicKey, {
          publicKey,
          presharedKey: psk || undefined,
          keepalive,
          allowedIPs,
          endpoint: { host, port },
        });
    }
    return [...peers.values()];
  }

  /**
   * Returns the underlay's IP family for a peer. "auto" uses IPv6 if there is no IPv4, or if the
   * peer's IPv4 address is private and both IPv6 addresses are public.
   */
  #outerFamily(inner: Family, { publicIP, publicIPv6 }: LeaseAttributes): Family {
    const { config, external } = this.#options;
    const { mode } = config.backend;
    if (mode !== "auto") return mode === "separate" ? inner : mode === "ipv4" ? "IPv4" : "IPv6";
    if (!publicIP || !external.publicIP) return "IPv6";
    return !isPublic(publicIP) && isPublic(publicIPv6) && isPublic(external.publicIPv6)
      ? "IPv6"
      : "IPv4";
  }
}
