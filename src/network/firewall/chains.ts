// Decides where to insert accept rules for a cluster's traffic into other programs' firewall
// chains. An accept in kubun's own table is not enough, because the packet still traverses the
// other tables.

import type { Family } from "../../api/rules/ip.ts";
import { familyOf } from "../../api/rules/ip.ts";
import type { InputMatch } from "../model/openings.ts";
import { ACCEPTED_MARK } from "../model/rules.ts";

export interface FirewallRule {
  /** The rule's nftables handle or iptables position. */
  position: number;
  /** Whether the rule drops or rejects unconditionally. */
  blocksAll: boolean;
  /** Whether the rule accepts what it matches, so that its order among kubun's does not matter. */
  accepts: boolean;
  /**
   * Whether it drops or rejects without naming an address, port or interface, as a rate-limited
   * reject does, or one for all of TCP. A chain that ends in such rules has them as its policy.
   */
  blocksRest?: boolean;
  /** Whether it only counts or logs. */
  isInert?: boolean;
  /** The rule's arguments, with legacy iptables. */
  words?: readonly string[];
  /** The text of the match, if this is one of kubun's rules. */
  kubunMatch?: string;
}

/** A base chain of type filter. */
export interface FirewallChain {
  /** The IP families that traverse the chain. */
  families: readonly Family[];
  name: string;
  hook: Hook;
  /** Whether packets that no rule accepts are dropped. */
  hasDropPolicy: boolean;
  rules: readonly FirewallRule[];
}

export const hooks = ["input", "forward", "output"] as const;
export type Hook = (typeof hooks)[number];

/**
 * An unconditional rule's effect: it drops or rejects ("block"), accepts or returns ("pass"), or
 * jumps.
 */
export type Verdict = "block" | "pass" | { chain: string };

/**
 * Whether a rule blocks all packets, following jumps. `verdicts` returns the verdict of each rule
 * in a chain. `callers` lists the chains that led to this rule, to detect loops.
 */
export function blocksAll(
  verdict: Verdict | undefined,
  verdicts: (chain: string) => readonly (Verdict | undefined)[],
  callers: readonly string[],
): boolean {
  if (typeof verdict !== "object") return verdict === "block";
  if (callers.includes(verdict.chain)) return false;
  for (const next of verdicts(verdict.chain)) {
    if (next === "pass") return false;
    if (blocksAll(next, verdicts, [...callers, verdict.chain])) return true;
  }
  return false;
}

/**
 * Matches traffic from or to an interface, an interface prefix ("cali*") or a CIDR ("10.5.0.0/16").
 */
export interface Match {
  direction: "in" | "out";
  peer: string;
}

/**
 * The peer for the packets that have ACCEPTED_MARK, in input and forwarding. A rule that tested
 * conntrack itself would make iptables refuse its own table. It names the mark, so that a rule for
 * another one is replaced.
 */
export const MARKED = `marked 0x${ACCEPTED_MARK.toString(16)}`;

/** A peer for the machine's own packets to an interface. */
export const sentTo = (link: string): string => `to ${link}`;

/** Formats a peer such as "from 10.0.0.2 udp 8472" or "from 10.0.0.2 to 10.244.0.1". */
export const formatInputMatch = ({ source, destination, protocol, port }: InputMatch): string =>
  `from ${source}${destination ? ` to ${destination}` : ""}${protocol ? ` ${protocol} ${port}` : ""}`;

/**
 * Parses a peer that `formatInputMatch` formatted. Returns undefined for an interface or a CIDR.
 */
export function parseInputMatch(peer: string): InputMatch | undefined {
  const [, source, destination, protocol, port] =
    /^from (\S+)(?: to (\S+))?(?: (\w+) (\d+))?$/.exec(peer) ?? [];
  return source === undefined
    ? undefined
    : { source, destination, protocol, port: port === undefined ? undefined : Number(port) };
}

/**
 * Builds a rule's comment. For incoming traffic it includes the match, because nft and iptables
 * print port matches inconsistently.
 */
export const commentOf = (tag: string, match: Match): string =>
  match.peer === MARKED || parseInputMatch(match.peer) ? `${tag} ${match.peer}` : tag;

/** Recovers the match text from a comment that `commentOf` built. */
export const matchTextFromComment = (
  comment: string | undefined,
  tag: string,
): string | undefined =>
  comment?.startsWith(`${tag} `) ? `in ${comment.slice(tag.length + 1)}` : undefined;

