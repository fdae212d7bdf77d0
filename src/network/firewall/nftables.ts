// Parses and edits the chains of `nft --json`, including those of iptables-nft. Added rules stay
// readable by iptables.
import { isDeepStrictEqual } from "node:util";
import type { Family } from "../../api/rules/ip.ts";
import { ACCEPTED_MARK, ACCEPTED_MASK } from "../model/rules.ts";
import {
  blocksAll,
  type Change,
  commentOf,
  type FirewallChain,
  type Hook,
  hooks,
  isCidr,
  MARKED,
  type Match,
  matchTextFromComment,
  parseInputMatch,
  type Verdict,
} from "./chains.ts";

type Expression = Record<string, unknown>;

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

export interface TableId {
  family: string;
  table: string;
}

/** The IP families of each table family. */
const families: Readonly<Record<string, readonly Family[]>> = {
  ip: ["IPv4"],
  ip6: ["IPv6"],
  inet: ["IPv4", "IPv6"],
};

/** The tables with filter base chains, except kubun's own. */
export function firewallTables({ nftables }: Listing): TableId[] {
  const found = new Map<string, TableId>();
  for (const { chain } of nftables) {
    if (!chain || !isFilter(chain) || chain.table.startsWith("kubun-")) continue;
    found.set(`${chain.family} ${chain.table}`, { family: chain.family, table: chain.table });
  }
  return [...found.values()];
}

const isFilter = ({ family, type, hook }: ListedChain): boolean =>
  family in families && type === "filter" && hooks.includes(hook as Hook);

const nonMatchingKeys = new Set(["counter", "log", "comment"]);
/** Non-terminating iptables targets. */
const nonTerminating = new Set([
  "LOG",
  "NFLOG",
  "MARK",
  "CONNMARK",
  "TRACE",
  "CT",
  "SET",
  "TCPMSS",
]);

const localDestination = {
  match: { op: "==", left: { fib: { result: "type", flags: ["daddr"] } }, right: "local" },
};

/** Whether the expression matches a local destination, which is always true in the input hook. */
const isLocalDestination = (expression: Expression): boolean =>
  isDeepStrictEqual(expression, localDestination);

const targetOf = ({ xt }: Expression): string | undefined =>
  (xt as { name?: string } | null | undefined)?.name;

const isInert = (expression: Expression): boolean =>
  Object.keys(expression).every((key) => nonMatchingKeys.has(key)) ||
  nonTerminating.has(targetOf(expression) ?? "");

/** Whether a condition holds for new connections from anywhere. @param isReject the rule's verdict */
function isGeneral({ limit, match }: Expression, isReject: boolean): boolean {
  // "limit rate over" matches only a flood.
  if (limit) return !(limit as { inv?: boolean }).inv;
  const { op = "", left, right } = (match ?? {}) as ListedMatch;
  if (op !== "==" && op !== "in") return false;
  if (left?.meta?.key === "pkttype") return right === "host";
  if (left?.ct?.key === "state") return JSON.stringify(right).includes('"new"');
  // Each protocol has its own way to refuse, whereas a drop of one protocol is a denial.
  const key = left?.meta?.key ?? left?.payload?.field ?? "";
  return isReject && ["l4proto", "protocol", "nexthdr"].includes(key);
}

function blocksRest({ expr }: ListedRule): boolean {
  const conditions = expr.filter((e) => !isInert(e));
  const verdict = conditions.pop() ?? {};
  const isReject = "reject" in verdict || targetOf(verdict) === "REJECT";
  return (isReject || "drop" in verdict) && conditions.every((e) => isGeneral(e, isReject));
}

const isAddressType = (expression: Expression): boolean => targetOf(expression) === "addrtype";

/** Whether any rule has an iptables addrtype match, whose type the JSON omits. */
export const hidesAddressTypes = ({ nftables }: Listing): boolean =>
  nftables.some(({ rule }) => rule?.expr.some(isAddressType));

/**
 * Fills in the addrtype matches for local destinations from the text of `nft --handle list table`.
 */
