// Renders the masquerade rules for pools with natOutgoing, and for a host's packets into a tunnel.
import { type Family, formatNetwork, type Network } from "../../api/rules/ip.ts";
import type { NftBase } from "../../network/table.ts";

export interface NatOptions {
  family: Family;
  pools: readonly { network: Network; natOutgoing: boolean }[];
  /** Further destinations that are not masqueraded, such as the hosts. */
  excluded?: readonly Network[];
  /** The source port range for SNAT, such as "32768:65535". By default, any port can be used. */
  portRange?: string;
  /** The SNAT address. By default, that of the outgoing interface is used. */
  address?: string;
}

const setOf = (networks: readonly Network[]) => `{ ${networks.map(formatNetwork).join(", ")} }`;

/** Returns undefined if no pool of this IP family has natOutgoing enabled. */
export function natBase({
  family,
  pools,
  excluded = [],
  portRange,
  address,
}: NatOptions): NftBase | undefined {
  const familyPools = pools.filter(({ network }) => network.family === family);
  const translated = familyPools
    .filter(({ natOutgoing }) => natOutgoing)
    .map(({ network }) => network);
  if (translated.length === 0) return undefined;
  const ip = family === "IPv4" ? "ip" : "ip6";
  const exemptDestinations = [
    ...familyPools.map(({ network }) => network),
    ...excluded.filter((n) => n.family === family),
  ];
  const outgoing = `${ip} saddr ${setOf(translated)} ${ip} daddr != @inside`;
  const ports = portRange?.replace(":", "-");
  // With random ports, two pods that connect at the same moment do not race for the same one.
  const natAction = (range = "") =>
    address
      ? `snat to ${family === "IPv6" ? `[${address}]` : address}${range} fully-random`
      : `masquerade${range ? ` to ${range}` : ""} fully-random`;
  return {
    sets: {
      inside: `{ type ${family === "IPv4" ? "ipv4_addr" : "ipv6_addr"}; flags interval; auto-merge; elements = ${setOf(exemptDestinations)}; }`,
    },
    chains: [
      {
        name: "outgoing",
        hook: "nat hook postrouting priority srcnat + 1",
        rules: [
          ...(ports ? [`${outgoing} meta l4proto { tcp, udp } ${natAction(`:${ports}`)}`] : []),
          `${outgoing} ${natAction()}`,
        ],
      },
    ],
  };
}

/**
 * Gives the host's own packets the address of the tunnel that they enter. Replies to any other
 * address would return outside the tunnel.
 * @param fromHost matches the host's addresses
 */
export const tunnelChain = (
  links: readonly string[],
  fromHost: string,
): NftBase["chains"][number] => ({
  name: "into-tunnels",
  hook: "nat hook postrouting priority srcnat + 2",
  rules: links.map((link) => `oifname "${link}" ${fromHost} masquerade`),
});
