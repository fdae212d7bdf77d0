import { describe, expect, test } from "bun:test";
import { cidrOpenings, linkOpenings, type Opening, portOpenings } from "../model/openings.ts";
import {
  closesEarly,
  commentOf,
  dropsByDefault,
  type FirewallChain,
  planChange,
} from "./chains.ts";
import { iptablesCommands, parseChains } from "./legacy.ts";
import {
  chainsOf,
  commandsOf,
  firewallTables,
  hidesAddressTypes,
  type Listing,
} from "./nftables.ts";

const TAG = "kubun-proxy-0badcafe";
const links = linkOpenings("kb-0badcafe");
const comments = links.map((opening) => commentOf(TAG, opening));
const OWN = `-A INPUT -i kb-0badcafe -m comment --comment "${comments[0]}" -j ACCEPT`;
const plan = (chain: FirewallChain) => planChange(chain, links, TAG);

/** Returns the planned insertion for each chain of `iptables -S` output: "CHAIN in LINK at N". */
const changes = (printed: string) =>
  parseChains(printed).flatMap((c) =>
    iptablesCommands(c.name, plan(c) ?? { remove: [], add: [] }, TAG).map((call) =>
      call.slice(0, 4).join(" "),
    ),
  );

describe("accept rules for a cluster are inserted", () => {
  const rows: [name: string, printed: string, calls: string[]][] = [
    [
      "nowhere, if the chain accepts everything",
      "-P INPUT ACCEPT\n-P FORWARD ACCEPT\n-A FORWARD -i eth0 -j DROP",
      [],
    ],
    [
      "at the end, where the policy drops what is left",
      "-P FORWARD DROP\n-A FORWARD -s 10.0.0.5/32 -j DROP",
      ["-A FORWARD -i kb-0badcafe", "-A FORWARD -o kb-0badcafe"],
    ],
    [
      "before a rule that refuses all",
      '-P INPUT ACCEPT\n-A INPUT -i lo -j ACCEPT\n-A INPUT -m comment --comment "the rest" -j REJECT',
      ["-I INPUT 2 -i"],
    ],
    [
      "before a jump to chains that refuse all, as ufw has them",
      "-P INPUT DROP\n-N before\n-N deny\n-A INPUT -i lo -j ACCEPT\n-A INPUT -j before\n-A before -j deny\n-A deny -m limit --limit 3/min -j LOG\n-A deny -j DROP",
      ["-I INPUT 2 -i"],
    ],
    [
      "after the owner's ufw denials, and past a jump that drops only non-local traffic",
      "-P INPUT DROP\n-N not-local\n-N user\n-A INPUT -j not-local\n-A INPUT -j user\n-A not-local -m addrtype --dst-type LOCAL -j RETURN\n-A not-local -m addrtype --dst-type MULTICAST -j RETURN\n-A not-local -j DROP\n-A user -p tcp -m tcp --dport 9999 -j DROP",
      ["-A INPUT -i kb-0badcafe"],
    ],
    [
      "before a jump that lets others return",
      "-P INPUT DROP\n-N rest\n-A INPUT -j rest\n-A rest -m addrtype --dst-type MULTICAST -j RETURN\n-A rest -j DROP",
      ["-I INPUT 1 -i"],
    ],
    [
      "before the rules that refuse the rest of each protocol",
      "-P INPUT DROP\n-A INPUT -s 10.0.0.5/32 -j DROP\n-A INPUT -p udp -j REJECT --reject-with icmp-port-unreachable\n-A INPUT -j LOG\n-A INPUT -p tcp -j REJECT --reject-with tcp-reset\n-A INPUT -j REJECT",
      ["-I INPUT 2 -i"],
    ],
    [
      "before a closing rule with a rate limit, or for new connections",
      "-P INPUT DROP\n-A INPUT -m limit --limit 5/sec -j REJECT\n-P FORWARD ACCEPT\n-A FORWARD -m conntrack --ctstate INVALID,NEW -j DROP",
      ["-I INPUT 1 -i", "-I FORWARD 1 -i", "-I FORWARD 2 -o"],
    ],
    [
      "behind such a rule, if a denial follows it",
      "-P INPUT DROP\n-A INPUT -p udp -j REJECT\n-A INPUT -s 10.0.0.5/32 -j DROP",
      ["-A INPUT -i kb-0badcafe"],
    ],
    [
      "before a closing rule that only rules which accept or count follow",
      "-P INPUT ACCEPT\n-A INPUT -p udp -j REJECT\n-A INPUT -i lo -j ACCEPT\n-A INPUT -s 10.0.0.5/32",
      ["-I INPUT 1 -i"],
    ],
    [
      "before a first rule that refuses all, whatever follows it",
      "-P INPUT ACCEPT\n-A INPUT -j DROP\n-A INPUT -s 10.0.0.5/32 -j DROP\n-A INPUT -p udp -j REJECT",
      ["-I INPUT 1 -i"],
    ],
    [
      "before a closing rule, whatever follows the rule that refuses all",
      "-P INPUT ACCEPT\n-A INPUT -p udp -j REJECT\n-A INPUT -j DROP\n-A INPUT -s 10.0.0.5/32 -j DROP",
      ["-I INPUT 1 -i"],
    ],
    [
      "no second time, if the owner's denial comes first",
      `-P INPUT DROP\n-A INPUT -s 10.0.0.5/32 -j DROP\n${OWN}`,
      [],
    ],
    [
      "no second time, if only the rule that refuses all follows",
      `-P INPUT ACCEPT\n${OWN}\n-A INPUT -j DROP`,
      [],
    ],
    ...[
      "-p udp -j DROP",
      "-m limit --limit 5/sec -j mine",
      "! -p udp -j REJECT",
      "-p tcp -m tcp --dport 22 -j REJECT",
      "-m conntrack ! --ctstate NEW -j DROP",
    ].map((rule): [string, string, string[]] => [
      `behind ${rule}`,
      `-P INPUT DROP\n-A INPUT ${rule}`,
      ["-A INPUT -i kb-0badcafe"],
    ]),
    ["no second time", `-P INPUT DROP\n${OWN}`, []],
    [
      "again, if they have ended up behind a blocking rule",
      `-P INPUT DROP\n-A INPUT -j DROP\n${OWN}`,
      ["-D INPUT -i kb-0badcafe", "-I INPUT 1 -i"],
    ],
    [
      "again, behind a denial that the owner has appended",
      `-P INPUT DROP\n${OWN}\n-A INPUT -s 10.0.0.5/32 -j DROP`,
      ["-D INPUT -i kb-0badcafe", "-A INPUT -i kb-0badcafe"],
    ],
    [
      "again, between a later jump and the rule that refuses all",
      `-P INPUT ACCEPT\n${OWN}\n-A INPUT -i eth0 -j mine\n-A INPUT -j REJECT`,
      ["-D INPUT -i kb-0badcafe", "-I INPUT 2 -i"],
    ],
    [
      "again, behind a denial in a chain that no longer drops by default",
      `-P INPUT ACCEPT\n${OWN}\n-A INPUT -s 10.0.0.5/32 -j DROP`,
      ["-D INPUT -i kb-0badcafe", "-A INPUT -i kb-0badcafe"],
    ],
    [
      "no second time, if only another cluster's follow",
      `-P INPUT DROP\n${OWN}\n-A INPUT -i kb-2 -m comment --comment other -j ACCEPT`,
      [],
    ],
    [
      "past chains that jump to each other",
      "-P INPUT ACCEPT\n-A INPUT -j a\n-A a -j b\n-A b -j a",
      [],
    ],
  ];
  for (const [name, printed, calls] of rows)
    test(name, () => expect(changes(printed)).toEqual(calls));
});

