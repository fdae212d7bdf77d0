// The static chains, which dispatch packets to their endpoints' chains.

import type { Family } from "../../../api/rules/ip.ts";
import type { NftBase } from "../../../network/table.ts";
import { guardChains, type PodGuards } from "./guards.ts";
import { type Failsafe, hostBase } from "./hosts.ts";
import { oneOf } from "./networks.ts";
import { type ReversePathCheck, reversePathCheck } from "./reverse-path.ts";

export const families = {
  IPv4: { ip: "ip", address: "ipv4_addr" },
  IPv6: { ip: "ip6", address: "ipv6_addr" },
} as const;

/** Neighbour discovery and MLD are always allowed, as in Calico. */
const NDP_AND_MLD_MATCH = "icmpv6 type { 130, 131, 132, 133, 135, 136 }";

/** The bit of the conntrack mark for a flow that a policy has denied since it began. */
export const DENIED_MARK = 0x2000_0000;

const interfaceFields = { saddr: "iifname", daddr: "oifname" } as const;

export interface BaseOptions {
  /**
   * This node's pod CIDRs. An unknown address in them belongs to a new pod whose policies are not
   * known yet.
   */
  podNetworks: readonly string[];
  /** The pods' bridge, or the pattern of their interfaces ("cali*"). */
  bridge?: string | undefined;
  /**
   * Finds a workload by its interface as well as its address. A new workload that reuses an address
   * is then unknown, and does not get the policies of the previous owner.
   */
  dispatchesByInterface?: boolean | undefined;
  /** True if the cluster gives pods no IPv6 addresses. */
  ipv4Only?: boolean | undefined;
  /** The traffic that host endpoints always allow. */
  failsafe?: Failsafe;
  guards?: PodGuards;
  /** True if the kernel lacks the fib expression. */
  lacksFib?: boolean;
  /** True if the kernel lacks conntrack marks. */
  lacksMarks?: boolean;
  /** True if rules may not change a packet's headers, as in a user namespace on newer kernels. */
  lacksRewriting?: boolean;
}

/** Gives a TCP packet the destination that it had before DNAT. */
export const undoDnat = (ip: string): string =>
  `meta l4proto tcp ${ip} daddr set ct original ${ip} daddr tcp dport set ct original proto-dst`;

/**
 * Drops link-local, multicast and broadcast traffic between pods, which would bypass their
 * policies.
 */
function linkRules(family: Family, bridge: string): string[] {
  const from = `iifname "${bridge}"`;
  if (family === "IPv4")
    return [`${from} oifname "${bridge}" ip daddr { 224.0.0.0/4, 255.255.255.255 } drop`];
  return [`${from} ip6 saddr fe80::/10 drop`, `${from} ip6 daddr ff00::/8 drop`];
}

/** Neighbour discovery crosses a bridge. A routed packet of the same type is subject to policy. */
function forwardedNdp(bridge: string | undefined): string[] {
  if (bridge?.endsWith("*")) return [];
  const onBridge = bridge ? `iifname "${bridge}" oifname "${bridge}" ` : "";
  return [`${onBridge}${NDP_AND_MLD_MATCH} accept`];
}

/**
 * Drops spoofed source addresses. Duplicate address detection is exempt, because it has no source
 * address.
 */
const reversePath = (family: Family, { rule }: ReversePathCheck): string[] => [
  ...(family === "IPv6" ? [`${NDP_AND_MLD_MATCH} accept`] : []),
  rule,
];

/**
 * The ip6 table of a cluster without IPv6. Its pods still have link-local addresses, which
 * would bypass every policy. It uses no fib or reject expression, which some kernels lack for IPv6.
 */
export const dropIPv6Base = (bridge: string): NftBase => ({
  chains: [
    {
      name: "no-ipv6",
      hook: "filter hook prerouting priority raw",
      rules: [`iifname "${bridge}" ${NDP_AND_MLD_MATCH} accept`, `iifname "${bridge}" drop`],
    },
  ],
});

