// The base of the proxy's nftables table: the sets, maps and chains that do not depend on Services.

import { withDefaults } from "../api/options/settings.ts";
import { type Family, familyOf } from "../api/rules/ip.ts";
import { hashes, slotCount } from "../network/maglev/maglev.ts";
import { LOOPBACK_GUARD } from "../network/mirrored-loopback.ts";
import type { OptionalExpression } from "../network/nft-expressions.ts";
import { withoutOverlaps } from "../network/route-sets.ts";
import type { NftBase, NftFragment } from "../network/table.ts";
import { familySyntax } from "./family.ts";
import { randomExpression, slotExpression } from "./load-balancing.ts";
import {
  type LocalTrafficSettings,
  localDetector,
  localTrafficOptions,
  NODE_POD_NETWORKS,
} from "./local-traffic.ts";
import { mirroredChains } from "./mirrored.ts";
import { hashChain, localMatch, MAX_MAP_ENDPOINTS, randomChain } from "./rules.ts";

/** All CIDRs must be of `family`. */
export interface TableOptions {
  family: Family;
  podCidrs: readonly string[];
  /** The CIDRs whose egress is masqueraded. Default: `podCidrs`. */
  masqueradeCidrs?: readonly string[];
  /** The entries of `podCidrs` that hold worker nodes. */
  hostCidrs?: readonly string[];
  /** See `NetworkOptions.podLinks`. */
  podLinks?: string | undefined;
  /** See `NetworkOptions.neighbors`. They may be of the other family. */
  neighbors?: readonly { source: string; nodeIP: string }[] | undefined;
  /** Default: those of `localTrafficOptions`. */
  localTraffic?: LocalTrafficSettings;
  /**
   * Serve NodePorts on 127.0.0.0/8 too, which needs net.ipv4.conf.all.route_localnet. Ignored for
   * IPv6, which has no such sysctl.
   */
  localhostNodePorts: boolean;
  /** Whether the machine has WSL2's mirrored networking. */
  isMirrored?: boolean;
  /** Serve NodePorts only on the addresses passed to `nodePortsFragment`. */
  limitsNodePorts?: boolean;
  /**
   * Gives each Service a chain instead of elements of the shared endpoints map: see
   * needsChainPerService.
   */
  chainPerService?: boolean;
  /**
   * The expressions that rules must do without. Without fib, the table needs
   * `localNetworksFragment`.
   */
  missingExpressions?: readonly OptionalExpression[];
  /** Conntrack's seconds by TCP state, for the connections of pods and Services. */
  tcpTimeouts?: Readonly<Record<string, number>> | undefined;
}

/** The options that depend on the machine's nft and kernel. */
export type NftLimits = Required<Pick<TableOptions, "chainPerService" | "missingExpressions">>;

/**
 * Whether this nft is too old for the endpoints map, whose key includes a random number.
 * nft 1.0.2 rejects such a key, and 1.0.6 is the oldest version known to work.
 *
 * @param version the output of `nft --version`
 */
export function needsChainPerService(version: string): boolean {
  const [major, minor, patch] = /v(\d+)\.(\d+)\.(\d+)/.exec(version)?.slice(1).map(Number) ?? [];
  return major === 0 || (major === 1 && minor === 0 && patch! < 6);
}

/** Matches the clients of cluster IPs that are masqueraded. Undefined if none are. */
function masqueradedClients({
  family,
  podCidrs,
  podLinks,
  localTraffic,
}: TableOptions): string | undefined {
  const { ip } = familySyntax[family];
  if (localTraffic?.masqueradeAll) return "";
  const detector = localDetector(ip, localTraffic);
  if (detector) return `${detector.notFromPod} `;
  if (podCidrs.length === 0) return undefined;
  return `${ip} saddr != @pod-networks ${podLinks ? `iifname != "${podLinks}" ` : ""}`;
}