const listing: Listing = {
  nftables: [
    {
      chain: {
        family: "ip",
        table: "filter",
        name: "FORWARD",
        type: "filter",
        hook: "forward",
        policy: "drop",
      },
    },
    { chain: { family: "ip", table: "filter", name: "late" } },
    {
      chain: {
        family: "ip",
        table: "nat",
        name: "POSTROUTING",
        type: "nat",
        hook: "postrouting",
        policy: "accept",
      },
    },
    {
      chain: {
        family: "ip6",
        table: "filter",
        name: "FORWARD",
        type: "filter",
        hook: "forward",
        policy: "drop",
      },
    },
    {
      chain: {
        family: "ip",
        table: TAG,
        name: "filter-forward",
        type: "filter",
        hook: "forward",
        policy: "accept",
      },
    },
    { rule: { chain: "FORWARD", handle: 4, expr: [{ limit: { inv: true } }, { drop: null }] } },
    {
      rule: { chain: "FORWARD", handle: 7, expr: [{ counter: {} }, { jump: { target: "late" } }] },
    },
    {
      rule: {
        chain: "late",
        handle: 9,
        expr: [{ counter: {} }, { xt: { type: "target", name: "REJECT" } }],
      },
    },
  ],
};

test("nftables filter tables are inspected, except those of clusters", () => {
  expect(firewallTables(listing)).toEqual(["ip filter", "ip6 filter"]);
});

