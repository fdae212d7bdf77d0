// The values that mutations put into fields: usual ones, those at a type's limits, and typos.

export class Random {
  readonly #next: () => number;

  constructor(next: () => number) {
    this.#next = next;
  }

  chance(probability: number): boolean {
    return this.#next() < probability;
  }

  below(limit: number): number {
    return Math.floor(this.#next() * limit);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!;
  }
}

export interface ValueSource {
  random: Random;
  /** Addresses that belong to the cluster or to everyone, which this object may name too. */
  sharedAddresses: readonly string[];
}

const integers = [-(2 ** 31), -1, 0, 1, 6, 53, 80, 255, 256, 443, 65_535, 65_536, 2 ** 31 - 1];
const longIntegers = [2 ** 31, 2 ** 32, 2 ** 53 - 1, 2n ** 63n - 1n];

export function integer({ random }: ValueSource, isLong: boolean): number | bigint {
  return random.pick(isLong && random.chance(0.2) ? longIntegers : integers);
}

/** All are of the ranges for documentation, or reach no host. */
const oddAddresses = [
  "0.0.0.0",
  "127.0.0.1",
  "224.0.0.1",
  "255.255.255.255",
  "::",
  "::1",
  "fe80::1",
  "fe80::1%eth0",
  "::ffff:192.0.2.7",
  "2001:DB8:0::7",
  "192.0.2.007",
];
const oddCidrs = ["192.0.2.7/24", "192.0.2.7/32", "::ffff:192.0.2.0/120", "2001:DB8::/064"];

export function address(source: ValueSource): string {
  const { random, sharedAddresses } = source;
  if (sharedAddresses.length > 0 && random.chance(0.3)) return random.pick(sharedAddresses);
  if (random.chance(0.15)) return random.pick(oddAddresses);
  const host = 1 + random.below(20);
  return random.chance(0.75) ? `192.0.2.${host}` : `2001:db8::${host}`;
}

export function cidr({ random, sharedAddresses }: ValueSource): string {
  if (sharedAddresses.length > 0 && random.chance(0.15)) return random.pick(["0.0.0.0/0", "::/0"]);
  if (random.chance(0.15)) return random.pick(oddCidrs);
  if (random.chance(0.25)) return `2001:db8:${random.below(4)}::/${random.pick([48, 64, 112])}`;
  const prefix = 24 + random.below(5);
  return `203.0.113.${random.below(2 ** (prefix - 24)) * 2 ** (32 - prefix)}/${prefix}`;
}

const selectors = [
  "all()",
  "!all()",
  "global()",
  "has(app)",
  "app == 'a'",
  "app in {'a', \"b\"} || !has(tier)",
  "app starts with '\"'",
  "(app == 'a'",
];

/** Texts that fields with such names usually have. The first row that matches counts. */
const usualTexts: readonly [field: RegExp, values: readonly string[]][] = [
  [/selector$/i, selectors],
  [/protocol$/i, ["TCP", "UDP", "SCTP", "ICMP", "ICMPv6", "UDPLite", "HTTP", "HTTPS", "TLS"]],
  [/ports?$|range$/i, ["http", "80", "80:90", "0", "0:65535", "90:80", "a.b_c"]],
  [/time|interval|duration|period|request$/i, ["0", "1s", "1ms", "99999h", "1h1m1s"]],
  [/^host|domain|externalName/i, ["a.example.com", "*.example.com", "a", "a.example.com."]],
  [/path|prefix|value$/i, ["/", "/a", "/a/(.*)", "/(a+)+$", "/%", "//a", "/a/../b", "a", "("]],
  [/^operator$/, ["In", "NotIn", "Exists", "DoesNotExist"]],
  [/^status$/, ["True", "False"]],
  [/./, ["a", "b", "http", "app", "0", "true", "constructor", "__proto__", "*", "1k"]],
];

const typos: readonly ((text: string) => string)[] = [
  () => "",
  (text) => text.toUpperCase(),
  (text) => ` ${text} `,
  (text) => `${text}\n`,
  (text) => `${text}"`,
  (text) => `${text}, ${text}`,
  (text) => `${text}; }`,
  (text) => `${text}\\`,
  (text) => `${text}é`,
  (text) => text.padEnd(63, "x"),
  (text) => text.padEnd(253, ".x"),
];

/** @param present the field's value so far, if it has one */
export function text(source: ValueSource, field: string, present?: string): string {
  const { random } = source;
  const usual = (): string => {
    if (/cidr|^(not)?nets?$|^networks|except|source-?ranges?/i.test(field)) return cidr(source);
    if (/ip(s|v[46])?$|addr(ess(es)?|s)?$|nameservers/i.test(field)) return address(source);
    return random.pick(usualTexts.find(([name]) => name.test(field))![1]);
  };
  if (random.chance(0.7)) return usual();
  return random.pick(typos)(present ?? usual());
}
