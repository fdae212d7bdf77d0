// Compares the effect of netlink messages with that of the nft program, in a network namespace.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { sh } from "../proxy/testing.ts";
import { lacks } from "../testing/needs.ts";
import { elementCommands, type SetChange } from "./commands.ts";
import { Nft } from "./nft.ts";
import { NftTable } from "./table.ts";

const namespace = `kubun-test-${randomBytes(3).toString("hex")}`;
const prefix = ["ip", "netns", "exec", namespace];
const nft = new Nft(prefix);

/** A set's definition, the elements to add, and those to delete again. */
interface Case {
  family: "ip" | "ip6";
  definition: string;
  add: Record<string, string>;
  drop: string[];
}

const cases: Record<string, Case> = {
  addresses: {
    family: "ip",
    definition: "{ type ipv4_addr; }",
    add: { "10.0.0.1": "", "255.255.255.255": "" },
    drop: ["10.0.0.1"],
  },
  "IPv6 addresses": {
    family: "ip6",
    definition: "{ type ipv6_addr; }",
    add: { "fd00::1": "", "::ffff:1.2.3.4": "" },
    drop: ["fd00::1"],
  },
  pairs: {
    family: "ip6",
    definition: "{ type ipv6_addr . ipv6_addr; }",
    add: { "fd00::1 . fd00::1": "", "fd00::2 . fd00::2": "" },
    drop: ["fd00::2 . fd00::2"],
  },
  "adjacent, single-address and topmost networks": {
    family: "ip",
    definition: "{ type ipv4_addr; flags interval; }",
    add: {
      "0.0.0.0/8": "",
      "10.0.0.0/24": "",
      "10.0.1.0/24": "",
      "10.0.2.0": "",
      "192.0.2.7": "",
      "255.0.0.0/8": "",
    },
    drop: ["10.0.1.0/24", "192.0.2.7"],
  },
  "IPv6 networks": {
    family: "ip6",
    definition: "{ type ipv6_addr; flags interval; }",
    add: { "fd00::/64": "", "fd00:0:0:1::/64": "", "ff00::/8": "" },
    drop: ["ff00::/8"],
  },
  verdicts: {
    family: "ip",
    definition: "{ type ipv4_addr . inet_proto . inet_service : verdict; }",
    add: {
      "10.0.0.1 . tcp . 80": "goto there",
      "10.0.0.1 . udp . 53": "drop",
      "10.0.0.1 . sctp . 65535": "jump there",
    },
    drop: ["10.0.0.1 . udp . 53"],
  },
  "ports without an address": {
    family: "ip6",
    definition: "{ type inet_proto . inet_service : verdict; }",
    add: { "tcp . 30080": "goto there", "udp . 30080": "accept" },
    drop: [],
  },
  links: {
    family: "ip",
    definition: "{ type ifname : verdict; }",
    add: { '"eth0"': "goto there", '"cni0"': "return" },
    drop: ['"eth0"'],
  },
  "places of endpoints": {
    family: "ip",
    definition:
      "{ typeof ip daddr . meta l4proto . th dport . numgen random mod 2 : ip daddr . th dport; }",
    add: {
      "10.96.0.1 . tcp . 80 . 0": "10.0.0.1 . 8080",
      "10.96.0.1 . tcp . 80 . 99": "10.0.0.2 . 8080",
    },
    drop: ["10.96.0.1 . tcp . 80 . 0"],
  },
  "IPv6 endpoint addresses and ports": {
    family: "ip6",
    definition:
      "{ typeof ip6 daddr . meta l4proto . th dport . numgen random mod 2 : ip6 daddr . th dport; }",
    add: { "fd96::1 . sctp . 80 . 1": "fd00::1 . 8080" },
    drop: [],
  },
};

const many = Object.fromEntries(
  Array.from({ length: 320 }, (_, i) => [`10.${i >> 8}.${i & 255}.0/24`, ""]),
);
cases["more than a message holds"] = {
  family: "ip",
  definition: "{ type ipv4_addr; flags interval; }",
  add: many,
  drop: Object.keys(many).slice(1),
};

/** Fails instead of falling back to the nft program. */
class NoProgram extends Nft {
  override async apply(script: string): Promise<void> {
    throw new Error(`left to the program: ${script}`);
  }
}
const carryOut = (elements: readonly SetChange[]) =>
  new NoProgram(prefix).applyScripts([
    {
      text: "",
      stages: { createsTable: false, before: "", newSetElements: [], elements, after: "" },
      recreates: false,
      sets: [],
      changes: 1,
      commit() {},
    },
  ]);