test("rules of nftables go before the first that refuses all, and are found again", () => {
  const forward = (l: Listing): FirewallChain => chainsOf(l).find((c) => c.name === "FORWARD")!;
  expect(commandsOf("ip filter FORWARD", plan(forward(listing))!, TAG)).toEqual([
    `insert rule ip filter FORWARD handle 7 iifname "kb-0badcafe" counter accept comment "${comments[1]}"`,
    `insert rule ip filter FORWARD handle 7 oifname "kb-0badcafe" counter accept comment "${comments[2]}"`,
  ]);
  const own = ["iifname", "oifname"].map((key, i) => ({
    rule: {
      chain: "FORWARD",
      handle: 20 + i,
      comment: comments[i + 1],
      expr: [
        { match: { op: "==", left: { meta: { key } }, right: "kb-0badcafe" } },
        { accept: null },
      ],
    },
  }));
  const withOwnAt = (i: number) => forward({ nftables: listing.nftables.toSpliced(i, 0, ...own) });
  const denial = listing.nftables.findIndex(({ rule }) => rule?.handle === 4);
  expect(plan(withOwnAt(denial + 1))).toBeUndefined();
  expect(plan(withOwnAt(denial))).toMatchObject({
    remove: [{ position: 20 }, { position: 21 }],
    before: { position: 7 },
  });
  const behind = plan(forward({ nftables: [...listing.nftables, ...own] }))!;
  expect(commandsOf("ip filter FORWARD", behind, TAG).slice(2)).toEqual([
    "delete rule ip filter FORWARD handle 20",
    "delete rule ip filter FORWARD handle 21",
  ]);
});

test.each([
  ["-p udp -j REJECT\n-A INPUT -s 10.0.0.5/32 -j DROP", true],
  ["-s 10.0.0.5/32 -j DROP\n-A INPUT -p udp -j REJECT", false],
  ["-j REJECT\n-A INPUT -s 10.0.0.5/32 -j DROP", false],
  ["-s 10.0.0.5/32 -j DROP", false],
  ["-p udp -j REJECT\n-A INPUT -s 10.0.0.5/32 -j DROP\n-A INPUT -j DROP", true],
  ["-j REJECT\n-A INPUT -p udp -j REJECT\n-A INPUT -s 10.0.0.5/32 -j DROP", false],
])("a closing rule that a denial follows is reported: %j", (rules, isReported) => {
  expect(closesEarly(parseChains(`-P INPUT DROP\n-A INPUT ${rules}`)[0]!)).toBe(isReported);
});

test.each([
  ["-P INPUT DROP", true],
  ["-P INPUT ACCEPT\n-A INPUT -j DROP", true],
  ["-P INPUT ACCEPT\n-A INPUT -p tcp -j REJECT", true],
  ["-P INPUT ACCEPT\n-A INPUT -s 10.0.0.5/32 -j DROP", false],
  ["-P INPUT ACCEPT\n-A INPUT -p udp -j REJECT\n-A INPUT -s 10.0.0.5/32 -j DROP", false],
])("the chain %j drops by default: %p", (printed, drops) => {
  expect(dropsByDefault(parseChains(printed)[0]!)).toBe(drops);
});

const match = (left: object, right: unknown, op = "==") => ({ match: { op, left, right } });
const [reject, drop, limit] = [{ reject: {} }, { drop: null }, { limit: {} }];
const tcp = match({ meta: { key: "l4proto" } }, "tcp");
const input = {
  family: "inet",
  table: "f",
  name: "i",
  type: "filter",
  hook: "input",
  policy: "drop",
};

