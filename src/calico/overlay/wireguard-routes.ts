// Computes the routing table that sends traffic between nodes through WireGuard. It is consulted
// before the main table.
import {
  type Address,
  addressBits,
  formatAddress,
  formatNetwork,
  type Network,
  overlaps,
} from "../../api/rules/ip.ts";
import type { ListedRoute } from "../../network/kernel/routes.ts";
import { WIREGUARD_KEY_PATTERN } from "../../network/wireguard/keys.ts";
import type { WireGuardPeer } from "../../network/wireguard/messages.ts";
import type { NodeNetwork } from "./routes.ts";

export interface WireGuardHost {
  name: string;
  /** The address at which other hosts reach this host. */
  address: Address;
  /** The key that the peer's Node publishes. */
  publicKey: string | undefined;
}

/** The input from which the WireGuard peers and routes of one IP family are computed. */
export interface WireGuardNetwork {
  self: string;
  hosts: readonly WireGuardHost[];
  /** The CIDRs of the IPPools that pods get their addresses from. */
  pools: readonly Network[];
  /**
   * Those of `pools` that get no new blocks. Such a pool may stand for an outside network, to exempt
   * it from outgoing NAT, so only its blocks are routed.
   */
  disabledPools: readonly Network[];
  nodeNetworks: readonly NodeNetwork[];
  port: number;
  /** The persistent keepalive interval, in seconds. */
  keepalive: number;
}

/**
 * The route type for each CIDR. "unicast" routes through the WireGuard device, and "throw"
 * continues the lookup in the main table.
 */
export type RouteTable = Map<string, "unicast" | "throw" | "unreachable">;

export interface WireGuardPlan {
  peers: WireGuardPeer[];
  table: RouteTable;
  problems: string[];
}

/** For Felix, a key of zeros means none. */
const isKey = (text: string): boolean => WIREGUARD_KEY_PATTERN.test(text) && !/^A+=$/.test(text);

/**
 * Computes the peers and routes. Pods on a node with no public key are unreachable, whereas
 * upstream Felix sends to them unencrypted.
 */
export function wireguardPlan({
  self,
  hosts,
  pools,
  disabledPools,
  nodeNetworks,
  port,
  keepalive,
}: WireGuardNetwork): WireGuardPlan {
  const table: RouteTable = new Map(pools.map((pool) => [formatNetwork(pool), "unreachable"]));
  for (const pool of disabledPools) table.delete(formatNetwork(pool));
  const plan: WireGuardPlan = { peers: [], table, problems: [] };
  const byHost = Map.groupBy(nodeNetworks, ({ host }) => host);
  const byKey = Map.groupBy(hosts, ({ publicKey }) => publicKey);
  const byName = new Map(hosts.map((host) => [host.name, host]));
  // A node may have blocks, but no address of this family.
  for (const name of new Set([...byName.keys(), ...byHost.keys()])) {
    const { address, publicKey = "" } = byName.get(name) ?? {};
    const cidrs = [
      ...new Set((byHost.get(name) ?? []).map(({ network }) => formatNetwork(network))),
    ];
    const isPeer =
      address && name !== self && isKey(publicKey) && byKey.get(publicKey)!.length === 1;
    for (const cidr of cidrs)
      table.set(cidr, name === self ? "throw" : isPeer ? "unicast" : "unreachable");
    if (isPeer)
      plan.peers.push({
        publicKey,
        presharedKey: undefined,
        endpoint: { host: formatAddress(address), port },
        keepalive,
        allowedIPs: cidrs,
      });
    else if (address && name !== self && cidrs.length > 0)
      plan.problems.push(
        `no route to the pods of node ${name}: it has not published a WireGuard key of its own`,
      );
  }
  // The encrypted packets are addressed to the hosts, so those addresses must bypass the device.
  for (const { address } of hosts) {
    const network = {
      family: address.family,
      base: address.value,
      prefix: addressBits(address.family),
    };
    if (pools.some((pool) => overlaps(pool, network))) table.set(formatNetwork(network), "throw");
  }
  return plan;
}

/** `ip` prints no prefix length for a single address. */
const cidrOf = ({ dst }: ListedRoute): string =>
  dst.includes("/") ? dst : `${dst}/${dst.includes(":") ? 128 : 32}`;

/** Returns the `ip` commands that sync a routing table. */
export function tableChanges(
  id: number,
  device: string,
  desired: RouteTable,
  found: readonly ListedRoute[],
): string[] {
  const current = new Map(found.map((route) => [cidrOf(route), route]));
  const isUpToDate = (route: ListedRoute | undefined, type: string) =>
    route?.type === type && (type !== "unicast" || route.dev === device);
  return [
    ...[...desired]
      .filter(([cidr, type]) => !isUpToDate(current.get(cidr), type))
      .map(
        ([cidr, type]) =>
          `route replace ${type} ${cidr}${type === "unicast" ? ` dev ${device}` : ""} table ${id}`,
      ),
    ...[...current]
      .filter(([cidr]) => !desired.has(cidr))
      .map(([cidr, { type }]) => `route delete ${type} ${cidr} table ${id}`),
  ];
}
