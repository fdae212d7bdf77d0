import { expect, test } from "bun:test";
import { parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import type { ListedRoute } from "../../network/kernel/routes.ts";
import { tableChanges, type WireGuardNetwork, wireguardPlan } from "./wireguard-routes.ts";

const key = (byte: number) => Buffer.alloc(32, byte).toString("base64");

const planWith = (keys: (string | undefined)[], more?: Partial<WireGuardNetwork>) =>
  wireguardPlan({
    self: "n0",
    hosts: keys.map((publicKey, i) => ({
      name: `n${i}`,
      address: parseAddress(`192.0.2.${i + 1}`)!,
      publicKey,
    })),
    pools: [parseNetwork("10.244.0.0/16")],
    disabledPools: [],
    nodeNetworks: keys.map((_, i) => ({
      network: parseNetwork(`10.244.${i}.0/26`),
      host: `n${i}`,
    })),
    port: 51820,
    keepalive: 0,
    ...more,
  });

test("packets for the pods of a node are encrypted if it has a key, and rejected if it has none", () => {
  const { peers, table, problems } = planWith([key(1), key(2), undefined]);
  expect(peers).toMatchObject([
    {
      publicKey: key(2),
      endpoint: { host: "192.0.2.2", port: 51820 },
      allowedIPs: ["10.244.1.0/26"],
    },
  ]);
  expect(Object.fromEntries(table)).toEqual({
    "10.244.0.0/16": "unreachable",
    "10.244.0.0/26": "throw",
    "10.244.1.0/26": "unicast",
    "10.244.2.0/26": "unreachable",
  });
  expect(problems).toEqual([
    "no route to the pods of node n2: it has not published a WireGuard key of its own",
  ]);
});

test("nodes that publish the same key, or an invalid one, are no peers", () => {
  expect(planWith([key(1), key(2), key(2), "text", key(0)]).peers).toEqual([]);
});

test("only the routes that differ are changed", () => {
  const found = [
    { type: "unreachable", dst: "10.244.0.0/16" },
    { type: "throw", dst: "10.244.0.0/26" },
    { type: "unreachable", dst: "10.244.1.0/26" },
    { type: "throw", dst: "10.244.9.1" },
  ] as ListedRoute[];
  expect(tableChanges(7, "wg0", planWith([key(1), key(2)]).table, found)).toEqual([
    "route replace unicast 10.244.1.0/26 dev wg0 table 7",
    "route delete throw 10.244.9.1/32 table 7",
  ]);
});

test("of a disabled pool, only the blocks are routed", () => {
  const { table } = planWith([key(1), key(2), undefined], {
    disabledPools: [parseNetwork("10.244.0.0/16")],
  });
  expect(Object.fromEntries(table)).toEqual({
    "10.244.0.0/26": "throw",
    "10.244.1.0/26": "unicast",
    "10.244.2.0/26": "unreachable",
  });
});

test("a node without an address reaches its own pods, and no others", () => {
  const { table } = planWith([key(1), key(2)], { hosts: [] });
  expect([table.get("10.244.0.0/26"), table.get("10.244.1.0/26")]).toEqual([
    "throw",
    "unreachable",
  ]);
});