export interface ServiceNetworks {
  /** Traffic to unallocated addresses in these CIDRs is rejected, and never leaves the node. */
  serviceCidrs: readonly string[];
  /**
   * CIDRs for which the host has its own route. Their unallocated addresses are routed normally.
   */
  hostRoutedCidrs: readonly string[];
  /** The pod CIDRs of this node's Node object. */
  nodePodCidrs?: readonly string[];
}

/** The set elements for the Service CIDRs and host routes. */
export function networksFragment(
  family: Family,
  { serviceCidrs, hostRoutedCidrs }: ServiceNetworks,
): NftFragment {
  const elements = new Map<string, string>();
  for (const network of withoutOverlaps(family, serviceCidrs))
    elements.set(`service-networks ${network}`, "");
  for (const network of withoutOverlaps(family, hostRoutedCidrs))
    elements.set(`routed-networks ${network}`, "");
  return { elements };
}

/**
 * The set elements for the CIDRs whose addresses serve NodePorts. Requires a table with
 * `limitsNodePorts`.
 */
export const nodePortsFragment = (family: Family, networks: readonly string[]): NftFragment => ({
  elements: new Map(
    withoutOverlaps(family, networks).map((network) => [`nodeport-networks ${network}`, ""]),
  ),
});

/** The set elements for the CIDRs whose addresses are pods. */
export const podNetworksFragment = (family: Family, networks: readonly string[]): NftFragment => ({
  elements: new Map(
    withoutOverlaps(family, networks).map((network) => [`pod-networks ${network}`, ""]),
  ),
});

/** The set elements for the node's own pod CIDRs. Requires a table in the mode NodeCIDR. */
export const nodePodNetworksFragment = (
  family: Family,
  networks: readonly string[],
): NftFragment => ({
  elements: new Map(
    withoutOverlaps(family, networks).map((network) => [`${NODE_POD_NETWORKS} ${network}`, ""]),
  ),
});

/** The set elements for the node's own addresses. */
export const localNetworksFragment = (networks: readonly string[]): NftFragment => ({
  elements: new Map(networks.map((network) => [`local-networks ${network}`, ""])),
});

/**
 * The chains that all Services with a Maglev table share. The tables themselves are elements of the
 * endpoint maps.
 */
function hashChains(ip: "ip" | "ip6"): NftBase["chains"] {
  return hashes.flatMap((hash) =>
    [
      ...new Set(Array.from({ length: MAX_MAP_ENDPOINTS }, (_, i) => slotCount(hash, i + 1))),
    ].flatMap((slots) => {
      const key = `meta l4proto . th dport . ${slotExpression(ip, hash, slots)}`;
      const byAddress = `dnat ${ip} addr . port to ${ip} daddr . ${key} map @endpoints`;
      const byPort = `dnat ${ip} addr . port to ${key} map @nodeport-endpoints`;
      return [
        { name: hashChain("cluster-ip", hash, slots), rules: [byAddress] },
        {
          name: hashChain("external-ip", hash, slots),
          rules: ["jump mark-for-masquerade", byAddress],
        },
        { name: hashChain("nodeport", hash, slots), rules: ["jump mark-for-masquerade", byPort] },
      ];
    }),
  );
}

/**
 * Gives the cluster's connections their own timeouts. A nat chain sees only a connection's first
 * packet, and none after another chain has masqueraded it, hence the early priority.
 */
function timeoutParts({ family, tcpTimeouts, missingExpressions }: TableOptions): NftBase {
  if (!tcpTimeouts || missingExpressions?.includes("ct timeout")) return { chains: [] };
  const { ip } = familySyntax[family];
  const policy = Object.entries(tcpTimeouts).map(([state, seconds]) => `${state}: ${seconds}`);
  const rules = ["ct status dnat", `${ip} saddr @pod-networks`, `${ip} daddr @pod-networks`].map(
    (match) => `meta l4proto tcp ${match} ct timeout set "cluster" accept`,
  );
  return {
    timeouts: { cluster: `{ protocol tcp; policy = { ${policy.join(", ")} }; }` },
    chains: ["input", "postrouting"].map((hook) => ({
      name: `timeouts-${hook}`,
      hook: `nat hook ${hook} priority 50`,
      rules,
    })),
  };
}

