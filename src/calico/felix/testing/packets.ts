// Simulates the subset of nftables that the policy tables use. It throws on anything else.

import { contains, parseAddress, parseNetwork } from "../../../api/rules/ip.ts";
import type { FakeNft } from "../../../network/testing.ts";
import { DENIED_MARK } from "../rules/base.ts";
import { acceptMark } from "../rules/chains.ts";

/** The first packet of a connection. */
export interface Packet {
  source: string;
  destination: string;
  protocol: number;
  sourcePort?: number;
  destinationPort?: number;
  icmp?: { type: number; code: number };
  iifname?: string;
  oifname?: string;
  /** Whether a notrack rule has matched the packet. */
  untracked?: boolean;
  hasAcceptMark?: boolean;
}

type Verdict = "accept" | "drop" | "return" | undefined;

const readers: Record<string, (p: Packet) => string | undefined> = {
  "ip saddr": (p) => (p.source.includes(":") ? undefined : p.source),
  "ip daddr": (p) => (p.destination.includes(":") ? undefined : p.destination),
  "ip6 saddr": (p) => (p.source.includes(":") ? p.source : undefined),
  "ip6 daddr": (p) => (p.destination.includes(":") ? p.destination : undefined),
  "meta l4proto": (p) => String(p.protocol),
  "th sport": (p) => p.sourcePort?.toString(),
  "th dport": (p) => p.destinationPort?.toString(),
  "icmp type": (p) => (p.protocol === 1 ? p.icmp?.type.toString() : undefined),
  "icmp code": (p) => (p.protocol === 1 ? p.icmp?.code.toString() : undefined),
  "icmpv6 type": (p) => (p.protocol === 58 ? p.icmp?.type.toString() : undefined),
  "icmpv6 code": (p) => (p.protocol === 58 ? p.icmp?.code.toString() : undefined),
  "tcp sport": (p) => (p.protocol === 6 ? p.sourcePort?.toString() : undefined),
  "tcp dport": (p) => (p.protocol === 6 ? p.destinationPort?.toString() : undefined),
  "udp sport": (p) => (p.protocol === 17 ? p.sourcePort?.toString() : undefined),
  "udp dport": (p) => (p.protocol === 17 ? p.destinationPort?.toString() : undefined),
  "ct state": (p) => (p.untracked ? "untracked" : "new"),
  "ct status & dnat ==": () => "0",
  [`ct mark & ${DENIED_MARK}`]: () => "0",
  "ct status": () => "0",
  "meta mark & 0x00010000": (p) => (p.hasAcceptMark ? "1" : "0"),
  "tcp flags & (fin | syn | rst | ack)": (p) => (p.protocol === 6 ? "syn" : undefined),
  iifname: (p) => `"${p.iifname ?? "eth0"}"`,
  oifname: (p) => `"${p.oifname ?? "eth0"}"`,
  iif: () => "eth0",
  oif: () => "eth0",
};
/** The statements that change a packet. */
const effects: Record<string, Partial<Packet>> = {
  notrack: { untracked: true },
  [acceptMark.set]: { hasAcceptMark: true },
  [acceptMark.clear]: { hasAcceptMark: false },
};
const names = Object.keys(readers).map((f) => RegExp.escape(f));
const fieldPattern = new RegExp(`^(${names.join("|")})(?= )`);
const VALUE = /^(@\S+|\{ [^}]* \}|"[^"]*"|[^ ]+)/;

/**
 * Whether a packet field matches `wanted`, which is a literal, a port range, a CIDR or a
 * comma-separated list of conntrack states.
 */
function valueMatches(value: string, wanted: string): boolean {
  if (wanted === value || wanted.split(",").includes(value)) return true;
  const range = /^(\d+)-(\d+)$/.exec(wanted);
  if (range) return Number(range[1]) <= Number(value) && Number(value) <= Number(range[2]);
  if (!/^[0-9a-f.:]+\/\d+$/.test(wanted)) return false;
  const address = parseAddress(value);
  return address !== undefined && contains(parseNetwork(wanted), address);
}

