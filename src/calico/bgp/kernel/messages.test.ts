import { expect, test } from "bun:test";
import { IPV4, IPV6 } from "../model/family.ts";
import { address } from "../testing.ts";
import {
  decodeLink,
  decodeRoute,
  encodeRoute,
  encodeRouteLookup,
  encodeTarget,
} from "./messages.ts";

const hop = (ip: string, link = 2) => ({ gateway: address(ip), link });
const targetOf = (gateways: ReturnType<typeof hop>[]) => ({
  priority: 9,
  gateways: gateways.map((gateway) => ({ ...gateway, name: "eth0" })),
});
const hex = (text: string) => Buffer.from(text.replaceAll(" ", ""), "hex");

test.each([
  ["10.0.0.0", []],
  ["10.0.0.0", ["192.0.2.1"]],
  ["10.0.0.0", ["fe80::1"]],
  ["10.0.0.0", ["fe80::1", "192.0.2.1"]],
  ["fd00::", ["fe80::1"]],
])("a route to %s through %j is read as it was written", (destination, hops) => {
  const family = destination.includes(":") ? IPV6 : IPV4;
  const gateways = hops.map((ip, i) => hop(ip, i + 2));
  const isBlackhole = hops.length === 0;
  const body = encodeRoute(
    family,
    address(destination),
    24,
    12,
    encodeTarget(family, targetOf(gateways)),
    isBlackhole,
  );
  expect(decodeRoute(Buffer.from(body))).toEqual({
    family,
    address: address(destination),
    length: 24,
    protocol: 12,
    priority: 9,
    table: 254,
    isBlackhole,
    isUnicast: !isBlackhole,
    gateways,
  });
  expect(decodeRoute(Buffer.from(encodeRouteLookup(address(destination))))?.family).toBe(family);
});

test.each([
  ["192.0.2.1", "0800 0500 c0000201"],
  ["fe80::1", "1600 1200 0a00 fe800000000000000000000000000001 0000"],
])("the gateway %s of an IPv4 route has the attribute of rtnetlink(7)", (ip, attribute) => {
  expect(Buffer.from(encodeTarget(IPV4, targetOf([hop(ip)])))).toEqual(
    hex(`0800 0600 09000000 ${attribute} 0800 0400 02000000`),
  );
});

test("other families, other attributes and attributes without a length are skipped", () => {
  expect(decodeRoute(Buffer.alloc(12))).toBeUndefined();
  expect(decodeRoute(hex(`02${"00".repeat(11)} 0800 0f00 e8030000 0000 0000`))?.table).toBe(1000);
  expect(
    decodeLink(hex(`00000000 01000000 ${"00".repeat(8)} 0700 0300 6c6f0000 0800 0400 dc050000`)),
  ).toEqual({ index: 1, name: "lo" });
});