/** An input chain of nftables that drops by default. Its handles start at 1. */
function inputChain(...expressions: Record<string, unknown>[][]): FirewallChain {
  const rules = expressions.map((expr, i) => ({ rule: { chain: "i", handle: i + 1, expr } }));
  return chainsOf({ nftables: [{ chain: input }, ...rules] })[0]!;
}

test.each<[string, Record<string, unknown>[], boolean]>([
  ["a rate-limited reject", [match({ meta: { key: "pkttype" } }, "host"), limit, reject], true],
  ["iptables' reject of TCP", [tcp, { counter: {} }, { xt: { name: "REJECT" } }], true],
  [
    "a drop of new connections",
    [match({ ct: { key: "state" } }, ["invalid", "new"], "in"), drop],
    true,
  ],
  ["a drop of invalid packets", [match({ ct: { key: "state" } }, "invalid", "in"), drop], false],
  ["a drop of all but new ones", [match({ ct: { key: "state" } }, "new", "!="), drop], false],
  ["a drop of broadcasts", [match({ meta: { key: "pkttype" } }, "broadcast"), drop], false],
  ["a drop of floods", [{ limit: { inv: true } }, drop], false],
  ["a drop of TCP", [tcp, drop], false],
  ["a reject of a port", [match({ payload: { field: "dport" } }, 22), reject], false],
  ["a rate-limited log", [limit, { log: {} }], false],
  ["a reject of an IP protocol", [match({ payload: { field: "protocol" } }, "udp"), reject], true],
  ["a reject of all but TCP", [match({ meta: { key: "l4proto" } }, "tcp", "!="), reject], false],
  ["a reject of TCP on a link", [tcp, match({ meta: { key: "iifname" } }, "eth0"), reject], false],
  ["a reject after iptables' log", [tcp, { xt: { name: "LOG" } }, reject], true],
  ["a reject with an unknown match", [{ xt: { name: "recent" } }, reject], false],
  ["a rate-limited jump", [limit, { jump: { target: "mine" } }], false],
  ["a rate-limited target of iptables", [limit, { xt: { name: "NFQUEUE" } }], false],
  ["a target that nft does not name", [{ xt: null }], true],
  ["iptables' log", [{ xt: { name: "LOG" } }], false],
])("in nftables, only a closing rule comes after the accept rules: %s", (_, expr, isBefore) => {
  const change = plan(inputChain(expr, [{ counter: {} }]))!;
  expect(change.before?.position).toBe(isBefore ? 1 : undefined);
});

test.each<[string, Record<string, unknown>[], boolean]>([
  ["a rate-limited log of TCP", [tcp, limit, { log: {} }], false],
  ["an accept", [tcp, { counter: {} }, { accept: null }], false],
  ["a drop of TCP", [tcp, { counter: {} }, drop], true],
  ["a jump", [tcp, { jump: { target: "mine" } }], true],
])(
  "in nftables, the accept rules go behind a closing rule only for a denial: %s",
  (_, expr, is) => {
    const chain = inputChain([limit, reject], expr);
    expect(closesEarly(chain)).toBe(is);
    expect(plan(chain)!.before?.position).toBe(is ? undefined : 1);
  },
);

const openings: Opening[] = [
  { hook: "input", mark: [16, 255] },
  ...portOpenings(["192.0.2.1"], [{ ip: "10.244.0.1", protocol: "udp", port: 8472 }]),
  ...linkOpenings("c0a1b*"),
  ...["10.5.0.0/16", "fd00:5::/48"].flatMap(cidrOpenings),
];

test("nftables gets a rule for each opening of the chain's hook, and finds those rules again", () => {
  const commands = commandsOf("inet f i", planChange(inputChain(), openings, "tag")!, "tag");
  expect(commands.map((command) => command.split(" counter accept comment")[0])).toEqual([
    "add rule inet f i meta mark & 255 == 16",
    "add rule inet f i ip saddr 192.0.2.1 ip daddr 10.244.0.1 udp dport 8472",
    'add rule inet f i iifname "c0a1b*"',
  ]);
  const rules = commands.map((command, handle) => ({
    rule: { chain: "i", handle, comment: command.split('"').at(-2), expr: [{ accept: null }] },
  }));
  const [listed] = chainsOf({ nftables: [{ chain: input }, ...rules] });
  expect(planChange(listed!, openings, "tag")).toBeUndefined();
});