/** Whether a peer is a CIDR. Interface names cannot contain a slash. */
export const isCidr = (peer: string): boolean => peer.includes("/");

/**
 * An interface's traffic is accepted in every hook. Traffic of a CIDR is accepted only for
 * forwarding, and gets no access to the machine itself.
 */
function matches(
  peers: readonly string[],
  { hook, families }: Pick<FirewallChain, "hook" | "families">,
): Match[] {
  const applies = (peer: string): boolean => {
    if (parseInputMatch(peer)) return hook === "input" && families.includes(familyOf(peer));
    return !isCidr(peer) || (hook === "forward" && families.includes(familyOf(peer)));
  };
  return peers.flatMap((peer): Match[] => {
    if (peer === MARKED) return hook === "output" ? [] : [{ direction: "in", peer }];
    if (peer.startsWith("to "))
      return hook === "output" ? [{ direction: "out", peer: peer.slice("to ".length) }] : [];
    if (!applies(peer)) return [];
    if (hook === "input") return [{ direction: "in", peer }];
    const outgoing: Match = { direction: "out", peer };
    return hook === "output" ? [outgoing] : [{ direction: "in", peer }, outgoing];
  });
}

export const matchText = (match: Match): string => `${match.direction} ${match.peer}`;

/** The index of the first rule that acts as the chain's policy, or -1. */
function policyIndex({ rules }: FirewallChain): number {
  const blocking = rules.findIndex((r) => r.blocksAll && r.kubunMatch === undefined);
  const reachable = rules.slice(0, blocking < 0 ? undefined : blocking);
  const lastDenial = reachable.findLastIndex((r) => !r.accepts && !r.blocksRest && !r.isInert);
  const closing = reachable.findIndex((r, index) => r.blocksRest && index > lastDenial);
  return closing < 0 ? blocking : closing;
}

export const dropsByDefault = (chain: FirewallChain): boolean =>
  chain.hasDropPolicy || policyIndex(chain) >= 0;

/**
 * Whether a rule that would close the chain has a denial behind it. The accept rules must follow that
 * denial, so the rule refuses the cluster's traffic.
 */
export function closesEarly(chain: FirewallChain): boolean {
  const index = policyIndex(chain);
  return chain.rules.slice(0, index < 0 ? undefined : index).some((r) => r.blocksRest);
}

export interface Change {
  remove: FirewallRule[];
  add: Match[];
  /** Insert before this rule, or append if it is undefined. */
  before?: FirewallRule;
}

/**
 * Places the accept rules as late in the chain as possible, so that the owner's specific denials
 * still apply, and moves them behind those that are added later. A rule that blocks everything
 * counts as the chain's policy. Returns undefined if no change is needed.
 */
export function planChange(chain: FirewallChain, peers: readonly string[]): Change | undefined {
  const blockingIndex = policyIndex(chain);
  const reachable = chain.rules.slice(0, blockingIndex < 0 ? undefined : blockingIndex);
  const reachableMatches = reachable.map((r) => r.kubunMatch);
  const desired = matches(peers, chain);
  const isIncomplete =
    dropsByDefault(chain) && !desired.every((m) => reachableMatches.includes(matchText(m)));
  // Accept rules may follow, or two clusters would take the last place from each other forever.
  const firstOwn = reachable.findIndex((r) => r.kubunMatch !== undefined);
  const hidesDenial = firstOwn >= 0 && reachable.slice(firstOwn).some((r) => !r.accepts);
  if (!isIncomplete && !hidesDenial) return undefined;
  const before = chain.rules[blockingIndex];
  return {
    remove: chain.rules.filter((r) => r.kubunMatch !== undefined),
    add: desired,
    ...(before ? { before } : {}),
  };
}

/** Like `planChange`, but also removes kubun's rules for other peers. */
export function planChangeWithPruning(
  chain: FirewallChain,
  peers: readonly string[],
): Change | undefined {
  const desired = new Set(matches(peers, chain).map(matchText));
  const remove = chain.rules.filter(
    ({ kubunMatch }) => kubunMatch !== undefined && !desired.has(kubunMatch),
  );
  return planChange(chain, peers) ?? (remove.length > 0 ? { remove, add: [] } : undefined);
}