interface Match {
  fields: readonly ((p: Packet) => string | undefined)[];
  /** Set for a verdict map lookup. */
  map?: string;
  not?: boolean;
  value?: string;
}

/** Splits a rule into its matches and its verdict. */
function parse(rule: string): { matches: Match[]; verdict: string } {
  let rest = rule;
  const consume = (pattern: RegExp): string | undefined => {
    const found = pattern.exec(rest)?.[0];
    if (found !== undefined) rest = rest.slice(found.length).trimStart();
    return found;
  };
  const matches: Match[] = [];
  for (;;) {
    const fields: Match["fields"][number][] = [];
    for (
      let field = consume(fieldPattern);
      field !== undefined;
      field = consume(/^\. /) && consume(fieldPattern)
    )
      fields.push(readers[field]!);
    if (fields.length === 0) return { matches, verdict: rest };
    if (consume(/^vmap /)) matches.push({ fields, map: consume(VALUE)!.slice(1) });
    else matches.push({ fields, not: consume(/^!= /) !== undefined, value: consume(VALUE)! });
  }
}

export class PacketFilter {
  readonly #nft: FakeNft;
  readonly #parsed = new Map<string, ReturnType<typeof parse>>();
  constructor(nft: FakeNft) {
    this.#nft = nft;
  }

  /**
   * Whether none of the base chains drops the packet. The caller lists the chains in priority
   * order.
   */
  passes(packet: Packet, ...chains: string[]): boolean {
    const current = { ...packet };
    return chains.every((chain) => this.#chain(current, chain) !== "drop");
  }

  #chain(packet: Packet, name: string): Verdict {
    const rules = this.#nft.chains.get(name);
    if (!rules) throw new Error(`no chain ${name}`);
    for (const rule of rules) {
      const verdict = this.#rule(packet, rule);
      if (verdict === "return") return undefined;
      if (verdict) return verdict;
    }
    return undefined;
  }

  #rule(packet: Packet, rule: string): Verdict {
    const parsed = this.#parsed.getOrInsertComputed(rule, () => parse(rule));
    for (const { fields, map, not, value } of parsed.matches) {
      const keys = fields.map((f) => f(packet));
      // A packet without the field fails both a match and its negation.
      if (keys.includes(undefined)) return undefined;
      const key = keys.join(" . ");
      if (map) {
        const verdict = this.#nft.elements.get(`${map} ${key}`);
        return verdict ? this.#verdict(packet, verdict) : undefined;
      }
      if (this.#has(value!, key) === not) return undefined;
    }
    return this.#verdict(packet, parsed.verdict);
  }

  #has(value: string, key: string): boolean {
    if (value.startsWith("{"))
      return value
        .slice(2, -2)
        .split(", ")
        .some((v) => valueMatches(key, v));
    if (!value.startsWith("@")) return valueMatches(key, value);
    const set = value.slice(1);
    if (this.#nft.elements.has(`${set} ${key}`)) return true;
    if (!this.#nft.sets.get(set)!.includes("interval")) return false;
    return [...this.#nft.elements.keys()].some(
      (id) => id.startsWith(`${set} `) && valueMatches(key, id.slice(set.length + 1)),
    );
  }

  #verdict(packet: Packet, text: string): Verdict {
    if (text === "") return undefined;
    if (text === "accept" || text === "drop" || text === "return") return text;
    for (const [statement, effect] of Object.entries(effects))
      if (text.startsWith(statement))
        return this.#verdict(Object.assign(packet, effect), text.slice(statement.length).trim());
    if (text.startsWith("reject")) return "drop";
    if (text.startsWith("log ")) return undefined;
    const [verb, chain] = text.split(" ");
    if (verb === "jump") return this.#chain(packet, chain!);
    // The end of a goto's target also ends the calling chain.
    if (verb === "goto") return this.#chain(packet, chain!) ?? "return";
    throw new Error(`what is ${text}`);
  }
}