/** @param hasHostEndpoints whether this node has HostEndpoints, which need their own base chains */
export function policyBase(
  family: Family,
  {
    podNetworks,
    bridge,
    dispatchesByInterface,
    failsafe = { inbound: [], outbound: [] },
    guards = {},
    lacksFib = false,
    lacksMarks = false,
    lacksRewriting = false,
  }: BaseOptions,
  hasHostEndpoints: boolean,
): NftBase {
  const { ip, address } = families[family];
  const dropUnknownPods = (addressField: "saddr" | "daddr") => {
    if (bridge?.endsWith("*")) return [`${interfaceFields[addressField]} "${bridge}" drop`];
    return podNetworks.length > 0 ? [`${ip} ${addressField} ${oneOf(podNetworks)} drop`] : [];
  };
  const dropUnknownInterfaces = (field: string): string[] =>
    dispatchesByInterface ? [`${field} "${bridge}" ${field} != @workload-interfaces drop`] : [];
  const endpointKey = (addressField: "saddr" | "daddr"): string =>
    `${dispatchesByInterface ? `${interfaceFields[addressField]} . ` : ""}${ip} ${addressField}`;
  const endpointMap = `{ type ${dispatchesByInterface ? "ifname . " : ""}${address} : verdict; }`;
  const link = bridge ? linkRules(family, bridge) : [];
  const withoutEntry = (addressField: "saddr" | "daddr"): string =>
    `${ip} ${addressField} @policed ct state invalid,new tcp flags & (fin | syn | rst | ack) != syn`;
  // The reset of a bridged packet bypasses NAT, and a Service's client ignores one from the pod's
  // address. Where that cannot be corrected, the policies decide, so that the connection does not
  // hang once they allow it again.
  const bridgedToService = (addressField: "saddr" | "daddr", map: string): string[] => {
    if (!bridge || bridge.endsWith("*")) return [];
    const action = lacksRewriting
      ? `${endpointKey(addressField)} vmap @${map}`
      : `${undoDnat(ip)} reject with tcp reset`;
    return [
      `ct status dnat iifname "${bridge}" oifname "${bridge}" ${withoutEntry(addressField)} ${action}`,
    ];
  };
  const dispatch = (addressField: "saddr" | "daddr", map: string, ndp = forwardedNdp(bridge)) => [
    ...(family === "IPv6" ? [...ndp, ...link] : []),
    // The connections of an address outlive its owner.
    ...dropUnknownInterfaces(interfaceFields[addressField]),
    ...(lacksMarks ? [] : [`ct mark & ${DENIED_MARK} != 0 ${ip} ${addressField} @policed drop`]),
    "ct state established,related accept",
    ...(family === "IPv4" ? link : []),
    // A pod may always reach itself, for example through a Service.
    `${ip} saddr . ${ip} daddr @itself accept`,
    ...bridgedToService(addressField, map),
    // Reset a TCP connection whose conntrack entry was deleted. Otherwise a reply packet would be
    // tracked as a new connection in the reverse direction, which the policies might allow.
    // Untracked packets have no entry to begin with, and the policies decide on each of them.
    `${withoutEntry(addressField)} reject with tcp reset`,
    `${ip} ${addressField} @policed ct state invalid drop`,
    `${endpointKey(addressField)} vmap @${map}`,
    ...dropUnknownPods(addressField),
  ];
  // Before nft 1.0.3, a set cannot hold patterns of interface names.
  const forEachPattern = (rule: string): string[] => {
    const others = rule.includes(`"${bridge}"`) ? (guards.otherInterfaces ?? []) : [];
    return [rule, ...others.map((pattern) => rule.replaceAll(`"${bridge}"`, `"${pattern}"`))];
  };
  const host = hasHostEndpoints
    ? hostBase(family, NDP_AND_MLD_MATCH, bridge, failsafe)
    : { maps: {}, chains: [] };
  const check = bridge ? reversePathCheck(families[family], bridge, lacksFib) : undefined;
  return {
    sets: {
      policed: `{ type ${address}; }`,
      itself: `{ type ${address} . ${address}; }`,
      ...(dispatchesByInterface ? { "workload-interfaces": "{ type ifname; }" } : {}),
      ...check?.sets,
    },
    // "to" alone is a keyword for nft 1.0.2.
    maps: {
      "from-endpoint": endpointMap,
      "to-endpoint": endpointMap,
      ...host.maps,
    },
    chains: [
      ...(check
        ? [
            {
              name: "reverse-path",
              hook: "filter hook prerouting priority raw",
              rules: reversePath(family, check),
            },
          ]
        : []),
      {
        name: "forward-egress",
        hook: "filter hook forward priority filter",
        rules: dispatch("saddr", "from-endpoint"),
      },
      {
        name: "forward-ingress",
        hook: "filter hook forward priority filter + 1",
        rules: dispatch("daddr", "to-endpoint"),
      },
      // The node may always reach its pods, because the kubelet probes them.
      {
        name: "input-egress",
        hook: "filter hook input priority filter",
        rules: [
          "iif lo accept",
          ...dispatch("saddr", "from-endpoint", [`${NDP_AND_MLD_MATCH} accept`]),
        ],
      },
      ...(bridge ? guardChains(family, NDP_AND_MLD_MATCH, bridge, guards) : []),
      ...host.chains,
    ].map((chain) => ({ ...chain, rules: chain.rules.flatMap(forEachPattern) })),
  };
}
