// Parses and edits the chains of `nft --json`, including those of iptables-nft. Added rules stay
// readable by iptables.
import type { Family } from "../../api/rules/ip.ts";
import { HOOKS, type Hook, type Opening } from "../model/openings.ts";
import {
  type Change,
  type Condition,
  commentOf,
  type FirewallChain,
  type FirewallRule,
} from "./chains.ts";

/** libnftables-json(5). Each has one key. */
export interface Expression {
  match?: {
    op: string;
    left: Partial<Record<"meta" | "ct" | "payload" | "fib", Record<string, unknown>>>;
    right: unknown;
  };
  limit?: { inv?: boolean };
  /** A match or target of iptables. It is null before nft 1.0.4. */
  xt?: { type?: string; name: string } | null;
  jump?: { target: string };
  goto?: { target: string };
  [key: string]: unknown;
}

interface ListedChain {
  family: string;
  table: string;
  name: string;
  type?: string;
  hook?: string;
  policy?: string;
}

interface ListedRule {
  chain: string;
  handle: number;
  comment?: string;
  expr: Expression[];
}

export interface Listing {
  nftables: { chain?: ListedChain; rule?: ListedRule }[];
}

/** The IP families of each table family. */
const families: Readonly<Record<string, readonly Family[]>> = {
  ip: ["IPv4"],
  ip6: ["IPv6"],
  inet: ["IPv4", "IPv6"],
};

const filterChains = ({ nftables }: Listing): ListedChain[] =>
  nftables
    .flatMap(({ chain }) => chain ?? [])
    .filter((c) => c.family in families && c.type === "filter" && HOOKS.includes(c.hook as Hook));

/** The tables with filter base chains, except kubun's own. Each is its family and name. */
export function firewallTables(listing: Listing): string[] {
  const foreign = filterChains(listing).filter(({ table }) => !table.startsWith("kubun-"));
  return [...new Set(foreign.map(({ family, table }) => `${family} ${table}`))];
}

/** The targets of iptables after which the chain goes on. */
const NON_TERMINATING = /^(LOG|NFLOG|MARK|CONNMARK|TRACE|CT|SET|TCPMSS)$/;

const isInert = (expression: Expression): boolean =>
  ["counter", "log", "comment"].some((key) => key in expression) ||
  NON_TERMINATING.test(expression.xt?.name ?? "");

/** @param isLocal whether a match addrtype of iptables is for local destinations */
function conditionOf({ limit, match, xt }: Expression, isLocal: boolean): Condition {
  // "limit rate over" matches only a flood.
  if (limit) return limit.inv ? "narrow" : "general";
  if (xt?.name === "addrtype" && isLocal) return "local";
  if (match?.op !== "==" && match?.op !== "in") return "narrow";
  const { left, right } = match;
  const key = left.meta?.key ?? left.ct?.key ?? left.payload?.field;
  if (String(left.fib?.flags) === "daddr" && right === "local") return "local";
  if (key === "pkttype" && right === "host") return "general";
  if (key === "state" && JSON.stringify(right).includes('"new"')) return "general";
  return ["l4proto", "protocol", "nexthdr"].includes(String(key)) ? "protocol" : "narrow";
}

function verdictOf(last: Expression): FirewallRule["verdict"] {
  const chain = (last.jump ?? last.goto)?.target;
  if (chain) return { chain };
  if (last.xt?.name === "REJECT") return "reject";
  if ("xt" in last && last.xt?.type !== "match") return "unknown";
  // These have no chain to follow, so they neither block all packets nor count as harmless.
  if ("vmap" in last || "queue" in last) return { chain: "" };
  return (["accept", "return", "drop", "reject"] as const).find((key) => key in last);
}

/** Whether any rule has an iptables addrtype match, whose type the JSON omits. */
export const hidesAddressTypes = ({ nftables }: Listing): boolean =>
  nftables.some(({ rule }) => rule?.expr.some(({ xt }) => xt?.name === "addrtype"));

/**
 * The chains of one table.
 * @param printed the output of `nft --handle list table`, if `hidesAddressTypes`
 */
export function chainsOf(listing: Listing, printed = ""): FirewallChain[] {
  const localRules = printed.matchAll(/^\s*fib daddr type local .*# handle (\d+)$/gm);
  const local = new Set(localRules.map(([, handle]) => Number(handle)));
  const table = new Map<string, FirewallRule[]>();
  for (const { chain, handle, comment, expr } of listing.nftables.flatMap(
    (each) => each.rule ?? [],
  )) {
    const parts = expr.filter((expression) => !isInert(expression));
    const verdict = verdictOf(parts.at(-1) ?? {});
    const conditions = parts
      .slice(0, verdict ? -1 : undefined)
      .map((expression) => conditionOf(expression, local.has(handle)));
    table.getOrInsert(chain, []).push({ position: handle, conditions, verdict, comment });
  }
  return filterChains(listing).map((chain) => ({
    name: chain.name,
    title: `${chain.family} ${chain.table} ${chain.name}`,
    families: families[chain.family]!,
    hook: chain.hook as Hook,
    hasDropPolicy: chain.policy === "drop",
    table,
  }));
}

function matchText({ mark, link, outLink, source, destination, protocol, port }: Opening): string {
  const ip = (source ?? destination)?.includes(":") ? "ip6" : "ip";
  return [
    mark && `meta mark & ${mark[1]} == ${mark[0]}`,
    link && `iifname "${link}"`,
    outLink && `oifname "${outLink}"`,
    source && `${ip} saddr ${source}`,
    destination && `${ip} daddr ${destination}`,
    protocol && `${protocol} dport ${port}`,
  ]
    .filter(Boolean)
    .join(" ");
}

/** Commands for `nft -f`. @param chain its title */
export function commandsOf(chain: string, { add, remove, before }: Change, tag: string): string[] {
  const at = before ? `insert rule ${chain} handle ${before.position}` : `add rule ${chain}`;
  const familyText = ({ family }: Opening): string =>
    family && chain.startsWith("inet ") ? `meta nfproto ${family.toLowerCase()} ` : "";
  return [
    ...add.map(
      (each) =>
        `${at} ${familyText(each)}${matchText(each)} counter accept comment "${commentOf(tag, each)}"`,
    ),
    ...remove.map((rule) => `delete rule ${chain} handle ${rule.position}`),
  ];
}
