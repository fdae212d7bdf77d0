import { expect, test } from "bun:test";
import { forwardingChanges, neighborChanges, type Vtep } from "./neighbors.ts";

const [a, b, c] = ["02:00:00:00:00:0a", "02:00:00:00:00:0b", "02:00:00:00:00:0c"];
const desired: Vtep[] = [
  { gateway: "10.244.1.0", mac: a, host: "192.0.2.1" },
  { gateway: "10.244.2.0", mac: b, host: "192.0.2.2" },
];

test("only neighbours that are missing, wrong or left over change", () => {
  const permanent = (dst: string, lladdr: string) => ({ dst, lladdr, state: ["PERMANENT"] });
  const found = [
    permanent("10.244.1.0", a),
    permanent("10.244.2.0", c),
    permanent("10.244.3.0", c),
    { dst: "10.244.9.9", state: ["FAILED"] },
  ];
  expect(neighborChanges("flannel.1", desired, found)).toEqual([
    `neighbour replace 10.244.2.0 lladdr ${b} dev flannel.1 nud permanent`,
    "neighbour delete 10.244.3.0 dev flannel.1",
  ]);
  expect(
    neighborChanges("flannel.1", desired, [permanent("10.244.1.0", a), permanent("10.244.2.0", b)]),
  ).toEqual([]);
});

test("each MAC address has exactly one FDB entry", () => {
  const entry = (mac: string, dst: string) => ({ mac, dst, state: "permanent" });
  const found = [
    entry(a, "192.0.2.1"),
    entry(a, "192.0.2.66"),
    entry(b, "192.0.2.9"),
    entry(c, "192.0.2.3"),
    // A learned entry, and one without a destination.
    { mac: c, dst: "192.0.2.4", state: "" },
    { mac: "33:33:00:00:00:01", state: "permanent" },
  ];
  expect(forwardingChanges("flannel.1", desired, found)).toEqual([
    `fdb delete ${a} dev flannel.1 dst 192.0.2.66 self`,
    `fdb delete ${b} dev flannel.1 dst 192.0.2.9 self`,
    `fdb delete ${c} dev flannel.1 dst 192.0.2.3 self`,
    `fdb append ${b} dev flannel.1 dst 192.0.2.2 self permanent`,
  ]);
});
