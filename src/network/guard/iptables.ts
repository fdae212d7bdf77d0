// Renders the model's rules for legacy iptables, in the form that `iptables -S` prints. Without
// nftables, kubun does no DNAT and sets no route_localnet. `iptables -F` leaves the table mangle.
import type { Family } from "../../api/rules/ip.ts";
import { LegacyChain } from "../legacy-chain.ts";
import { asCidr, type Model } from "../model/model.ts";
import type { Port } from "../model/ports.ts";
import { ACCEPTED_MARK, clusterRules, legacyTransitRules, type Rule } from "../model/rules.ts";

const MARK = `0x${ACCEPTED_MARK.toString(16)}`;
const SET_MARK = `-j MARK --set-xmark ${MARK}/${MARK}`;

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
  if (rule.switchedBy || rule.isPublished || ipProtocol === "ipip") return [];
  if (mark && mark !== "accepted") return [];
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
    mark && [`-m mark --mark ${MARK}/${MARK}`],
  ];
  return choices.reduce<string[]>(
    (texts, parts = [""]) => texts.flatMap((text) => parts.map((part) => `${text} ${part}`)),
    [""],
  );
}

export class LegacyGuard {
  readonly #family: Family;
  readonly #marksChain: string;
  /** A chain comes before the one that refers to it. */
  readonly #chains: Record<"prerouting" | "marks" | "input" | "forward", LegacyChain>;

  /** @param name has at most 22 characters */
  constructor(family: Family, name: string) {
    const id = { family, table: "mangle" } as const;
    const prefix = name.toUpperCase();
    this.#family = family;
    this.#marksChain = `${prefix}-MARK`;
    this.#chains = {
      prerouting: new LegacyChain({ ...id, hook: "PREROUTING", name: prefix }),
      marks: new LegacyChain({ ...id, name: this.#marksChain }),
      input: new LegacyChain({ ...id, hook: "INPUT", name: `${prefix}-IN` }),
      forward: new LegacyChain({ ...id, hook: "FORWARD", name: `${prefix}-FWD` }),
    };
  }

  isSupported(): Promise<boolean> {
    return this.#chains.prerouting.accepts(`${states.reply![0]} ${SET_MARK}`);
  }

  async ensure(model: Model, transitName: string): Promise<void> {
    const targets: Partial<Record<Rule["action"], string>> = {
      pass: "-j RETURN",
      drop: "-j DROP",
      // The table mangle cannot reject.
      refuse: "-j DROP",
      judge: `-g ${this.#marksChain}`,
      accept: SET_MARK,
    };
    const texts = (rule: Rule): string[] =>
      matchTexts(this.#family, rule, model.roles.pods).map((match) =>
        `${match} ${targets[rule.action]}`.trim().replace(/ +/g, " "),
      );
    const chains = clusterRules(model);
    for (const [name, chain] of Object.entries(this.#chains)) {
      const rules = chains[name as keyof typeof chains]!.flatMap(texts);
      // A packet inherits the mark of the tunnel's packet that carried it.
      const unmark = `-m mark --mark ${MARK} -j MARK --set-xmark 0x0/0xffffffff`;
      await chain.ensure(name === "prerouting" ? [unmark, ...rules] : rules);
    }
    if (!model.wasForwarding)
      await legacyTransit(this.#family, transitName).ensure(
        legacyTransitRules(model).flatMap(texts),
      );
  }

  remove(): void {
    for (const chain of Object.values(this.#chains).reverse()) chain.remove();
  }
}

/** It is in the table filter, because all clusters must have marked their packets. */
export const legacyTransit = (family: Family, name: string): LegacyChain =>
  new LegacyChain({ family, table: "filter", hook: "FORWARD", name: name.toUpperCase() });
