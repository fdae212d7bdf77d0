// Renders the model's rules for nftables.
import { createHash } from "node:crypto";
import type { Family } from "../../api/rules/ip.ts";
import type { NftTableId } from "../commands.ts";
import {
  ACCEPTED_MARK,
  ACCEPTED_MASK,
  type Chains,
  FUSE_MASK,
  type Rule,
  SEEN_MARK,
  SERVICE_SETS,
} from "../model/rules.ts";

export const tableOf = (family: Family, name: string): NftTableId => ({
  family: family === "IPv4" ? "ip" : "ip6",
  name,
});

export const serviceSetType = (family: Family): string =>
  `{ type ${family.toLowerCase()}_addr . inet_proto . inet_service; }`;

const states: Record<NonNullable<Rule["state"]>, string[]> = {
  reply: ["ct direction reply", "ct state related"],
  tracked: ["ct state established,related"],
  untracked: ["ct state untracked"],
  dnat: ["ct status dnat"],
  snat: ["ct status snat"],
};

const marks: Record<NonNullable<Rule["mark"]>, string> = {
  unseen: `meta mark & ${FUSE_MASK} == 0`,
  accepted: `meta mark & ${ACCEPTED_MASK} == ${ACCEPTED_MARK}`,
  service: "meta mark & 0x4000 != 0",
};

const protocolNumbers = { icmp: { IPv4: 1, IPv6: 58 }, ipip: { IPv4: 4, IPv6: 4 } };

const actions: Record<Rule["action"], string> = {
  pass: "accept",
  accept: `meta mark set meta mark & ${~ACCEPTED_MASK >>> 0} | ${ACCEPTED_MARK} accept`,
  drop: "drop",
  reset: "meta l4proto tcp reject with tcp reset",
  ignore: "notrack accept",
  see: `meta mark set meta mark | ${SEEN_MARK}`,
  unmark: `meta mark set meta mark & ${~(ACCEPTED_MASK ^ SEEN_MARK) >>> 0}`,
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
    rule.isFromMachine && "fib saddr type local",
    rule.isSwitched && "meta iif 0",
    // br_netfilter gives a frame for another guest the type "host" too.
    switchedBy &&
      `iifname "${switchedBy.name}" meta pkttype host ether daddr != ${setOf(switchedBy.macs)}`,
    rule.exceptMacs && `ether daddr != ${setOf(rule.exceptMacs)}`,
    sources && `${ip} saddr ${setOf(sources)}`,
    destinations && `${ip} daddr ${setOf(destinations)}`,
    endpoints &&
      `${endpoint} ${setOf(endpoints.map((e) => `${e.ip} . ${e.protocol} . ${e.port}`))}`,
    rule.set && `${endpoint} @${rule.set}`,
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

/** Conntrack has the priority -200, iptables' table mangle -150, DNAT -100 and SNAT 100. */
const hooks: Record<keyof Chains, string> = {
  raw: "prerouting priority -300",
  prerouting: "prerouting priority -150",
  seen: "prerouting priority 200",
  unmark_input: "input priority -142",
  unmark_forward: "forward priority -142",
  input: "input priority -141",
  forward: "forward priority -141",
  transit: "forward priority -140",
  postrouting: "postrouting priority 200",
};

export interface RenderedChain {
  name: string;
  hook: string;
  rules: readonly string[];
}

export interface RenderedTable {
  id: NftTableId;
  /** Replaces the rules in one transaction. */
  script: string;
  /** The number of rules in each chain. */
  counts: Record<string, number>;
  /** A hash of the rules, which one of them has as its comment. */
  stamp: { chain: string; text: string };
}

/**
 * A chain without rules is deleted.
 * @param sets their definitions. A table that has any is changed in place, which keeps their elements
 */
export function renderChains(
  id: NftTableId,
  chains: readonly RenderedChain[],
  sets: readonly string[] = [],
): RenderedTable {
  const table = `${id.family} ${id.name}`;
  const stamp = {
    chain: chains.find(({ rules }) => rules.length > 0)!.name,
    text: createHash("sha256").update(JSON.stringify(chains)).digest("hex").slice(0, 16),
  };
  const commentOf = (chain: string, index: number): string =>
    chain === stamp.chain && index === 0 ? ` comment "${stamp.text}"` : "";
  const lines = [
    `add table ${table}`,
    ...(sets.length > 0 ? [] : [`delete table ${table}`, `add table ${table}`]),
    ...sets.map((set) => `add set ${table} ${set}`),
    ...chains.flatMap(({ name, hook, rules }) => [
      `add chain ${table} ${name} { type filter hook ${hook}; policy accept; }`,
      `flush chain ${table} ${name}`,
      ...rules.map((rule, index) => `add rule ${table} ${name} ${rule}${commentOf(name, index)}`),
      ...(rules.length > 0 ? [] : [`delete chain ${table} ${name}`]),
    ]),
  ];
  const counts = Object.fromEntries(chains.map(({ name, rules }) => [name, rules.length]));
  return { id, script: `${lines.join("\n")}\n`, counts, stamp };
}

/** @param hasSets whether it has the sets that follow Services */
export function renderTable(
  family: Family,
  name: string,
  chains: Partial<Chains>,
  hasSets: boolean,
): RenderedTable {
  const rendered = Object.entries(chains).map(([chain, rules]) => ({
    name: chain,
    hook: hooks[chain as keyof Chains],
    rules: rules.flatMap((rule) => ruleTexts(family, rule)),
  }));
  const sets = hasSets ? SERVICE_SETS.map((set) => `${set} ${serviceSetType(family)}`) : [];
  return renderChains(tableOf(family, name), rendered, sets);
}
