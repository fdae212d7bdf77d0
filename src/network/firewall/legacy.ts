// Parses and edits the chains of legacy iptables, which filters independently of nftables.
import type { Family } from "../../api/rules/ip.ts";
import { HOOKS, type Opening } from "../model/openings.ts";
import {
  type Change,
  type Condition,
  commentOf,
  type FirewallChain,
  type FirewallRule,
} from "./chains.ts";

export const legacyPrograms: Record<Family, string> = { IPv4: "iptables", IPv6: "ip6tables" };

/** Each is removed from the rule's text before the next is tried. */
const conditionPatterns: readonly (readonly [Condition, RegExp])[] = [
  ["local", /-m addrtype --dst-type LOCAL(?!,)/g],
  [
    "general",
    /-m limit --limit \S+|-m pkttype --pkt-type unicast|-m (conntrack --ctstate|state --state) \S*NEW\S*/g,
  ],
  ["protocol", /-p (tcp|udp)( -m \1(?= -j))?/g],
  ["narrow", /(^| )(!|-[sdiopf]|-m (?!comment )\S+)(?= |$)/g],
];

const verdicts = new Map<string | undefined, FirewallRule["verdict"]>([
  ["ACCEPT", "accept"],
  ["RETURN", "return"],
  ["DROP", "drop"],
  ["REJECT", "reject"],
  ["LOG", undefined],
  ["NFLOG", undefined],
  [undefined, undefined],
]);

function parseRule(words: readonly string[], index: number): FirewallRule {
  const argumentOf = (...options: string[]): string | undefined =>
    words.find((_, i) => options.includes(words[i - 1] ?? ""));
  let text = words.filter((_, i) => words[i - 1] !== "--comment").join(" ");
  const conditions = conditionPatterns.flatMap(([condition, pattern]) => {
    const before = text;
    text = text.replace(pattern, "");
    return text === before ? [] : condition;
  });
  const target = argumentOf("-j", "-g");
  const verdict = verdicts.has(target) ? verdicts.get(target) : { chain: target! };
  return { position: index + 1, conditions, verdict, comment: argumentOf("--comment"), words };
}

/** @param printed the output of `iptables -S` */
export function parseChains(printed: string, family: Family = "IPv4"): FirewallChain[] {
  const lines = printed
    .split("\n")
    .map((line) =>
      (line.match(/"(?:\\.|[^"])*"|\S+/g) ?? []).map((word) => word.replace(/^"(.*)"$/, "$1")),
    );
  const table = new Map<string, FirewallRule[]>();
  for (const [, name = "", ...words] of lines.filter(([verb]) => verb === "-A")) {
    const rules = table.getOrInsert(name, []);
    rules.push(parseRule(words, rules.length));
  }
  return lines.flatMap(([verb, name = "", policy]) => {
    const hook = HOOKS.find((each) => each === name.toLowerCase());
    if (verb !== "-P" || !hook) return [];
    const title = `${legacyPrograms[family]} ${name}`;
    return { name, title, families: [family], hook, hasDropPolicy: policy === "DROP", table };
  });
}

function options({ mark, link, outLink, source, destination, protocol, port }: Opening): string[] {
  return [
    mark && ["-m", "mark", "--mark", mark.join("/")],
    link && ["-i", link.replace(/\*$/, "+")],
    outLink && ["-o", outLink.replace(/\*$/, "+")],
    source && ["-s", source],
    destination && ["-d", destination],
    protocol && ["-p", protocol, "--dport", String(port)],
  ].flatMap((words) => words || []);
}

/**
 * The arguments of each iptables call. Rule numbers are adjusted for the deletions and insertions
 * of earlier calls. Rules are deleted by their text: if another process changes the chain meanwhile,
 * a number may name one of the owner's.
 */
export function iptablesCommands(chain: string, change: Change, tag: string): string[][] {
  const { before, remove } = change;
  const at = before && before.position - remove.filter((r) => r.position < before.position).length;
  return [
    ...remove.map((rule) => ["-D", chain, ...rule.words!]),
    ...change.add.map((opening, i) => [
      ...(at === undefined ? ["-A", chain] : ["-I", chain, String(at + i)]),
      ...options(opening),
      ...["-m", "comment", "--comment", commentOf(tag, opening), "-j", "ACCEPT"],
    ]),
  ];
}
