import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import type { Family } from "../api/rules/ip.ts";
import { Maglev } from "../network/maglev/maglev.ts";
import type { Nft } from "../network/nft.ts";
import { udpFrontends } from "./conntrack.ts";
import { FamilyTable, type FamilyTableOptions } from "./family-table.ts";
import { service, slice } from "./testing.ts";

const maglev = new Maglev();
const localNode = { node: "n1" };
const newTable = (family: Family = "IPv4", options: Partial<FamilyTableOptions> = {}) =>
  new FamilyTable(family, {
    name: "t",
    podCidrs: [],
    maglev,
    loadBalancing: "auto",
    localhostNodePorts: true,
    ...options,
  });
const serving = (...ports: core.ServicePort[]) => service("s", { clusterIP: "10.96.0.1", ports });

async function scriptOf(table: FamilyTable): Promise<string> {
  let text = "";
  await table.apply({
    applyScripts: async (scripts: unknown) => {
      text = JSON.stringify(scripts);
    },
  } as Nft);
  return text;
}

test("a node gets an IPv6 table only once something uses IPv6", async () => {
  const table = newTable("IPv6", { podCidrs: ["10.0.0.0/8"] });
  table.setNetworks({ serviceCidrs: ["10.96.0.0/16"], hostRoutedCidrs: [] });
  table.set("s", serving({ port: 80 }), [], localNode);
  expect(await scriptOf(table)).toBe("");
  table.setNetworks({ serviceCidrs: ["fd00::/112"], hostRoutedCidrs: [] });
  const script = await scriptOf(table);
  expect(script).toContain("fd00::/112");
  expect(script).not.toContain("127.0.0");
  expect(newTable("IPv6", { podCidrs: ["fd01::/64"] }).needed).toBe(true);
});

test.each<[string, (table: FamilyTable) => boolean, boolean]>([
  ["is deleted", (table) => !table.matchesBaseline(undefined), true],
  ["is flushed", (table) => table.isFlushed({ isFlushed: () => true } as unknown as Nft), true],
  ["is intact", (table) => table.isFlushed({ isFlushed: () => false } as unknown as Nft), false],
])(
  "when the table %s, its rules and UDP flows are renewed accordingly",
  async (_, check, isLost) => {
    const table = newTable();
    table.set(
      "tcp",
      service("tcp", { clusterIP: "10.96.0.2", ports: [{ port: 80 }] }),
      [],
      localNode,
    );
    table.set("udp", serving({ port: 53, protocol: "UDP" }), [], localNode);
    await scriptOf(table);
    expect(table.takeUdpChanges()).toHaveLength(1);
    expect(check(table)).toBe(isLost);
    expect((await scriptOf(table)).includes("10.96.0.2")).toBe(isLost);
    expect(
      table
        .takeUdpChanges()
        .flat()
        .map(({ port }) => port),
    ).toEqual(isLost ? [53] : []);
  },
);

test("only the UDP ports of a changed Service have flows to clear", () => {
  const table = newTable();
  const mixed = serving(
    { name: "a", port: 80, nodePort: 30080 },
    { name: "b", port: 53, nodePort: 30053, protocol: "UDP" },
    { name: "c", port: 54, protocol: "UDP" },
  );
  table.set("s", mixed, [], localNode);
  const { addresses, nodePorts } = udpFrontends(table.takeUdpChanges());
  expect([...addresses.keys(), ...nodePorts.keys()]).toEqual([
    "10.96.0.1:53",
    "10.96.0.1:54",
    30053,
  ]);
  table.set("s", mixed, [], localNode);
  expect(table.takeUdpChanges()).toEqual([]);
  table.set("s", undefined, [], localNode);
  expect(
    table
      .takeUdpChanges()
      .flat()
      .map(({ port }) => port),
  ).toEqual([53, 54]);
});

test("a table of over 1,000 Services is too large to list (kubernetes#138571)", () => {
  const table = newTable();
  for (let port = 1; port <= 1001; port++) table.set(`s${port}`, serving({ port }), [], localNode);
  expect(table.isLarge).toBe(true);
  table.set("s1", undefined, [], localNode);
  expect(table.isLarge).toBe(false);
});

test("a port's endpoints have its name, protocol and family, and a stable order", () => {
  const table = newTable();
  const http = (port: number) => [{ name: "http", port }];
  const slices = [
    slice("s", [{ ip: "10.0.0.3" }, { ip: "10.0.0.2", ready: false }], http(81)),
    slice("s", [{ ip: "10.0.0.3", ready: false }, { ip: "10.0.0.2" }, { ip: "invalid" }], http(81)),
    slice("s", [{ ip: "10.0.0.3" }], http(80)),
    slice(
      "s",
      [{ ip: "10.0.0.4" }],
      [
        { name: "other", port: 80 },
        { name: "http", port: 80, protocol: "UDP" },
      ],
    ),
    { ...slice("s", [{ ip: "10.0.0.5" }], http(80)), addressType: "FQDN" as const },
  ];
  table.set("s", serving(...http(80)), slices, localNode);
  expect(table.ports[0]!.cluster.map(({ ip, port }) => `${ip}:${port}`)).toEqual([
    "10.0.0.2:81",
    "10.0.0.3:80",
    "10.0.0.3:81",
  ]);
});

test("a new address of the node changes the table once", () => {
  const table = newTable();
  const routes = [
    { type: "local", dst: "192.0.2.1", table: "local", protocol: "kernel", flags: [] },
  ];
  expect([table.setLocalNetworks(routes), table.setLocalNetworks(routes)]).toEqual([true, false]);
});