export function proxyBase(options: TableOptions): NftBase {
  const {
    family,
    podCidrs,
    masqueradeCidrs = podCidrs,
    localhostNodePorts,
    limitsNodePorts,
    chainPerService,
    neighbors = [],
  } = options;
  const { ip, address, loopback, noMasquerade, unreachable } = familySyntax[family];
  const onLoopback = localhostNodePorts && family === "IPv4";
  const { iptablesMasqueradeBit, detectLocalMode } = withDefaults(
    localTrafficOptions,
    options.localTraffic ?? {},
  );
  const mark = `0x${(2 ** iptablesMasqueradeBit).toString(16)}`;
  const clients = masqueradedClients(options);
  const masqueradeSet = `{ ${masqueradeCidrs.join(", ")} }`;
  const missing = options.missingExpressions ?? [];
  const serviceKey = `${ip} daddr . meta l4proto . th dport`;
  // nft has no name for the type of a slot, a 32-bit integer in host byte order. `meta cpu` is one,
  // and `meta random` is not.
  const slotType = missing.includes("numgen") ? "meta cpu" : "numgen random mod 2";
  const endpointMaps = {
    endpoints: `{ typeof ${serviceKey} . ${slotType} : ${ip} daddr . th dport; }`,
    "nodeport-endpoints": `{ typeof meta l4proto . th dport . ${slotType} : ${ip} daddr . th dport; }`,
  };
  const nodePortMatch = limitsNodePorts ? `${ip} daddr @nodeport-networks ` : "";
  const nodePorts = `${localMatch(ip, "daddr", missing)} ${nodePortMatch}${onLoopback ? "" : `${ip} daddr != ${loopback} `}meta l4proto . th dport vmap`;
  const timeouts = timeoutParts(options);
  return {
    ...timeouts,
    sets: {
      "cluster-ips": `{ type ${address}; }`,
      // Pairs each endpoint with itself, to match a pod that reaches itself through a Service.
      hairpins: `{ type ${address} . ${address}; }`,
      "pod-networks": `{ type ${address}; flags interval; }`,
      ...(detectLocalMode === "NodeCIDR" && {
        [NODE_POD_NETWORKS]: `{ type ${address}; flags interval; }`,
      }),
      ...(limitsNodePorts ? { "nodeport-networks": `{ type ${address}; flags interval; }` } : {}),
      ...(missing.includes("fib")
        ? { "local-networks": `{ type ${address}; flags interval; }` }
        : {}),
      "load-balancer-ips": `{ type ${address}; }`,
      "service-networks": `{ type ${address}; flags interval; }`,
      "routed-networks": `{ type ${address}; flags interval; }`,
    },
    maps: {
      ...(chainPerService ? {} : endpointMaps),
      "firewall-ips": `{ type ${address} . inet_proto . inet_service : verdict; }`,
      "service-ips": `{ type ${address} . inet_proto . inet_service : verdict; }`,
      "service-nodeports": "{ type inet_proto . inet_service : verdict; }",
      "no-endpoint-services": `{ type ${address} . inet_proto . inet_service : verdict; }`,
      "no-endpoint-nodeports": "{ type inet_proto . inet_service : verdict; }",
    },
    chains: [
      { name: "mark-for-masquerade", rules: [`meta mark set meta mark or ${mark}`] },
      // The endpoints map is keyed by address, protocol, port and endpoint index.
      ...Array.from({ length: chainPerService ? 0 : MAX_MAP_ENDPOINTS }, (_, i) => ({
        name: randomChain(i + 1),
        rules: [
          `dnat ${ip} addr . port to ${serviceKey} . ${randomExpression(i + 1, missing)} map @endpoints`,
        ],
      })),
      ...(chainPerService || missing.includes("jhash") ? [] : hashChains(ip)),
      // The kernel rate-limits ICMP errors, so TCP gets a reset instead.
      { name: "reject-chain", rules: ["meta l4proto tcp reject with tcp reset", "reject"] },
      {
        name: "services",
        rules: [
          // Masquerade clients outside the pod network, so that replies return through this node,
          // which reverses the DNAT.
          ...(clients !== undefined
            ? [`${ip} daddr @cluster-ips ${clients}jump mark-for-masquerade`]
            : []),
          `${ip} daddr . meta l4proto . th dport vmap @service-ips`,
          `${nodePorts} @service-nodeports`,
        ],
      },
      {
        name: "nat-prerouting",
        hook: "nat hook prerouting priority dstnat",
        rules: ["jump services"],
      },
      { name: "nat-output", hook: "nat hook output priority -100", rules: ["jump services"] },
      {
        name: "nat-postrouting",
        hook: "nat hook postrouting priority srcnat",
        rules: [
          // A VPN's own mark may have this bit too, as wg-quick's 0xca6c has.
          `ct status dnat meta mark & ${mark} == ${mark} meta mark set meta mark xor ${mark} masquerade fully-random`,
          `ct status dnat ${ip} saddr . ${ip} daddr @hairpins masquerade fully-random`,
          ...neighbors
            .filter(
              ({ source, nodeIP }) => familyOf(source) === family && familyOf(nodeIP) === family,
            )
            .map(({ source, nodeIP }) => `ct status dnat ${ip} saddr ${source} snat to ${nodeIP}`),
          // The CNI plugin leaves the masquerading of pod egress to the proxy.
          ...(masqueradeCidrs.length > 0
            ? [
                `${ip} saddr ${masqueradeSet} ${ip} daddr != @pod-networks ${ip} daddr != ${noMasquerade} masquerade fully-random`,
              ]
            : []),
        ],
      },
      {
        name: "unserved",
        rules: [
          `${ip} daddr . meta l4proto . th dport vmap @no-endpoint-services`,
          `${ip} daddr @cluster-ips goto reject-chain`,
          // Outside the Service CIDRs, a load balancer IP may be the host's own, with other ports
          // in use.
          `${ip} daddr @service-networks ${ip} daddr @load-balancer-ips goto reject-chain`,
          `${ip} daddr != @routed-networks ${ip} daddr @service-networks reject with ${unreachable}`,
        ],
      },
      // Source ranges are checked before DNAT, and only for new connections.
      {
        name: "firewall",
        rules: [`ct state new ${ip} daddr . meta l4proto . th dport vmap @firewall-ips`],
      },
      {
        name: "firewall-prerouting",
        hook: "filter hook prerouting priority dstnat - 10",
        rules: ["jump firewall"],
      },
      {
        name: "firewall-output",
        hook: "filter hook output priority -110",
        rules: ["jump firewall"],
      },
      {
        name: "filter-input",
        hook: "filter hook input priority filter",
        rules: [
          `ct state new ${nodePorts} @no-endpoint-nodeports`,
          // An external IP may be the node's own. Without endpoints, a program on the same port must not
          // get the Service's clients.
          `ct state new ct status & dnat == 0 ${serviceKey} vmap @no-endpoint-services`,
        ],
      },
      {
        name: "filter-forward",
        hook: "filter hook forward priority filter",
        rules: ["ct state new jump unserved"],
      },
      {
        name: "filter-output",
        hook: "filter hook output priority filter",
        rules: ["ct state new jump unserved"],
      },
      ...timeouts.chains,
      ...(options.isMirrored && family === "IPv4" && podCidrs.length > 0 ? mirroredChains : []),
      ...(onLoopback
        ? [
            {
              name: "loopback-guard",
              hook: "filter hook prerouting priority raw",
              rules: [LOOPBACK_GUARD],
            },
          ]
        : []),
    ],
  };
}
