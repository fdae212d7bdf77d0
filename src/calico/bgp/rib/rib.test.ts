import { describe, expect, test } from "bun:test";
import { bytesOf, formatNetwork, networkOf, parseNetwork } from "../../../api/rules/ip.ts";
import { seed, seeded } from "../../../testing/seed.ts";
import type { Attributes } from "../model/attributes.ts";
import { address } from "../testing.ts";
import { type Candidate, type Source, selectBestPaths } from "./decision.ts";
import { DirtySet } from "./dirty-set.ts";
import { Fib } from "./fib.ts";
import { Prefixes } from "./prefixes.ts";
import { Rib } from "./rib.ts";
import { SharedAttributes } from "./shared-attributes.ts";

test("prefixes keep their IDs while they are referenced", () => {
  for (const family of [0, 1] as const) {
    const random = seeded();
    const table = new Prefixes(family, seed);
    const model = new Map<string, number>();
    for (let i = 0; i < 8000; i++) {
      const width = family === 0 ? 32 : 128;
      const value = (BigInt(Math.floor(random() * 3000)) << BigInt(width - 12)) | 5n;
      const network = networkOf(
        { family: family === 0 ? "IPv4" : "IPv6", value },
        Math.floor(random() * (width + 1)),
      );
      // Bits beyond the length are ignored.
      const bytes = bytesOf({ family: network.family, value });
      const text = formatNetwork(network);
      const known = model.get(text);
      if (known !== undefined && random() < 0.5) {
        table.release(known);
        model.delete(text);
      } else if (known === undefined) {
        const id = table.add(bytes, 0, network.prefix);
        table.retain(id);
        model.set(text, id);
      }
    }
    for (const [text, id] of model) expect([seed, table.textOf(id)]).toEqual([seed, text]);
    expect([table.count, new Set(model.values()).size]).toEqual([model.size, model.size]);
  }
});

test("dirty IDs are visited in order, including those added meanwhile", () => {
  const marks = new DirtySet();
  for (const id of [5000, 3, 64, 3]) marks.add(id);
  const found: number[] = [];
  marks.drain((id) => {
    found.push(id);
    if (id === 64) marks.add(1);
    return found.length < 3;
  });
  expect([found, marks.isEmpty]).toEqual([[3, 64, 1], false]);
  marks.drain((id) => found.push(id) > 0);
  expect([found, marks.isEmpty]).toEqual([[3, 64, 1, 5000], true]);
});

const source = (kind: Source["kind"], ip: string, overrides: Partial<Source> = {}): Source => ({
  kind,
  identifier: Buffer.from(address(ip)).readUInt32BE(0),
  address: address(ip),
  isReflectorClient: false,
  ...overrides,
});
const attributes = (overrides: Partial<Attributes> = {}): Attributes => ({
  origin: 0,
  asPath: [{ type: 2, ases: [100] }],
  nextHop: address("10.0.0.1"),
  ...overrides,
});

describe("the decision process", () => {
  const base: Candidate = {
    attributes: attributes(),
    source: source("external", "10.0.0.9"),
    cost: 10,
  };
  const other = (
    overrides: Partial<Attributes>,
    from: Partial<Source> = {},
    cost = 10,
  ): Candidate => ({
    attributes: { ...base.attributes, ...overrides },
    source: { ...base.source, ...from },
    cost,
  });
  const path = (...ases: number[]) => [{ type: 2, ases }];

  test("selects the best path by each step of RFC 4271 section 9.1.2.2", () => {
    const better: [string, Candidate][] = [
      ["this host's own", other({ localPref: 1 }, { kind: "local" })],
      ["higher local preference", other({ localPref: 101, asPath: path(1, 2, 3) })],
      ["shorter path", other({ asPath: path(), origin: 2 })],
      ["lower MED of the same neighbour", { ...other({}), attributes: { ...base.attributes } }],
      ["nearer next hop", other({}, {}, 9)],
      ["lower identifier", other({}, { identifier: 1 })],
      ["lower address", other({}, { address: address("10.0.0.8") })],
    ];
    better[3]![1] = other({ med: 0 });
    const worse = { ...base, attributes: { ...base.attributes, med: 5 } };
    for (const [name, candidate] of better) {
      const competitor = name.includes("MED") ? worse : base;
      for (const order of [
        [candidate, competitor],
        [competitor, candidate],
      ])
        expect([name, selectBestPaths(order)[0] === candidate]).toEqual([name, true]);
    }
  });

  test("compares MED only among routes of the same neighbouring AS", () => {
    const [a, b] = [
      other({ med: 9, asPath: path(1) }, { identifier: 1 }),
      other({ med: 1, asPath: path(2) }),
    ];
    expect(selectBestPaths([b, a])[0]).toBe(a);
  });

  test("prefers eBGP routes, and then the shorter CLUSTER_LIST", () => {
    const internal = other({}, { kind: "internal", identifier: 1 });
    expect(selectBestPaths([internal, base])[0]).toBe(base);
    const once = other(
      { originatorId: 7, clusterList: [1] },
      { kind: "internal", address: address("10.0.0.200") },
    );
    const twice = other(
      { originatorId: 7, clusterList: [1, 2] },
      { kind: "internal", address: address("10.0.0.1") },
    );
    expect(selectBestPaths([twice, once])[0]).toBe(once);
  });

  test("returns all paths that only the final tie-breakers distinguish", () => {
    const [a, b, far] = [
      other({ nextHop: address("10.0.0.3") }),
      other({ nextHop: address("10.0.0.2") }, { identifier: 1 }),
      other({}, {}, 99),
    ];
    expect(selectBestPaths([a, far, b])).toEqual([b, a]);
  });
});

