// Decides where to insert accept rules for a cluster's traffic into other programs' firewall
// chains. An accept in kubun's own table is not enough, because the packet still traverses the
// other tables.
import { createHash } from "node:crypto";
import { type Family, familyOf } from "../../api/rules/ip.ts";
import type { Hook, Opening } from "../model/openings.ts";

/**
 * "local" tests that the destination is the machine, "general" holds for new connections from
 * anywhere, such as a rate limit, and "protocol" names TCP or UDP. All others are "narrow".
 */
export type Condition = "local" | "general" | "protocol" | "narrow";

export interface FirewallRule {
  /** The rule's nftables handle or iptables position. */
  position: number;
  conditions: readonly Condition[];
  /** Undefined if it only counts, logs or marks. An object is a jump. */
  verdict: "accept" | "return" | "drop" | "reject" | "unknown" | { chain: string } | undefined;
  comment: string | undefined;
  /** The rule's arguments, with legacy iptables. */
  words?: readonly string[];
}

/** A base chain of type filter. */
export interface FirewallChain {
  name: string;
  /** Such as "inet filter input", or "iptables INPUT" with legacy iptables. */
  title: string;
  /** The IP families that traverse the chain. */
  families: readonly Family[];
  hook: Hook;
  /** Whether packets that no rule accepts are dropped. */
  hasDropPolicy: boolean;
  /** The rules of each chain of its table. */
  table: ReadonlyMap<string, readonly FirewallRule[]>;
}

const rulesOf = ({ table, name }: FirewallChain): readonly FirewallRule[] => table.get(name) ?? [];

const isUnconditional = ({ conditions }: FirewallRule, hook: Hook): boolean =>
  conditions.every((condition) => condition === "local" && hook === "input");

/**
 * Whether a rule blocks all packets, following jumps.
 * @param callers the chains that led to this rule, to detect loops
 */
function blocksAll(rule: FirewallRule, base: FirewallChain, callers = [base.name]): boolean {
  const { verdict } = rule;
  if (!isUnconditional(rule, base.hook)) return false;
  // nft before 1.0.4 does not name a target of iptables, which may then be REJECT.
  if (typeof verdict !== "object") return ["drop", "reject", "unknown"].includes(verdict ?? "");
  if (callers.includes(verdict.chain)) return false;
  for (const next of base.table.get(verdict.chain) ?? []) {
    const passes = next.verdict === "accept" || next.verdict === "return";
    if (passes && isUnconditional(next, base.hook)) return false;
    if (blocksAll(next, base, [...callers, verdict.chain])) return true;
  }
  return false;
}

/**
 * Whether it drops or rejects without naming an address, port or interface. A chain that ends in such
 * rules has them as its policy. Each protocol has its own way to refuse, whereas a drop of one
 * protocol is a denial.
 */
const blocksRest = ({ verdict, conditions }: FirewallRule): boolean =>
  (verdict === "drop" || verdict === "reject") &&
  conditions.every((each) => each !== "narrow" && (each !== "protocol" || verdict === "reject"));

/** The index of the first rule that acts as the chain's policy, or the number of rules. */
function policyIndex(chain: FirewallChain): number {
  const rules = rulesOf(chain);
  const blocking = rules.findIndex((rule) => blocksAll(rule, chain));
  const reachable = rules.slice(0, blocking < 0 ? undefined : blocking);
  const lastDenial = reachable.findLastIndex(
    (rule) => rule.verdict !== undefined && rule.verdict !== "accept" && !blocksRest(rule),
  );
  const closing = reachable.findIndex((rule, index) => index > lastDenial && blocksRest(rule));
  return closing < 0 ? reachable.length : closing;
}

export const dropsByDefault = (chain: FirewallChain): boolean =>
  chain.hasDropPolicy || policyIndex(chain) < rulesOf(chain).length;

export const dropsInput = (chain: FirewallChain): boolean =>
  chain.hook === "input" && dropsByDefault(chain);

export const mayDrop = (chain: FirewallChain): boolean =>
  chain.hasDropPolicy || rulesOf(chain).some(({ verdict }) => verdict !== "accept");

/**
 * Whether a rule that would close the chain has a denial behind it. The accept rules must follow that
 * denial, so the rule refuses the cluster's traffic.
 */
export const closesEarly = (chain: FirewallChain): boolean =>
  rulesOf(chain).slice(0, policyIndex(chain)).some(blocksRest);

/** A hash identifies the rule, because nft and iptables print its matches in several ways. */
export const commentOf = (tag: string, opening: Opening): string =>
  `${tag} ${createHash("sha256").update(JSON.stringify(opening)).digest("hex").slice(0, 8)}`;

export interface Change {
  remove: FirewallRule[];
  add: Opening[];
  /** Insert before this rule, or append if it is undefined. */
  before?: FirewallRule | undefined;
}

/**
 * Places the accept rules as late in the chain as possible, so that the owner's specific denials
 * still apply, and moves them behind those that are added later. Removes the tag's other rules.
 * Returns undefined if no change is needed.
 */
export function planChange(
  chain: FirewallChain,
  openings: readonly Opening[],
  tag: string,
): Change | undefined {
  const add = openings.filter(({ hook, family, source, destination = source }) => {
    const only = destination ? familyOf(destination) : family;
    return hook === chain.hook && (!only || chain.families.includes(only));
  });
  const desired = new Set(add.map((opening) => commentOf(tag, opening)));
  const isOwn = ({ comment }: FirewallRule): boolean => `${comment} `.startsWith(`${tag} `);
  const rules = rulesOf(chain);
  const end = policyIndex(chain);
  const reachable = rules.slice(0, end);
  const isIncomplete =
    dropsByDefault(chain) && !desired.isSubsetOf(new Set(reachable.map((rule) => rule.comment)));
  // Accept rules may follow, or two clusters would take the last place from each other forever.
  const firstOwn = reachable.findIndex(isOwn);
  const hidesDenial =
    firstOwn >= 0 && reachable.slice(firstOwn).some(({ verdict }) => verdict !== "accept");
  if (isIncomplete || hidesDenial) return { remove: rules.filter(isOwn), add, before: rules[end] };
  const remove = rules.filter((rule) => isOwn(rule) && !desired.has(rule.comment!));
  return remove.length > 0 ? { remove, add: [] } : undefined;
}
