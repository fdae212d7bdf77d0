// Parses and edits the chains of legacy iptables, which filters independently of nftables.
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

interface Line {
  chain: string;
  words: string[];
}

const CONDITION =
  /^(!|-[sdiopf]|--(source|destination|in-interface|out-interface|protocol|fragment))$/;

/** Whether the rule matches only some packets. */
function hasCondition(words: readonly string[], hook: Hook): boolean {
  // Every packet in the input hook has a local destination, so `--dst-type LOCAL` always matches
  // and is ignored.
  const localMatchIndex = words.findIndex(
    (_, i) => words.slice(i, i + 4).join(" ") === "-m addrtype --dst-type LOCAL",
  );
  const args =
    hook === "input" && localMatchIndex >= 0 ? words.toSpliced(localMatchIndex, 4) : words;
  return args.some(
    (word, i) => CONDITION.test(word) || (word === "-m" && args[i + 1] !== "comment"),
  );
}

const optionValue = (words: readonly string[], ...options: string[]): string | undefined => {
  const i = words.findIndex((w) => options.includes(w));
  return i < 0 ? undefined : words[i + 1];
};

/** The conditions that hold for new connections from anywhere. */
const GENERAL =
  /-m limit --limit \S+( --limit-burst \d+)?|-m pkttype --pkt-type unicast|-m (conntrack --ctstate|state --state) \S*NEW\S*/g;

function blocksRest(words: readonly string[], hook: Hook): boolean {
  const target = optionValue(words, "-j");
  const text = words.join(" ").replace(GENERAL, "");
  // Each protocol has its own way to refuse, whereas a drop of one protocol is a denial.
  const rest = target === "REJECT" ? text.replace(/-p (tcp|udp)( -m \1(?= -j))?/, "") : text;
  return (target === "REJECT" || target === "DROP") && !hasCondition(rest.split(" "), hook);
}

/** The chains of a family's filter table. `tag` is the comment of our rules. */
export function parseChains(
  printed: string,
  tag: string,
  family: Family = "IPv4",
): FirewallChain[] {
  const lines = printed
    .split("\n")
    .map((line) =>
      (line.match(/"(?:\\.|[^"])*"|\S+/g) ?? []).map((word) => word.replace(/^"(.*)"$/, "$1")),
    );
  const rules: Line[] = lines
    .filter(([verb]) => verb === "-A")
    .map(([, chain = "", ...words]) => ({ chain, words }));
  const verdictOf = ({ words }: Line, hook: Hook): Verdict | undefined => {
    const target = optionValue(words, "-j", "-g");
    if (target === undefined || hasCondition(words, hook)) return undefined;
    if (target === "DROP" || target === "REJECT") return "block";
    return target === "RETURN" || target === "ACCEPT" ? "pass" : { chain: target };
  };
  const ownMatchOf = ({ words }: Line): { kubunMatch?: string } => {
    const [comment, from] = [optionValue(words, "--comment"), optionValue(words, "-i", "-s")];
    const text =
      comment === tag
        ? (from ? `in ${from}` : `out ${optionValue(words, "-o", "-d")}`).replace(/\+$/, "*")
        : matchTextFromComment(comment, tag);
    return text === undefined ? {} : { kubunMatch: text };
  };
  return lines.flatMap(([verb, name = "", policy]) => {
    const hook = name.toLowerCase() as Hook;
    if (verb !== "-P" || !hooks.includes(hook)) return [];
    const verdicts = (chain: string) =>
      rules.filter((r) => r.chain === chain).map((r) => verdictOf(r, hook));
    const chainRules = rules.filter((r) => r.chain === name);
    return [
      {
        families: [family],
        name,
        hook,
        hasDropPolicy: policy === "DROP",
        rules: chainRules.map((r, i) => ({
          position: i + 1,
          blocksAll: blocksAll(verdictOf(r, hook), verdicts, [name]),
          accepts: optionValue(r.words, "-j") === "ACCEPT",
          blocksRest: blocksRest(r.words, hook),
          isInert: [undefined, "LOG", "NFLOG"].includes(optionValue(r.words, "-j", "-g")),
          words: r.words,
          ...ownMatchOf(r),
        })),
      },
    ];
  });
}

function options({ direction, peer }: Match): string[] {
  if (peer === MARKED) return ["-m", "mark", "--mark", `${ACCEPTED_MARK}/${ACCEPTED_MASK}`];
  const from = parseInputMatch(peer);
  if (from) {
    const { source, destination, protocol, port } = from;
    return [
      "-s",
      source,
      ...(destination ? ["-d", destination] : []),
      ...(protocol ? ["-p", protocol, "--dport", String(port)] : []),
    ];
  }
  return isCidr(peer)
    ? [direction === "in" ? "-s" : "-d", peer]
    : [direction === "in" ? "-i" : "-o", peer.replace(/\*$/, "+")];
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
    ...remove.map((r) => ["-D", chain, ...r.words!]),
    ...change.add.map((m, i) => [
      ...(at === undefined ? ["-A", chain] : ["-I", chain, String(at + i)]),
      ...options(m),
      "-m",
      "comment",
      "--comment",
      commentOf(tag, m),
      "-j",
      "ACCEPT",
    ]),
  ];
}