function tables() {
  const shared = new SharedAttributes();
  const sources = [
    source("local", "0.0.0.0"),
    source("local", "0.0.0.0"),
    source("internal", "10.0.0.2"),
    source("internal", "10.0.0.3"),
  ];
  const rib = new Rib(0, 1, shared, (n) => sources[n]!);
  const fib = new Fib(rib, shared, { priority: 1024, maxPaths: 8 });
  const place = (third: number) => ({ bytes: Uint8Array.of(10, 1, third, 0), at: 0, length: 24 });
  const announce = (from: number, third: number, hop: string) => {
    const id = shared.add(attributes({ nextHop: address(hop) }));
    rib.announce(from, place(third), 0, id, id, 0);
    shared.release(id);
    for (const fresh of shared.hops.takeUnresolved())
      Object.assign(fresh, { gateways: [{ gateway: fresh.address, link: 2, name: "eth0" }] });
  };
  /** Returns the pending kernel changes. */
  const changes = () => {
    rib.decide((prefix) => fib.markDirty(prefix));
    return fib.takeChanges(100).map(({ prefix, before, after }) => {
      const text = (target: typeof before) =>
        target?.gateways.map(({ gateway }) => gateway.join(".")).join("+") ?? "-";
      return `${rib.prefixes.textOf(prefix)} ${text(before)} → ${text(after)}`;
    });
  };
  return { shared, rib, fib, place, announce, changes };
}

test("the kernel only gets differences, with all equal-cost gateways", () => {
  const { rib, place, announce, changes } = tables();
  announce(2, 1, "10.0.0.2");
  expect(changes()).toEqual(["10.1.1.0/24 - → 10.0.0.2"]);
  announce(2, 1, "10.0.0.2");
  expect(changes()).toEqual([]);
  announce(3, 1, "10.0.0.3");
  expect(changes()).toEqual(["10.1.1.0/24 10.0.0.2 → 10.0.0.2+10.0.0.3"]);
  rib.withdraw(2, place(1), 0);
  expect(changes()).toEqual(["10.1.1.0/24 10.0.0.2+10.0.0.3 → 10.0.0.3"]);
  rib.withdraw(3, place(1), 0);
  expect(changes()).toEqual(["10.1.1.0/24 10.0.0.3 → -"]);
});

test("a resync undoes other programs' changes to the kernel's routes", () => {
  const { rib, fib, place, announce, changes } = tables();
  for (const third of [1, 2, 3]) announce(2, third, "10.0.0.2");
  changes();
  const number = (third: number) => rib.prefixes.add(place(third).bytes, 0, 24);
  const to = (hop: string, priority = 1024) => ({
    priority,
    gateways: [{ gateway: address(hop), link: 2, name: "eth0" }],
  });
  // The dump has a correct, a wrong, a missing, an extra and a duplicate route.
  const listed = [
    { prefix: number(1), target: to("10.0.0.2") },
    { prefix: number(1), target: to("10.0.0.2", 5) },
    { prefix: number(2), target: to("10.0.0.66") },
    { prefix: number(9), target: to("10.0.0.2") },
  ];
  expect(fib.loadKernelRoutes(listed).map(({ before }) => before?.priority)).toEqual([5]);
  expect(changes()).toEqual([
    "10.1.2.0/24 10.0.0.66 → 10.0.0.2",
    "10.1.3.0/24 - → 10.0.0.2",
    "10.1.9.0/24 10.0.0.2 → -",
  ]);
});

test("routes in excluded networks are skipped, and installed when the exclusion ends", () => {
  const { fib, announce, changes } = tables();
  for (const third of [1, 2]) announce(2, third, "10.0.0.2");
  fib.exclude([parseNetwork("10.1.1.0/24")]);
  expect(changes()).toEqual(["10.1.2.0/24 - → 10.0.0.2"]);
  fib.exclude([]);
  expect(changes()).toEqual(["10.1.1.0/24 - → 10.0.0.2"]);
});

test("nothing is left of routes that are gone", () => {
  const { shared, rib, announce, changes } = tables();
  const before = shared.count;
  for (let third = 0; third < 200; third++) announce(2 + (third % 2), third, `10.0.0.${third + 1}`);
  changes();
  changes();
  for (const from of [2, 3]) expect(rib.removeRoutesFrom(from)).toBe(100);
  changes();
  changes();
  expect([shared.count, rib.prefixes.count, rib.selectedCount]).toEqual([before, 0, 0]);
});
