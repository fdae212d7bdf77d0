import { expect, test } from "bun:test";
import { formatNetwork, parseNetwork } from "../../api/rules/ip.ts";
import { protocolFor, reservedCidrsIn } from "./pod-network.ts";

test("a cluster picks an unused route protocol, and finds it again", () => {
  const [ours, theirs] = [[parseNetwork("10.1.0.0/16")], [parseNetwork("10.2.0.0/16")]];
  const first = protocolFor("00000001", theirs, []);
  const taken = [{ dst: "10.2.3.0/26", type: "blackhole", protocol: String(first) }];
  const second = protocolFor("00000001", ours, taken);
  expect([first, second]).toEqual([109, 110]);
  const both = [
    ...taken,
    { dst: "10.1.9.0/26", protocol: String(second) },
    { dst: "default", protocol: "static" },
  ];
  expect([protocolFor("00000001", ours, both), protocolFor("00000001", theirs, both)]).toEqual([
    second,
    first,
  ]);
});

test("the first node's addresses and its bridge's broadcast address are reserved", () => {
  expect(reservedCidrsIn(parseNetwork("10.244.0.0/16")).map(formatNetwork)).toEqual([
    "10.244.0.0/26",
    "10.244.0.255/32",
  ]);
  expect(reservedCidrsIn(parseNetwork("fd44::/56")).map(formatNetwork)).toEqual(["fd44::/122"]);
});