test.each([
  ["inet", ["add rule inet f i meta nfproto ipv4 meta mark & 255 == 16"]],
  ["ip", ["add rule ip f i meta mark & 255 == 16"]],
  ["ip6", []],
])("the mark of an IPv4 cluster opens nothing for IPv6 in an %s table", (family, expected) => {
  const [chain] = chainsOf({ nftables: [{ chain: { ...input, family } }] });
  const change = planChange(chain!, [{ hook: "input", mark: [16, 255], family: "IPv4" }], "tag");
  const commands = change ? commandsOf(chain!.title, change, "tag") : [];
  expect(commands.map((command) => command.split(" counter")[0])).toEqual(expected);
});

test("a CIDR is let through where packets are forwarded, in the tables of its family", () => {
  const [chain] = chainsOf({ nftables: [{ chain: { ...input, family: "ip6", hook: "forward" } }] });
  const commands = commandsOf(chain!.title, planChange(chain!, openings.slice(-4), "tag")!, "tag");
  expect(commands.map((command) => command.split(" counter")[0])).toEqual([
    "add rule ip6 f i ip6 saddr fd00:5::/48",
    "add rule ip6 f i ip6 daddr fd00:5::/48",
  ]);
});

test("the type of an address, which nftables' JSON leaves out, is taken from its text", () => {
  const type = { xt: { type: "match", name: "addrtype" } };
  const listed: Listing = {
    nftables: [
      {
        chain: {
          family: "ip",
          table: "filter",
          name: "INPUT",
          type: "filter",
          hook: "input",
          policy: "drop",
        },
      },
      {
        rule: {
          chain: "INPUT",
          handle: 5,
          expr: [{ counter: {} }, { jump: { target: "not-local" } }],
        },
      },
      { rule: { chain: "not-local", handle: 8, expr: [type, { counter: {} }, { return: null }] } },
      { rule: { chain: "not-local", handle: 9, expr: [{ counter: {} }, { drop: null }] } },
    ],
  };
  expect(hidesAddressTypes(listed)).toBe(true);
  const insertsBefore = (of: string) =>
    plan(chainsOf(listed, `\t\tfib daddr type ${of} counter return # handle 8\n`)[0]!)!.before;
  expect(insertsBefore("local")).toBeUndefined();
  expect(insertsBefore("multicast")).toMatchObject({ position: 5 });
});

test("iptables lets in the current openings, and loses the tag's other rules", () => {
  const calls = (rules: string) =>
    parseChains(`-P INPUT DROP\n-P FORWARD DROP\n-P OUTPUT DROP\n${rules}`).flatMap((chain) =>
      iptablesCommands(
        chain.name,
        planChange(chain, openings, "tag") ?? { remove: [], add: [] },
        "tag",
      ),
    );
  const added = calls("");
  expect(added.map((call) => call.join(" ").split(" -m comment")[0])).toEqual([
    "-A INPUT -m mark --mark 16/255",
    "-A INPUT -s 192.0.2.1 -d 10.244.0.1 -p udp --dport 8472",
    "-A INPUT -i c0a1b+",
    "-A FORWARD -i c0a1b+",
    "-A FORWARD -o c0a1b+",
    "-A FORWARD -s 10.5.0.0/16",
    "-A FORWARD -d 10.5.0.0/16",
    "-A OUTPUT -o c0a1b+",
  ]);
  const listed = added
    .map((call) => call.map((word) => (word.includes(" ") ? `"${word}"` : word)).join(" "))
    .join("\n");
  expect(calls(listed)).toEqual([]);
  const others = ["tag", '"tag marked"', "tag2"].map(
    (comment) => `-A INPUT -m comment --comment ${comment} -j ACCEPT`,
  );
  expect(calls([listed, ...others].join("\n")).map((call) => `${call[0]} ${call[5]}`)).toEqual([
    "-D tag",
    "-D tag marked",
  ]);
});
