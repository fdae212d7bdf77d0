// Renders host endpoints. Each of the four policy stages has its own chains, in the order of
// upstream's felix/rules/static.go.
import type { Family, Network } from "../../../api/rules/ip.ts";
import type { NftBase, NftFragment } from "../../../network/table.ts";
import type { Graph } from "../graph/graph.ts";
import type { Direction, Stage } from "../model/types.ts";
import { acceptMark, type EndpointChains, endpointChains } from "./chains.ts";
import { hashOf } from "./names.ts";
import { networkText, oneOf, withoutNestedNetworks } from "./networks.ts";

/** A host port that stays open regardless of policy. In flags it is written like "tcp:22". */
export interface FailsafePort {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
  /** Limits the remote address. */
  readonly net?: Network;
}

export interface Tunnels {
  /**
   * The nodes' addresses, which VXLAN and IP-in-IP are limited to. WireGuard authenticates its
   * peers itself.
   */
  readonly peers: readonly Network[];
  readonly vxlanPort: number | undefined;
  readonly ipip: boolean;
  readonly wireguardPorts: readonly number[];
}

export interface Failsafe {
  readonly tunnels?: Tunnels | undefined;
  readonly inbound: readonly FailsafePort[];
  readonly outbound: readonly FailsafePort[];
}

interface Hook {
  readonly name: string;
  readonly stage: Stage;
  readonly direction: Direction;
  readonly hook: string;
  /** The first rules, which pass verdicts between the stages. */
  readonly prologue: readonly string[];
}

const skipAccepted = `${acceptMark.isSet} accept`;

/**
 * The base chains for host endpoints. Their priorities place them after the base chains for pods.
 */
const hooks: readonly Hook[] = [
  {
    name: "host-raw-in",
    stage: "untracked",
    direction: "ingress",
    hook: "filter hook prerouting priority raw + 1",
    prologue: [acceptMark.clear],
  },
  {
    name: "host-raw-out",
    stage: "untracked",
    direction: "egress",
    hook: "filter hook output priority raw + 1",
    prologue: [acceptMark.clear],
  },
  {
    name: "host-pre-dnat",
    stage: "preDnat",
    direction: "ingress",
    hook: "filter hook prerouting priority mangle",
    prologue: [skipAccepted],
  },
  {
    name: "host-in",
    stage: "local",
    direction: "ingress",
    hook: "filter hook input priority filter + 2",
    prologue: [skipAccepted],
  },
  {
    name: "host-out",
    stage: "local",
    direction: "egress",
    hook: "filter hook output priority filter + 2",
    // After DNAT, this hook still sees the interface of the original destination.
    prologue: [skipAccepted, "ct status dnat accept"],
  },
  {
    name: "host-out-dnat",
    stage: "local",
    direction: "egress",
    hook: "filter hook postrouting priority mangle",
    prologue: [skipAccepted, "ct state invalid,untracked accept", "ct status & dnat == 0 accept"],
  },
  {
    name: "host-forward-in",
    stage: "forward",
    direction: "ingress",
    hook: "filter hook forward priority filter + 2",
    prologue: [skipAccepted],
  },
  {
    name: "host-forward-out",
    stage: "forward",
    direction: "egress",
    hook: "filter hook forward priority filter + 3",
    // An Allow where the packet came in does not decide where it may leave. The mark keeps
    // host-out-dnat from taking a forwarded packet for one of the host.
    prologue: [`ct status dnat ${acceptMark.set}`],
  },
];

const linkOf = (direction: Direction) => (direction === "ingress" ? "iif" : "oif");
/** Names the chain of the wildcard ("*") endpoint. */
const wildcardChain = (name: string) => `any-${name}`;

const IPIP = 4;

/** @param remoteAddress the nftables expression for the remote address, such as "ip saddr" */
function tunnelRules(
  family: Family,
  remoteAddress: string,
  { peers, vxlanPort, ipip, wireguardPorts }: Tunnels,
): string[] {
  const addresses = withoutNestedNetworks(peers, family).map(networkText);
  const protocols = [
    ...(vxlanPort ? [`udp dport ${vxlanPort}`] : []),
    ...(ipip && family === "IPv4" ? [`meta l4proto ${IPIP}`] : []),
  ];
  return [
    ...(addresses.length > 0
      ? protocols.map((protocol) => `${protocol} ${remoteAddress} ${oneOf(addresses)} accept`)
      : []),
    ...wireguardPorts.map((port) => `udp dport ${port} accept`),
  ];
}

