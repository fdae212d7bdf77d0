import { expect, test } from "bun:test";
import {
  includesLocalhostExplicitly,
  nodePortNetworks,
  parseNodePortAddresses,
} from "./node-port-addresses.ts";

const families = ["IPv4", "IPv6"] as const;

test.each<[string, string[][], boolean[]]>([
  ["primary", [["10.0.0.1/32"], ["fd00::1/128"]], [false, false]],
  ["all", [["0.0.0.0/0"], ["::/0"]], [false, false]],
  [
    "primary,localhost",
    [
      ["10.0.0.1/32", "127.0.0.0/8"],
      ["fd00::1/128", "::1/128"],
    ],
    [true, true],
  ],
  ["127.0.0.1/32", [["127.0.0.1/32"], ["::/0"]], [true, false]],
  ["127.0.0.2/32,::1/128", [["127.0.0.2/32"], ["::1/128"]], [false, true]],
])("%s", (text, networks, isNamed) => {
  const list = parseNodePortAddresses(text);
  expect(
    families.map((family) => nodePortNetworks(list, family, ["10.0.0.1", "fd00::1", "10.0.0.2"])),
  ).toEqual(networks);
  expect(families.map((family) => includesLocalhostExplicitly(list, family))).toEqual(isNamed);
});

test("no address is the primary one until the node has one", () =>
  expect(nodePortNetworks(["primary"], "IPv4")).toEqual([]));

test("the list has CIDRs and keywords", () =>
  expect(() => parseNodePortAddresses("10.0.0.1")).toThrow("must be a valid CIDR"));
