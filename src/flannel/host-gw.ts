// The host-gw backend: a plain route to each host on the same link, without encapsulation.
import { formatNetwork, type Network } from "../api/rules/ip.ts";
import { linksTo, runCommands } from "../network/host.ts";
import type { IpRoute } from "../network/iproute.ts";
import { type ListedRoute, type Route, routeChanges } from "../network/kernel/routes.ts";
import { peersOf, throwSyncErrors } from "./model/peers.ts";
import { FLANNEL_ROUTE_PROTOCOL } from "./model/protocol.ts";
import type {
  Backend,
  ExternalInterface,
  Lease,
  LeaseAttributes,
  NetworkConfig,
} from "./model/types.ts";

export interface HostGatewayOptions {
  config: NetworkConfig;
  external: ExternalInterface;
  ip: IpRoute;
}

export class HostGateway implements Backend {
  readonly mtu: number;
  readonly attributes: LeaseAttributes;
  readonly #options: HostGatewayOptions;
  readonly #networks: readonly Network[];

  /** Throws if the public address differs from the interface's, as it does behind NAT. */
  constructor(options: HostGatewayOptions) {
    const { config, external } = options;
    for (const [publicAddress, localAddress] of [
      [config.ipv4 && external.publicIP, external.address],
      [config.ipv6 && external.publicIPv6, external.addressV6],
    ])
      if (publicAddress !== undefined && publicAddress !== localAddress)
        throw new Error(
          `the public address ${publicAddress} differs from that of ${external.name}, ${localAddress}: host-gw does not work across NAT; use vxlan`,
        );
    this.#options = options;
    this.#networks = [config.ipv4, config.ipv6].flatMap((range) => (range ? [range.network] : []));
    this.mtu = external.mtu;
    this.attributes = {
      backendType: "host-gw",
      ...(config.ipv4 ? { publicIP: external.address! } : {}),
      ...(config.ipv6 ? { publicIPv6: external.addressV6! } : {}),
    };
  }

  /** This backend needs no device. */
  async configure(): Promise<void> {}

  async syncPeers(peerLeases: readonly Lease[]): Promise<string[]> {
    const { ip, external } = this.#options;
    const errors: string[] = [];
    const skipped: string[] = [];
    const peers = this.#networks.flatMap(({ family }) =>
      peersOf(peerLeases, family, "host-gw", skipped),
    );
    const links = await linksTo(
      ip,
      peers.map((p) => p.host),
    );
    const desired = peers.flatMap(({ subnet, host }): Route[] => {
      if (links.get(host) === external.name)
        return [{ subnet, via: host, dev: external.name, onlink: false }];
      skipped.push(
        `no route to ${formatNetwork(subnet)}: its host ${host} is not on the link of ${external.name}, which host-gw requires; use vxlan with DirectRouting`,
      );
      return [];
    });
    const [routes] = await ip.list<ListedRoute>("ip", ["route show table all"]);
    const done = await runCommands(
      ip,
      "ip",
      routeChanges(desired, routes!.rows, {
        protocol: FLANNEL_ROUTE_PROTOCOL,
        networks: this.#networks,
        devices: [],
      }),
      errors,
    );
    throwSyncErrors(errors, skipped);
    return done;
  }

  async stop(): Promise<void> {}
}
