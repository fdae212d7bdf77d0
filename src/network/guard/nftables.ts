// Renders the model's rules for nftables.
import type { Family } from "../../api/rules/ip.ts";
import type { NftTableId } from "../commands.ts";
import {
  ACCEPTED_MARK,
  type Chains,
  DEFERRED_MARK,
  FUSE_MASK,
  type Rule,
  SEEN_MARK,
} from "../model/rules.ts";

export const tableOf = (family: Family, name: string): NftTableId => ({
  family: family === "IPv4" ? "ip" : "ip6",
  name,
});

export const PUBLISHED_SET = "published";

export const publishedSetType = (family: Family): string =>
  `{ type ${family.toLowerCase()}_addr . inet_proto . inet_service; }`;

const states: Record<NonNullable<Rule["state"]>, string[]> = {
  reply: ["ct direction reply", "ct state related"],
  tracked: ["ct state established,related"],
  untracked: ["ct state untracked"],
  dnat: ["ct status dnat"],
  snat: ["ct status snat"],
};

const marks: Record<NonNullable<Rule["mark"]>, string> = {
  seen: `meta mark & ${FUSE_MASK} != 0`,
  kubun: `meta mark & ${~(SEEN_MARK ^ ACCEPTED_MARK) >>> 0} == ${SEEN_MARK}`,
  accepted: `meta mark & ${ACCEPTED_MARK} == ${ACCEPTED_MARK}`,
  deferred: `meta mark & ${DEFERRED_MARK | ACCEPTED_MARK} == ${DEFERRED_MARK}`,
  service: "meta mark & 0x4000 != 0",
};

const protocolNumbers = { icmp: { IPv4: 1, IPv6: 58 }, ipip: { IPv4: 4, IPv6: 4 } };

const actions: Record<Rule["action"], string> = {
  pass: "accept",
  drop: "drop",
  ignore: "notrack accept",
  unmark: "meta mark set 0",
  see: `meta mark set meta mark | ${SEEN_MARK} accept`,
  accept: `meta mark set meta mark | ${ACCEPTED_MARK} accept`,
  defer: `meta mark set meta mark | ${DEFERRED_MARK} accept`,
  release: `meta mark set meta mark & ${~(SEEN_MARK ^ DEFERRED_MARK) >>> 0} accept`,
  judge: "goto marks",
  refuse: "goto refused",
  reset: "meta l4proto tcp reject with tcp reset",
};

export const setOf = (elements: readonly string[]): string => `{ ${elements.join(", ")} }`;
const namesOf = (names: readonly string[]): string => setOf(names.map((name) => `"${name}"`));

function ruleTexts(family: Family, rule: Rule): string[] {
  const { switchedBy, sources, destinations, endpoints, ports, ipProtocol } = rule;
  const ip = tableOf(family, "").family;
  const endpoint = `${ip} daddr . meta l4proto . th dport`;
  const rest = [
    rule.mark && marks[rule.mark],
    rule.link && `iifname "${rule.link}"`,
    rule.outLink && `oifname "${rule.outLink}"`,
    rule.isReset && "tcp flags & rst == rst",
    rule.isSwitched && "meta iif 0",
    // br_netfilter gives a frame for another guest the type "host" too.
    switchedBy &&
      `iifname "${switchedBy.name}" meta pkttype host ether daddr != ${setOf(switchedBy.macs)}`,
    sources && `${ip} saddr ${setOf(sources)}`,
    destinations && `${ip} daddr ${setOf(destinations)}`,
    endpoints &&
      `${endpoint} ${setOf(endpoints.map((e) => `${e.ip} . ${e.protocol} . ${e.port}`))}`,
    rule.isPublished && `${endpoint} @${PUBLISHED_SET}`,
    ports && `meta l4proto . th dport ${setOf(ports.map((p) => `${p.protocol} . ${p.port}`))}`,
    ipProtocol && `meta l4proto ${protocolNumbers[ipProtocol][family]}`,
    rule.linkKinds && `meta iifkind ${namesOf(rule.linkKinds)}`,
    rule.exceptLinks?.length && `iifname != ${namesOf(rule.exceptLinks)}`,
    actions[rule.action],
  ];
  return (rule.state ? states[rule.state] : [""]).map((state) =>
    [state, ...rest].filter(Boolean).join(" "),
  );
}

/** Conntrack has the priority -200, DNAT -100 and SNAT 100. */
const hooks: Record<keyof Chains, string | undefined> = {
  raw: "prerouting priority -300",
  refused: undefined,
  prerouting: "prerouting priority -150",
  translated: "prerouting priority -50",
  seen: "prerouting priority 200",
  marks: undefined,
  input: "input priority -150",
  forward: "forward priority -150",
  transit: "forward priority -140",
  postrouting: "postrouting priority 200",
};

export interface RenderedTable {
  id: NftTableId;
  /** Replaces the rules in one transaction. */
  script: string;
  /** The number of rules in each chain. */
  counts: Record<string, number>;
}

/** @param hasSet whether it has the set of published Services, whose elements the script keeps */
export function renderTable(
  family: Family,
  name: string,
  chains: Partial<Chains>,
  hasSet: boolean,
): RenderedTable {
  const id = tableOf(family, name);
  const table = `${id.family} ${name}`;
  const texts = Object.entries(chains).map(
    ([chain, rules]) => [chain, rules.flatMap((rule) => ruleTexts(family, rule))] as const,
  );
  const lines = [
    `add table ${table}`,
    ...(hasSet
      ? [`add set ${table} ${PUBLISHED_SET} ${publishedSetType(family)}`]
      : [`delete table ${table}`, `add table ${table}`]),
    ...texts.flatMap(([chain, rules]) => {
      const hook = hooks[chain as keyof Chains];
      return [
        `add chain ${table} ${chain}${hook ? ` { type filter hook ${hook}; policy accept; }` : ""}`,
        `flush chain ${table} ${chain}`,
        ...rules.map((rule) => `add rule ${table} ${chain} ${rule}`),
      ];
    }),
  ];
  const counts = Object.fromEntries(texts.map(([chain, rules]) => [chain, rules.length]));
  return { id, script: `${lines.join("\n")}\n`, counts };
}
