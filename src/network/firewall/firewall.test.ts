import { describe, expect, test } from "bun:test";
import {
  closesEarly,
  dropsByDefault,
  type FirewallChain,
  MARKED,
  planChange,
  planChangeWithPruning,
  sentTo,
} from "./chains.ts";
import { iptablesCommands, parseChains } from "./legacy.ts";
import {
  chainsOf,
  commandsOf,
  firewallTables,
  hidesAddressTypes,
  type Listing,
  withAddressTypes,
} from "./nftables.ts";

const TAG = "kubun-proxy-0badcafe";
const links = ["kb-0badcafe"];
const OWN = `-A INPUT -i kb-0badcafe -m comment --comment ${TAG} -j ACCEPT`;

/** Returns the planned insertion for each chain of `iptables -S` output: "CHAIN in LINK at N". */
const changes = (printed: string) =>
  parseChains(printed, TAG).flatMap((c) =>
    iptablesCommands(c.name, planChange(c, links) ?? { remove: [], add: [] }, TAG).map((call) =>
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
    [
      "no second time",
      `-P INPUT DROP\n-A INPUT -i kb-0badcafe -m comment --comment ${TAG} -j ACCEPT`,
      [],
    ],
    [
      "again, if they have ended up behind a blocking rule",
      `-P INPUT DROP\n-A INPUT -j DROP\n-A INPUT -i kb-0badcafe -m comment --comment ${TAG} -j ACCEPT`,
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
    { rule: { chain: "FORWARD", handle: 4, expr: [{ match: {} }, { drop: null }] } },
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
  expect(firewallTables(listing)).toEqual([
    { family: "ip", table: "filter" },
    { family: "ip6", table: "filter" },
  ]);
});

test("rules of nftables go before the first that refuses all, and are found again", () => {
  const id = { family: "ip", table: "filter" };
  const forward = (l: Listing): FirewallChain =>
    chainsOf(l, TAG).find((c) => c.name === "FORWARD")!;
  expect(commandsOf(id, "FORWARD", planChange(forward(listing), links)!, TAG)).toEqual([
    'insert rule ip filter FORWARD handle 7 iifname "kb-0badcafe" counter accept comment "kubun-proxy-0badcafe"',
    'insert rule ip filter FORWARD handle 7 oifname "kb-0badcafe" counter accept comment "kubun-proxy-0badcafe"',
  ]);
  const own = ["iifname", "oifname"].map((key, i) => ({
    rule: {
      chain: "FORWARD",
      handle: 20 + i,
      comment: TAG,
      expr: [{ match: { left: { meta: { key } }, right: "kb-0badcafe" } }, { accept: null }],
    },
  }));
  const withOwnAt = (i: number) => forward({ nftables: listing.nftables.toSpliced(i, 0, ...own) });
  const denial = listing.nftables.findIndex(({ rule }) => rule?.handle === 4);
  expect(planChange(withOwnAt(denial + 1), links)).toBeUndefined();
  expect(planChange(withOwnAt(denial), links)).toMatchObject({
    remove: [{ position: 20 }, { position: 21 }],
    before: { position: 7 },
  });
  const behind = planChange(forward({ nftables: [...listing.nftables, ...own] }), links)!;
  expect(commandsOf(id, "FORWARD", behind, TAG).slice(2)).toEqual([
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
  expect(closesEarly(parseChains(`-P INPUT DROP\n-A INPUT ${rules}`, TAG)[0]!)).toBe(isReported);
});

test.each([
  ["-P INPUT DROP", true],
  ["-P INPUT ACCEPT\n-A INPUT -j DROP", true],
  ["-P INPUT ACCEPT\n-A INPUT -p tcp -j REJECT", true],
  ["-P INPUT ACCEPT\n-A INPUT -s 10.0.0.5/32 -j DROP", false],
  ["-P INPUT ACCEPT\n-A INPUT -p udp -j REJECT\n-A INPUT -s 10.0.0.5/32 -j DROP", false],
])("the chain %j drops by default: %p", (printed, drops) => {
  expect(dropsByDefault(parseChains(printed, TAG)[0]!)).toBe(drops);
});

const match = (left: object, right: unknown, op = "==") => ({ match: { op, left, right } });
const [reject, drop, limit] = [{ reject: {} }, { drop: null }, { limit: { rate: 5 } }];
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
  return chainsOf({ nftables: [{ chain: input }, ...rules] }, TAG)[0]!;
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
  ["a drop of floods", [{ limit: { rate: 5, inv: true } }, drop], false],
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
  const change = planChange(inputChain(expr, [{ counter: {} }]), links)!;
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
    expect(planChange(chain, links)!.before?.position).toBe(is ? undefined : 1);
  },
);

test("nftables accepts the marked packets and each source's port, and finds those rules again", () => {
  const peers = [MARKED, "from 192.0.2.1 to 10.244.0.1 udp 8472", sentTo("kb-1")];
  const change = planChange(inputChain(), peers)!;
  const commands = commandsOf({ family: "inet", table: "f" }, "i", change, "tag");
  expect(commands).toEqual([
    'add rule inet f i meta mark & 4026531920 == 2684354640 counter accept comment "tag marked 0xa0000050"',
    `add rule inet f i ip saddr 192.0.2.1 ip daddr 10.244.0.1 udp dport 8472 counter accept comment "tag ${peers[1]}"`,
  ]);
  const rules = commands.map((command, handle) => ({
    rule: { chain: "i", handle, comment: command.split('"')[1], expr: [{ accept: null }] },
  }));
  const [listed] = chainsOf({ nftables: [{ chain: input }, ...rules] }, "tag");
  expect(planChangeWithPruning(listed!, peers)).toBeUndefined();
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
  const stops = (of: string) =>
    chainsOf(
      withAddressTypes(
        listed,
        `\t\tfib daddr type ${of} counter packets 0 bytes 0 return # handle 8\n`,
      ),
      TAG,
    )[0]!.rules[0]!.blocksAll;
  expect(stops("local")).toBe(false);
  expect(stops("multicast")).toBe(true);
});

test("networks are let through where packets are forwarded, in the tables of their family", () => {
  const network = "10.5.0.0/16";
  const peers = [network, "fd00:5::/48"];
  const drops = (
    hook: FirewallChain["hook"],
    family: "IPv4" | "IPv6",
    rules: FirewallChain["rules"] = [],
  ): FirewallChain => ({
    name: hook.toUpperCase(),
    hook,
    families: [family],
    hasDropPolicy: true,
    rules,
  });
  expect(planChange(drops("input", "IPv4"), peers)).toBeUndefined();
  const legacy = iptablesCommands(
    "FORWARD",
    planChange(drops("forward", "IPv4"), peers)!,
    "flannel",
  );
  expect(legacy.map((call) => call.slice(0, 4).join(" "))).toEqual([
    `-A FORWARD -s ${network}`,
    `-A FORWARD -d ${network}`,
  ]);
  const printed = `-P FORWARD DROP\n${legacy.map((call) => call.join(" ")).join("\n")}`;
  expect(planChange(parseChains(printed, "flannel")[0]!, peers)).toBeUndefined();

  const id = { family: "ip6", table: "filter" };
  expect(
    commandsOf(id, "FORWARD", planChange(drops("forward", "IPv6"), peers)!, "flannel"),
  ).toEqual([
    'add rule ip6 filter FORWARD ip6 saddr fd00:5::/48 counter accept comment "flannel"',
    'add rule ip6 filter FORWARD ip6 daddr fd00:5::/48 counter accept comment "flannel"',
  ]);
  const listed = ["saddr", "daddr"].map((field, i) => ({
    rule: {
      chain: "FORWARD",
      handle: 30 + i,
      comment: "flannel",
      expr: [
        {
          match: {
            op: "==",
            left: { payload: { protocol: "ip6", field } },
            right: { prefix: { addr: "fd00:5::", len: 48 } },
          },
        },
        { accept: null },
      ],
    },
  }));
  const chain = {
    family: "ip6",
    table: "filter",
    name: "FORWARD",
    type: "filter",
    hook: "forward",
    policy: "drop",
  };
  expect(
    planChange(chainsOf({ nftables: [{ chain }, ...listed] }, "flannel")[0]!, peers),
  ).toBeUndefined();
});

test("an interface prefix needs only one rule", () => {
  const drops: FirewallChain = {
    name: "FORWARD",
    hook: "forward",
    families: ["IPv4"],
    hasDropPolicy: true,
    rules: [],
  };
  const calls = iptablesCommands("FORWARD", planChange(drops, ["c0a1b*"])!, "tag");
  expect(calls.map((call) => call.slice(0, 4).join(" "))).toEqual([
    "-A FORWARD -i c0a1b+",
    "-A FORWARD -o c0a1b+",
  ]);
  const printed = `-P FORWARD DROP\n${calls.map((call) => call.join(" ")).join("\n")}`;
  expect(planChange(parseChains(printed, "tag")[0]!, ["c0a1b*"])).toBeUndefined();
});

test("iptables lets in the current peers, and loses the rules of the others", () => {
  const peers = [MARKED, sentTo("kb-1"), "from 192.0.2.1 udp 8472"];
  const calls = (rules: string) =>
    parseChains(`-P INPUT DROP\n-P FORWARD DROP\n-P OUTPUT DROP\n${rules}`, "tag").flatMap(
      (chain) =>
        iptablesCommands(
          chain.name,
          planChangeWithPruning(chain, peers) ?? { remove: [], add: [] },
          "tag",
        ),
    );
  const added = calls("");
  expect(added.map((call) => call.join(" ").split(" -m comment")[0])).toEqual([
    "-A INPUT -m mark --mark 2684354640/4026531920",
    "-A INPUT -s 192.0.2.1 -p udp --dport 8472",
    "-A FORWARD -m mark --mark 2684354640/4026531920",
    "-A OUTPUT -o kb-1",
  ]);
  const listed = added
    .map((call) => call.map((word) => (word.includes(" ") ? `"${word}"` : word)).join(" "))
    .join("\n");
  expect(calls(listed)).toEqual([]);
  const stale = '-A INPUT -s 192.0.2.7/32 -m comment --comment "tag from 192.0.2.7" -j ACCEPT';
  expect(calls(`${listed}\n${stale}`).map((call) => call.slice(0, 4).join(" "))).toEqual([
    "-D INPUT -s 192.0.2.7/32",
  ]);
});
