// Renders the model's rules for legacy iptables, in the form that `iptables -S` prints. Without
// nftables, kubun does no DNAT and sets no route_localnet. `iptables -F` leaves the table mangle.
import type { Family } from "../../api/rules/ip.ts";
import { LegacyChain } from "../legacy-chain.ts";
import { asCidr, type Model } from "../model/model.ts";
import type { Port } from "../model/ports.ts";
import {
  ACCEPTED_MARK,
  ACCEPTED_MASK,
  clusterRules,
  legacyTransitRules,
  type Rule,
} from "../model/rules.ts";

const MASK = `0x${ACCEPTED_MASK.toString(16)}`;
const MARK = `0x${ACCEPTED_MARK.toString(16)}/${MASK}`;

const targets: Partial<Record<Rule["action"], string>> = {
  pass: "-j RETURN",
  accept: `-j MARK --set-xmark ${MARK}`,
  drop: "-j DROP",
  unmark: `-j MARK --set-xmark 0x0/${MASK}`,
};

const states: Partial<Record<NonNullable<Rule["state"]>, string[]>> = {
  reply: ["-m conntrack --ctstate ESTABLISHED --ctdir REPLY", "-m conntrack --ctstate RELATED"],
  tracked: ["-m conntrack --ctstate RELATED,ESTABLISHED"],
  dnat: ["-m conntrack --ctstate DNAT"],
};

const portText = ({ protocol, port }: Port): string =>
  `-p ${protocol} -m ${protocol} --dport ${port}`;

/** Machines without nftables serve no SCTP, and may lack its match. */
const isServed = ({ protocol }: Port): boolean => protocol !== "sctp";

/** iptables has no sets, so a list becomes a rule for each entry. What it cannot test is left out. */
function matchTexts(family: Family, rule: Rule, pluginLinks: readonly string[]): string[] {
  const { state, link, outLink, mark, ipProtocol } = rule;
  if (rule.switchedBy || rule.set || rule.exceptLinks?.includes("lo") || ipProtocol === "ipip")
    return [];
  const links = rule.linkKinds ? pluginLinks : link && [link];
  const choices = [
    rule.sources?.map((cidr) => `-s ${cidr}`),
    rule.destinations?.map((cidr) => `-d ${cidr}`),
    links ? links.map((name) => `-i ${name.replace(/\*$/, "+")}`) : undefined,
    outLink ? [`-o ${outLink.replace(/\*$/, "+")}`] : undefined,
    rule.endpoints?.filter(isServed).map((e) => `-d ${asCidr(e.ip)} ${portText(e)}`),
    rule.ports?.filter(isServed).map(portText),
    ipProtocol && [`-p ${family === "IPv4" ? "icmp" : "ipv6-icmp"}`],
    state && (states[state] ?? []),
    mark && [`-m mark --mark ${MARK}`],
  ];
  return choices.reduce<string[]>(
    (texts, parts = [""]) => texts.flatMap((text) => parts.map((part) => `${text} ${part}`)),
    [""],
  );
}

function ruleTexts({ family, roles }: Model, rules: readonly Rule[]): string[] {
  return rules.flatMap((rule) =>
    matchTexts(family, rule, roles.pods).map((match) =>
      `${match} ${targets[rule.action]}`
        .trim()
        .replace(/ +/g, " ")
        .replace(/(-i \S+) (-d \S+)/, "$2 $1"),
    ),
  );
}

export class LegacyGuard {
  readonly #chains: Record<"prerouting" | "input" | "forward", LegacyChain>;

  /** @param name has at most 22 characters */
  constructor(family: Family, name: string) {
    const id = { family, table: "mangle" } as const;
    const prefix = name.toUpperCase();
    this.#chains = {
      prerouting: new LegacyChain({ ...id, hook: "PREROUTING", name: prefix }),
      input: new LegacyChain({ ...id, hook: "INPUT", name: `${prefix}-IN` }),
      forward: new LegacyChain({ ...id, hook: "FORWARD", name: `${prefix}-FWD` }),
    };
  }

  isSupported(): Promise<boolean> {
    return this.#chains.prerouting.accepts(`${states.reply![0]} ${targets.accept}`);
  }

  async ensure(model: Model, transitName: string): Promise<void> {
    // The table mangle cannot reject.
    const chains = clusterRules({ ...model, revoked: [] });
    // Chains have no priorities, so only this one is sure to precede the marks of all clusters.
    chains.prerouting = [...chains.unmark_input!, ...chains.prerouting!];
    for (const [name, chain] of Object.entries(this.#chains))
      await chain.ensure(ruleTexts(model, chains[name as keyof typeof chains]!));
    if (!model.wasForwarding)
      await legacyTransit(model.family, transitName).ensure(
        ruleTexts(model, legacyTransitRules(model)),
      );
  }

  remove(): void {
    for (const chain of Object.values(this.#chains)) chain.remove();
  }
}

/** It is in the table filter, because all clusters must have marked their packets. */
export const legacyTransit = (family: Family, name: string): LegacyChain =>
  new LegacyChain({ family, table: "filter", hook: "FORWARD", name: name.toUpperCase() });
