// What the tables have whatever policies there are: where packets come in, and
// how they find the endpoints that they are from and for.
import type { Family } from "../../../api/rules/ip.ts";
import type { NftBase } from "../../../network/table.ts";
import { guardChains, type PodGuards } from "./guards.ts";
import { type Failsafe, hostBase } from "./hosts.ts";
import { oneOf } from "./networks.ts";

export const families = {
  IPv4: { ip: "ip", address: "ipv4_addr" },
  IPv6: { ip: "ip6", address: "ipv6_addr" },
} as const;

/** Without neighbour discovery and its like nobody finds anybody; Calico lets the same through. */
const DISCOVERY = "icmpv6 type { 130, 131, 132, 133, 135, 136 }";

export interface BaseOptions {
  /** Where this node's pods get their addresses. One that no pod is known by is of a pod that has just started, whose policies are not known either. */
  podNetworks: readonly string[];
  /** The bridge that they hang on, if any; or how the names of their own links begin ("cali*"), which then tell pods from others. */
  bridge?: string | undefined;
  /** True if the cluster gives pods no IPv6 addresses. */
  ipv4Only?: boolean | undefined;
  /** What every interface of the host lets through, where any has an endpoint. */
  failsafe?: Failsafe;
  guards?: PodGuards;
}

/** What pods on one bridge could tell each other past their policies: by addresses of the link, which no policy knows, and by calling all at once. */
function linkRules(family: Family, bridge: string): string[] {
  const from = `iifname "${bridge}"`;
  if (family === "IPv4") return [`${from} oifname "${bridge}" ip daddr { 224.0.0.0/4, 255.255.255.255 } drop`];
  return [`${from} ip6 saddr fe80::/10 drop`, `${from} ip6 daddr ff00::/8 drop`];
}

/** Pods may only claim addresses that are on their bridge. Who looks for a free one has none yet. */
const reversePath = (family: Family, bridge: string): string[] => [
  ...(family === "IPv6" ? [`${DISCOVERY} accept`] : []),
  `iifname "${bridge}" fib saddr . iif oif missing drop`,
];

/**
 * The ip6 table of a cluster without IPv6. Its pods still have link-local addresses, which
 * would bypass every policy. It uses no fib or reject expression, which some kernels lack for IPv6.
 */
export const noIPv6Base = (bridge: string): NftBase => ({
  chains: [
    {
      name: "no-ipv6",
      hook: "filter hook prerouting priority raw",
      rules: [`iifname "${bridge}" ${DISCOVERY} accept`, `iifname "${bridge}" drop`],
    },
  ],
});

/** @param hosts whether interfaces of the host have policies */
export function policyBase(
  family: Family,
  { podNetworks, bridge, failsafe = { inbound: [], outbound: [] }, guards = {} }: BaseOptions,
  hosts: boolean,
): NftBase {
  const { ip, address } = families[family];
  const unknown = (end: "saddr" | "daddr") => {
    if (bridge?.endsWith("*")) return [`${end === "saddr" ? "iifname" : "oifname"} "${bridge}" drop`];
    return podNetworks.length > 0 ? [`${ip} ${end} ${oneOf(podNetworks)} drop`] : [];
  };
  const link = bridge ? linkRules(family, bridge) : [];
  const dispatch = (end: "saddr" | "daddr", map: string) => [
    ...(family === "IPv6" ? [`${DISCOVERY} accept`, ...link] : []),
    "ct state established,related accept",
    ...(family === "IPv4" ? link : []),
    // A policy can't keep a pod from itself, which it may reach through a Service.
    `${ip} saddr . ${ip} daddr @itself accept`,
    // The rest of a connection that was cut. Taken for a new one it might pass the other way round.
    `${ip} ${end} @policed tcp flags & (fin | syn | rst | ack) != syn reject with tcp reset`,
    `${ip} ${end} @policed ct state invalid drop`,
    `${ip} ${end} vmap @${map}`,
    ...unknown(end),
  ];
  const host = hosts ? hostBase(family, DISCOVERY, bridge, failsafe) : { maps: {}, chains: [] };
  return {
    sets: { policed: `{ type ${address}; }`, itself: `{ type ${address} . ${address}; }` },
    // "to" alone is a keyword for nft 1.0.2.
    maps: { "from-endpoint": `{ type ${address} : verdict; }`, "to-endpoint": `{ type ${address} : verdict; }`, ...host.maps },
    chains: [
      ...(bridge ? [{ name: "reverse-path", hook: "filter hook prerouting priority raw", rules: reversePath(family, bridge) }] : []),
      { name: "forward-egress", hook: "filter hook forward priority filter", rules: dispatch("saddr", "from-endpoint") },
      { name: "forward-ingress", hook: "filter hook forward priority filter + 1", rules: dispatch("daddr", "to-endpoint") },
      // The node reaches its own pods whatever policies say, for its kubelet probes them.
      { name: "input-egress", hook: "filter hook input priority filter", rules: ["iif lo accept", ...dispatch("saddr", "from-endpoint")] },
      ...(bridge ? guardChains(family, DISCOVERY, bridge, guards) : []),
      ...host.chains,
    ],
  };
}