function failsafeRules(
  family: Family,
  { stage, direction }: Hook,
  { inbound, outbound, tunnels }: Failsafe,
): string[] {
  const remoteAddress = `${family === "IPv4" ? "ip" : "ip6"} ${direction === "ingress" ? "saddr" : "daddr"}`;
  const lines = (ports: readonly FailsafePort[], side: "sport" | "dport") =>
    (["tcp", "udp"] as const).flatMap((protocol) => {
      const protocolPorts = ports.filter((p) => p.protocol === protocol);
      const unrestricted = protocolPorts.filter(({ net }) => !net).map(({ port }) => String(port));
      return [
        ...(unrestricted.length > 0
          ? [`${protocol} ${side} ${oneOf([...new Set(unrestricted)])} accept`]
          : []),
        ...protocolPorts.flatMap(({ net, port }) => {
          if (net?.family !== family) return [];
          return [
            `${net.prefix === 0 ? "" : `${remoteAddress} ${networkText(net)} `}${protocol} ${side} ${port} accept`,
          ];
        }),
      ];
    });
  if (stage === "forward") return [];
  const [forward, reverse] = direction === "ingress" ? [inbound, outbound] : [outbound, inbound];
  if (stage === "local" && tunnels)
    return [...lines(forward, "dport"), ...tunnelRules(family, remoteAddress, tunnels)];
  // Without conntrack, replies can only be recognized by their source port.
  return [...lines(forward, "dport"), ...(stage === "untracked" ? lines(reverse, "sport") : [])];
}

/**
 * Whether a stage leaves the traffic of workload interfaces to the workloads' policies. As upstream,
 * a wildcard endpoint's pre-DNAT and forward policies cover routed workloads.
 */
const skipsWorkloads = ({ stage }: Hook, bridge: string): boolean =>
  !bridge.endsWith("*") || stage === "local" || stage === "untracked";

/** Returns the base chains for host endpoints, and their dispatch maps. */
export function hostBase(
  family: Family,
  ndpMatch: string,
  bridge: string | undefined,
  failsafe: Failsafe,
): Required<Pick<NftBase, "maps" | "chains">> {
  return {
    maps: Object.fromEntries(
      hooks.map(({ name }) => [`${name}-by-link`, "{ type ifname : verdict; }"]),
    ),
    chains: hooks.flatMap((h) => {
      const link = linkOf(h.direction);
      return [
        { name: wildcardChain(h.name), rules: [] },
        {
          name: h.name,
          hook: h.hook,
          rules: [
            ...h.prologue,
            `${link} lo accept`,
            ...(family === "IPv6" && h.stage !== "forward" ? [`${ndpMatch} accept`] : []),
            ...(h.stage === "untracked" ? [] : ["ct state established,related accept"]),
            ...(bridge && skipsWorkloads(h, bridge) ? [`${link}name "${bridge}" accept`] : []),
            ...failsafeRules(family, h, failsafe),
            `${link}name vmap @${h.name}-by-link`,
            // Without a match, network/firewall would take this for a host firewall, and open it.
            `${link} != lo jump ${wildcardChain(h.name)}`,
          ],
        },
      ];
    }),
  };
}

/** Empty wildcard chains, which allow everything while there is no wildcard endpoint. */
export const emptyWildcardChains: NftFragment = {
  chains: new Map(hooks.map(({ name }) => [wildcardChain(name), []])),
};

function droppingInvalid({ verdict, chains }: EndpointChains): EndpointChains {
  const name = `valid-${hashOf(verdict)}`;
  return {
    verdict: `goto ${name}`,
    chains: new Map([...chains, [name, ["ct state invalid drop", verdict]]]),
  };
}

/** Renders a host endpoint's dispatch entries and chains for all stages. */
export function hostPiece(
  graph: Graph,
  key: string,
  family: Family,
): { piece: NftFragment; stageChains: EndpointChains[] } | undefined {
  const host = graph.member(key)?.host;
  if (!host) return undefined;
  const stageChains: EndpointChains[] = [];
  const chains = new Map<string, readonly string[]>();
  const elements = new Map<string, string>();
  for (const { name, stage, direction } of hooks) {
    const tiers = graph.endpoint(key, stage)![direction];
    // An interface without pre-DNAT policies has those of the wildcard endpoint.
    if (stage === "preDnat" && tiers.length === 0) continue;
    // If no policy applies, only traffic to or from the host itself (the "local" stage) is denied.
    const isLocalStage = stage === "local";
    const policies = endpointChains(
      isLocalStage || stage === "forward"
        ? tiers
        : tiers.map((t) => ({ ...t, tier: { ...t.tier, defaultAction: "pass" } })),
      direction,
      family,
      isLocalStage && !host.defaultAllow ? "drop" : "accept",
    );
    const rendered = stage === "untracked" ? policies : droppingInvalid(policies);
    stageChains.push(rendered);
    for (const link of host.interfaces) {
      if (link === "*") chains.set(wildcardChain(name), [rendered.verdict]);
      else elements.set(`${name}-by-link "${link}"`, rendered.verdict);
    }
  }
  return { piece: { chains, elements }, stageChains };
}