export function withAddressTypes({ nftables }: Listing, printed: string): Listing {
  const handles = new Set(
    [...printed.matchAll(/^\s*fib daddr type local .*# handle (\d+)$/gm)].map((m) => Number(m[1])),
  );
  return {
    nftables: nftables.map((item) =>
      item.rule && handles.has(item.rule.handle)
        ? {
            rule: {
              ...item.rule,
              expr: item.rule.expr.map((e) => (isAddressType(e) ? localDestination : e)),
            },
          }
        : item,
    ),
  };
}

/** The chains of one table. `tag` is the comment of our rules. */
export function chainsOf({ nftables }: Listing, tag: string): FirewallChain[] {
  const rules = Map.groupBy(
    nftables.flatMap(({ rule }) => (rule ? [rule] : [])),
    (rule) => rule.chain,
  );
  const verdictOf = ({ expr }: ListedRule, hook: Hook): Verdict | undefined => {
    const expressions = expr.filter(
      (e) =>
        !Object.keys(e).every((key) => nonMatchingKeys.has(key)) &&
        !(hook === "input" && isLocalDestination(e)),
    );
    const [verdict] = expressions;
    // A rule with a condition affects only some packets.
    if (expressions.length !== 1 || !verdict) return undefined;
    if ("drop" in verdict || "reject" in verdict) return "block";
    if ("return" in verdict || "accept" in verdict) return "pass";
    // nft before 1.0.4 does not name the target, which may then be REJECT.
    if ("xt" in verdict) return isInert(verdict) ? undefined : "block";
    const { target } = (verdict.jump ?? verdict.goto ?? {}) as { target?: string };
    return target === undefined ? undefined : { chain: target };
  };
  const verdicts = (hook: Hook) => (chain: string) =>
    (rules.get(chain) ?? []).map((r) => verdictOf(r, hook));
  return nftables.flatMap(({ chain }) =>
    chain && isFilter(chain)
      ? [
          {
            families: families[chain.family]!,
            name: chain.name,
            hook: chain.hook as Hook,
            hasDropPolicy: chain.policy === "drop",
            rules: (rules.get(chain.name) ?? []).map((r) => ({
              position: r.handle,
              blocksAll: blocksAll(verdictOf(r, chain.hook as Hook), verdicts(chain.hook as Hook), [
                chain.name,
              ]),
              accepts: r.expr.some((e) => "accept" in e),
              blocksRest: blocksRest(r),
              isInert: r.expr.every((e) => isInert(e) || "match" in e || "limit" in e),
              ...withText(
                r.comment === tag ? matchTextOf(r) : matchTextFromComment(r.comment, tag),
              ),
            })),
          },
        ]
      : [],
  );
}

const withText = (kubunMatch: string | undefined) =>
  kubunMatch === undefined ? {} : { kubunMatch };

/** Returns the match text from which one of kubun's rules was built. */
function matchTextOf({ expr }: ListedRule): string {
  for (const { match } of expr as { match?: ListedMatch }[]) {
    const key = match?.left?.meta?.key ?? match?.left?.payload?.field;
    const right =
      typeof match?.right === "object"
        ? `${match.right.prefix?.addr}/${match.right.prefix?.len}`
        : match?.right;
    if (key === "iifname" || key === "saddr") return `in ${right}`;
    if (key === "oifname" || key === "daddr") return `out ${right}`;
  }
  return "";
}

interface ListedMatch {
  op?: string;
  left?: { meta?: { key?: string }; ct?: { key?: string }; payload?: { field?: string } };
  right?: string | { prefix?: { addr: string; len: number } };
}

function expression({ direction, peer }: Match): string {
  if (peer === MARKED) return `meta mark & ${ACCEPTED_MASK} == ${ACCEPTED_MARK}`;
  const ip = peer.includes(":") ? "ip6" : "ip";
  const from = parseInputMatch(peer);
  if (from) {
    const { source, destination, protocol, port } = from;
    return [
      `${ip} saddr ${source}`,
      destination && `${ip} daddr ${destination}`,
      protocol && `${protocol} dport ${port}`,
    ]
      .filter(Boolean)
      .join(" ");
  }
  return isCidr(peer)
    ? `${ip} ${direction === "in" ? "saddr" : "daddr"} ${peer}`
    : `${direction === "in" ? "iifname" : "oifname"} "${peer}"`;
}

/** Commands for `nft -f`. */
export function commandsOf(
  { family, table }: TableId,
  chain: string,
  change: Change,
  tag: string,
): string[] {
  const where = `${family} ${table} ${chain}`;
  const at = change.before
    ? `insert rule ${where} handle ${change.before.position}`
    : `add rule ${where}`;
  return [
    ...change.add.map(
      (m) => `${at} ${expression(m)} counter accept comment "${commentOf(tag, m)}"`,
    ),
    ...change.remove.map((r) => `delete rule ${where} handle ${r.position}`),
  ];
}
