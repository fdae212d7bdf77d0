// Chains of a firewall that other programs made, and where in them a rule has to
// stand that lets a cluster's traffic through. An accept in a table of our own
// can't do it: it ends that table alone, and the packet goes on to the others.
import type { Family } from "../../api/rules/ip.ts";

export interface FirewallRule {
  /** How its table refers to it: a handle of nftables, a position of iptables. */
  at: number;
  /** Whether packets may end here whatever they are. */
  stops: boolean;
  /** Of which rule of ours this is the text; undefined for others'. */
  ours?: string;
}

/** A base chain of type filter. */
export interface FirewallChain {
  /** Whose packets come there. */
  families: readonly Family[];
  name: string;
  hook: Hook;
  /** Whether packets that no rule accepts are dropped. */
  drops: boolean;
  rules: readonly FirewallRule[];
}

export const hooks = ["input", "forward", "output"] as const;
export type Hook = (typeof hooks)[number];

/** What a rule does with any packet of a cluster: it ends there, passes over the chain's other rules, or goes to another chain. */
export type Fate = "stops" | "leaves" | { chain: string };

/**
 * Whether packets may end at a rule whatever they are. `fates` has those of the
 * other chains' rules, `above` the chains that led here.
 */
export function stopsAll(
  fate: Fate | undefined,
  fates: (chain: string) => readonly (Fate | undefined)[],
  above: readonly string[],
): boolean {
  if (typeof fate !== "object") return fate === "stops";
  if (above.includes(fate.chain)) return false;
  for (const next of fates(fate.chain)) {
    if (next === "leaves") return false;
    if (stopsAll(next, fates, [...above, fate.chain])) return true;
  }
  return false;
}

/** What a cluster's traffic is recognised by: it comes from, or goes to, a link, links whose names begin alike ("cali*"), or a network ("10.5.0.0/16"). */
export interface Match {
  direction: "in" | "out";
  peer: string;
}

/** Packets for the machine itself, from an address or a network. */
export interface Incoming {
  source: string;
  destination?: string | undefined;
  protocol?: string | undefined;
  port?: number | undefined;
}

/** As a peer: "from 10.0.0.2 udp 8472", or "from 10.0.0.2 to 10.244.0.1". */
export const incoming = ({ source, destination, protocol, port }: Incoming): string =>
  `from ${source}${destination ? ` to ${destination}` : ""}${protocol ? ` ${protocol} ${port}` : ""}`;

/** Undefined for a peer that is a link or a network. */
export function incomingOf(peer: string): Incoming | undefined {
  const [, source, destination, protocol, port] = /^from (\S+)(?: to (\S+))?(?: (\w+) (\d+))?$/.exec(peer) ?? [];
  return source === undefined ? undefined : { source, destination, protocol, port: port === undefined ? undefined : Number(port) };
}

/** The comment of a rule. Tools print a port in many ways, so such a rule has its text there. */
export const commentOf = (tag: string, { peer }: Match): string => (incomingOf(peer) ? `${tag} ${peer}` : tag);

/** The text of a rule that has it in its comment. */
export const textIn = (comment: string | undefined, tag: string): string | undefined =>
  comment?.startsWith(`${tag} from `) ? `in ${comment.slice(tag.length + 1)}` : undefined;

/** No link has a slash in its name. */
export const isNetwork = (peer: string): boolean => peer.includes("/");
const familyOf = (network: string): Family => (network.includes(":") ? "IPv6" : "IPv4");

/**
 * Pods and hosts of a cluster hang on its links: all that comes from there or
 * goes there may pass. What addresses of a network send to each other and to
 * others may only pass through: the machine itself is not theirs.
 */
function matches(peers: readonly string[], { hook, families }: Pick<FirewallChain, "hook" | "families">): Match[] {
  const applies = (peer: string): boolean => {
    if (incomingOf(peer)) return hook === "input" && families.includes(familyOf(peer));
    return !isNetwork(peer) || (hook === "forward" && families.includes(familyOf(peer)));
  };
  return peers
    .filter(applies)
    .flatMap((peer) => [
      ...(hook === "output" ? [] : [{ direction: "in" as const, peer }]),
      ...(hook === "input" ? [] : [{ direction: "out" as const, peer }]),
    ]);
}

export const textOf = ({ direction, peer }: Match): string => `${direction} ${peer}`;

export interface Change {
  remove: FirewallRule[];
  add: Match[];
  /** They go before this rule; undefined for the end. */
  before?: FirewallRule;
}

/**
 * What lets the traffic of links and networks through a chain, as late as that works, so that
 * what the machine's owner refuses in particular stays refused. Undefined where
 * nothing has to change.
 */
export function changeOf(chain: FirewallChain, peers: readonly string[]): Change | undefined {
  const stop = chain.rules.findIndex((r) => r.stops && r.ours === undefined);
  if (stop < 0 && !chain.drops) return undefined;
  const wanted = matches(peers, chain);
  const early = chain.rules.slice(0, stop < 0 ? undefined : stop).map((r) => r.ours);
  if (wanted.every((m) => early.includes(textOf(m)))) return undefined;
  const before = chain.rules[stop];
  return { remove: chain.rules.filter((r) => r.ours !== undefined), add: wanted, ...(before ? { before } : {}) };
}

/** As `changeOf`, and removes our rules for other peers. */
export function exactChangeOf(chain: FirewallChain, peers: readonly string[]): Change | undefined {
  const wanted = new Set(matches(peers, chain).map(textOf));
  const remove = chain.rules.filter(({ ours }) => ours !== undefined && !wanted.has(ours));
  return changeOf(chain, peers) ?? (remove.length > 0 ? { remove, add: [] } : undefined);
}