describe.skipIf(lacks("root", "ip", "nft"))("set elements over netlink", () => {
  beforeAll(() => sh("ip", "netns", "add", namespace));
  afterAll(() => sh("ip", "netns", "del", namespace));

  test("every type gives the same result as nft", async () => {
    const changes = (table: string): SetChange[] =>
      Object.values(cases).flatMap(({ family, definition, add, drop }, i) => {
        const change = { table: { family, name: table }, set: `s${i}`, definition };
        return [
          { ...change, verb: "add" as const, elements: Object.entries(add) },
          {
            ...change,
            verb: "delete" as const,
            elements: drop.map((key): [string, string] => [key, ""]),
          },
        ];
      });
    const make = (table: string) =>
      ["ip", "ip6"]
        .map((family) => `add table ${family} ${table}\nadd chain ${family} ${table} there\n`)
        .join("") +
      Object.values(cases)
        .map(
          ({ family, definition }, i) =>
            `add ${definition.includes(" : ") ? "map" : "set"} ${family} ${table} s${i} ${definition}\n`,
        )
        .join("");
    await nft.apply(make("program") + make("messages"));
    await nft.apply(elementCommands(changes("program")));
    await carryOut(changes("messages"));
    for (const family of ["ip", "ip6"] as const) {
      const expected = await nft.list({ family, name: "program" });
      expect(expected).toContain("elements = {");
      expect(
        (await nft.list({ family, name: "messages" }))?.replace(" messages ", " program "),
      ).toBe(expected!);
    }
  });

  test("a rejected element is named, and nothing is applied", async () => {
    await nft.apply(
      "add table ip t\nadd map ip t m { type ipv4_addr : verdict; }\nadd element ip t m { 10.0.0.1 : drop }\n",
    );
    const change = {
      table: { family: "ip", name: "t" },
      set: "m",
      definition: "{ type ipv4_addr : verdict; }",
    } as const;
    const before = await nft.list(change.table);
    const add = (elements: [string, string][]): SetChange => ({ ...change, verb: "add", elements });
    await expect(
      carryOut([
        add([["10.0.0.2", "drop"]]),
        {
          ...change,
          verb: "delete",
          elements: [
            ["10.0.0.1", ""],
            ["10.0.0.9", ""],
          ],
        },
      ]),
    ).rejects.toThrow(
      "nftables: delete element ip t m { 10.0.0.9 }: no such element, set or chain",
    );
    await expect(
      carryOut([
        add([
          ["10.0.0.2", "drop"],
          ["10.0.0.1", "accept"],
        ]),
      ]),
    ).rejects.toThrow("{ 10.0.0.1 }: it already exists with a different value");
    await expect(carryOut([add([["10.0.0.2", "goto nowhere"]])])).rejects.toThrow(
      "{ 10.0.0.2 }: no such",
    );
    expect(await nft.list(change.table)).toBe(before!);
  });

  test("a large table is the same whether it is created in stages or replaced atomically", async () => {
    const id = { family: "ip", name: "large" } as const;
    const base = {
      sets: { seen: "{ type ipv4_addr; }" },
      chains: [
        { name: "seen", rules: ["drop"] },
        {
          name: "in",
          hook: "filter hook input priority filter",
          rules: ["ip saddr @seen jump seen"],
        },
      ],
    };
    const elements = new Map(
      Array.from({ length: 1000 }, (_, i) => [`seen 10.0.${i >> 8}.${i & 255}`, ""]),
    );
    const make = async () => {
      const table = new NftTable(id, base);
      table.set("a", { elements });
      const script = table.script()!;
      expect(script.stages?.createsTable).toBe(true);
      await nft.applyScripts([script]);
      return (await nft.list(id))!.split("\n").sort();
    };
    const listing = await make();
    expect(listing).toContain("\t\ttype filter hook input priority 0; policy accept;");
    expect(await make()).toEqual(listing);
  });

  test("the nft program is used for unsupported types, and if netlink is unavailable", async () => {
    const change = {
      table: { family: "ip", name: "t" },
      set: "c",
      verb: "add",
      elements: [['10.0.0.1 comment "ours"', ""]],
    } as const;
    await expect(carryOut([{ ...change, definition: "{ type ipv4_addr; }" }])).rejects.toThrow(
      "left to the program",
    );
    await expect(
      carryOut([
        { ...change, definition: "{ type ether_addr; }", elements: [["00:00:00:00:00:01", ""]] },
      ]),
    ).rejects.toThrow("left to the program");
  });
});
