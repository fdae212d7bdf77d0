// Chains as `nft --json` lists them: those of nftables itself, and of iptables
// where it is a face of that. Rules that iptables can read are added to both.
import { isDeepStrictEqual } from "node:util";
import type { Family } from "../../api/rules/ip.ts";
import {
  type Change,
  commentOf,
  type Fate,
  type FirewallChain,
  type Hook,
  hooks,
  incomingOf,
  isNetwork,
  type Match,
  stopsAll,
  textIn,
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

/** Families of tables, and whose packets come there. */
const families: Readonly<Record<string, readonly Family[]>> = { ip: ["IPv4"], ip6: ["IPv6"], inet: ["IPv4", "IPv6"] };

/** Tables that can stop packets of a cluster, by the list of all chains; those of clusters left out. */
export function firewallTables({ nftables }: Listing): TableId[] {
  const found = new Map<string, TableId>();
  for (const { chain } of nftables) {
    if (!chain || !isFilter(chain) || chain.table.startsWith("kubun-")) continue;
    found.set(`${chain.family} ${chain.table}`, { family: chain.family, table: chain.table });
  }
  return [...found.values()];
}

const isFilter = ({ family, type, hook }: ListedChain): boolean => family in families && type === "filter" && hooks.includes(hook as Hook);

const neutral = new Set(["counter", "log", "comment"]);
/** Targets of iptables' own that let a packet go on. */
const harmless = new Set(["LOG", "NFLOG", "MARK", "CONNMARK", "TRACE", "CT", "SET", "TCPMSS"]);

const forMachine = { match: { op: "==", left: { fib: { result: "type", flags: ["daddr"] } }, right: "local" } };

/** Whether it is the condition that a packet is for an address of the machine, as all are that it takes in. */
const isForMachine = (expression: Expression): boolean => isDeepStrictEqual(expression, forMachine);

const isAddressType = ({ xt }: Expression): boolean => (xt as { name?: string } | null | undefined)?.name === "addrtype";

/** Whether it has conditions of iptables on the type of an address, of which JSON doesn't say which type. */
export const hidesAddressTypes = ({ nftables }: Listing): boolean => nftables.some(({ rule }) => rule?.expr.some(isAddressType));

/** The listing with those conditions that `nft --handle list table` prints as being for the machine. */
export function withAddressTypes({ nftables }: Listing, printed: string): Listing {
  const handles = new Set([...printed.matchAll(/^\s*fib daddr type local .*# handle (\d+)$/gm)].map((m) => Number(m[1])));
  return {
    nftables: nftables.map((item) =>
      item.rule && handles.has(item.rule.handle)
        ? { rule: { ...item.rule, expr: item.rule.expr.map((e) => (isAddressType(e) ? forMachine : e)) } }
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
  const fate = ({ expr }: ListedRule, hook: Hook): Fate | undefined => {
    const said = expr.filter((e) => !Object.keys(e).every((key) => neutral.has(key)) && !(hook === "input" && isForMachine(e)));
    const [verdict] = said;
    // With a condition in front it stops only some.
    if (said.length !== 1 || !verdict) return undefined;
    if ("drop" in verdict || "reject" in verdict) return "stops";
    if ("return" in verdict || "accept" in verdict) return "leaves";
    // Versions before 1.0.4 do not name it, and then it may be REJECT.
    if ("xt" in verdict) return harmless.has((verdict.xt as { name?: string } | null)?.name ?? "") ? undefined : "stops";
    const { target } = (verdict.jump ?? verdict.goto ?? {}) as { target?: string };
    return target === undefined ? undefined : { chain: target };
  };
  const fates = (hook: Hook) => (chain: string) => (rules.get(chain) ?? []).map((r) => fate(r, hook));
  return nftables.flatMap(({ chain }) =>
    chain && isFilter(chain)
      ? [
          {
            families: families[chain.family]!,
            name: chain.name,
            hook: chain.hook as Hook,
            drops: chain.policy === "drop",
            rules: (rules.get(chain.name) ?? []).map((r) => ({
              at: r.handle,
              stops: stopsAll(fate(r, chain.hook as Hook), fates(chain.hook as Hook), [chain.name]),
              ...withText(r.comment === tag ? oursOf(r) : textIn(r.comment, tag)),
            })),
          },
        ]
      : [],
  );
}

const withText = (ours: string | undefined) => (ours === undefined ? {} : { ours });

/** The text of the match that a rule of ours was made from. */
function oursOf({ expr }: ListedRule): string {
  for (const { match } of expr as { match?: ListedMatch }[]) {
    const key = match?.left?.meta?.key ?? match?.left?.payload?.field;
    const right = typeof match?.right === "object" ? `${match.right.prefix?.addr}/${match.right.prefix?.len}` : match?.right;
    if (key === "iifname" || key === "saddr") return `in ${right}`;
    if (key === "oifname" || key === "daddr") return `out ${right}`;
  }
  return "";
}

interface ListedMatch {
  left?: { meta?: { key?: string }; payload?: { field?: string } };
  right?: string | { prefix?: { addr: string; len: number } };
}

function expression({ direction, peer }: Match): string {
  const ip = peer.includes(":") ? "ip6" : "ip";
  const from = incomingOf(peer);
  if (from) {
    const { source, destination, protocol, port } = from;
    return [`${ip} saddr ${source}`, destination && `${ip} daddr ${destination}`, protocol && `${protocol} dport ${port}`]
      .filter(Boolean)
      .join(" ");
  }
  return isNetwork(peer)
    ? `${ip} ${direction === "in" ? "saddr" : "daddr"} ${peer}`
    : `${direction === "in" ? "iifname" : "oifname"} "${peer}"`;
}

/** Commands for `nft -f`. */
export function commandsOf({ family, table }: TableId, chain: string, change: Change, tag: string): string[] {
  const where = `${family} ${table} ${chain}`;
  const at = change.before ? `insert rule ${where} handle ${change.before.at}` : `add rule ${where}`;
  return [
    ...change.add.map((m) => `${at} ${expression(m)} counter accept comment "${commentOf(tag, m)}"`),
    ...change.remove.map((r) => `delete rule ${where} handle ${r.at}`),
  ];
}
