import { expect, test } from "bun:test";
import type { Model } from "../model/model.ts";
import { modelOf } from "../model/testing.ts";
import { hairpinTables } from "./hairpin.ts";

const rulesOf = (script: string, chain: string): string[] =>
  script
    .split("\n")
    .flatMap((line) => line.split(`add rule inet t ${chain} `)[1]?.split(" comment")[0] ?? []);

test("a machine whose bridges have only guests gets no table", () => {
  const model = modelOf();
  expect(hairpinTables("t", [{ ...model, roles: { ...model.roles, uplinks: ["eth1"] } }])).toEqual(
    [],
  );
});

test("an uplink's bridge sees a Service's old destination, and routing the new one", () => {
  const models: Model[] = [modelOf(), modelOf({ families: ["IPv6"] })];
  const [table, ...others] = hairpinTables("t", models);
  const { id, script, counts } = table!;
  expect([id, others]).toEqual([{ family: "inet", name: "t" }, []]);
  expect(script.split("\n").filter((line) => /^(add|delete) (table|chain)/.test(line))).toEqual([
    "add table inet t",
    "delete table inet t",
    "add table inet t",
    "add chain inet t hide { type filter hook prerouting priority 300; policy accept; }",
    'add chain inet t show-0 { type filter hook ingress device "br0" priority -500; policy accept; }',
  ]);
  const backToBridge =
    'iifname "br0" ether daddr { 02:00:00:00:00:01 } meta priority != 0:fff0 fib daddr oifname "br0"';
  expect(rulesOf(script, "hide")).toEqual(
    ["ip", "ip6"].flatMap((ip) => [
      `ct status dnat ct direction original ${backToBridge} ${ip} daddr set ct original ${ip} daddr`,
      `ct status dnat ct direction reply ${backToBridge} ${ip} daddr set ct reply ${ip} daddr`,
    ]),
  );
  expect(rulesOf(script, "show-0")).toEqual([
    "ct state invalid meta priority set 0:fff0",
    ...["ip", "ip6"].flatMap((ip) => [
      `ct status dnat ct direction original ${ip} daddr set ct reply ${ip} saddr`,
      `ct status dnat ct direction reply ${ip} daddr set ct original ${ip} saddr`,
    ]),
  ]);
  expect(counts).toEqual({ hide: 4, "show-0": 5 });
});
