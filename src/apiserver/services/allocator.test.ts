import { expect, test } from "bun:test";
import { contains, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import {
  AllocationError,
  checkAddress,
  checkPort,
  pickFreeAddress,
  pickFreePort,
  staticBandSize,
} from "./allocator.ts";

test("every address except the first and the broadcast is allocated once, the upper ones first", () => {
  const network = parseNetwork("10.1.0.0/27");
  const taken = new Set<string>();
  for (let i = 0; i < 30; i++) {
    const ip = pickFreeAddress(network, (x) => taken.has(x));
    expect(taken.has(ip)).toBe(false);
    expect(contains(network, parseAddress(ip)!)).toBe(true);
    if (i < 14) expect(Number(ip.split(".")[3])).toBeGreaterThan(16);
    taken.add(ip);
  }
  expect(taken.has("10.1.0.0") || taken.has("10.1.0.31")).toBe(false);
  expect(() => pickFreeAddress(network, (x) => taken.has(x))).toThrow(AllocationError);
});

test("a requested address must be in a Service CIDR", () => {
  const networks = [parseNetwork("10.1.0.0/24"), parseNetwork("fd00::/112")];
  expect(checkAddress(networks, "10.1.0.7")).toBe("10.1.0.7");
  expect(checkAddress(networks, "fd00:0::7")).toBe("fd00::7");
  for (const bad of ["10.1.0.0", "10.1.0.255", "10.2.0.1", "fd01::1", "x"])
    expect(() => checkAddress(networks, bad)).toThrow(AllocationError);
});

test("ports come from the range, and those below it are rejected with upstream's message", () => {
  const range = { from: 30_000, to: 30_003 };
  const taken = new Set<number>();
  for (let i = 0; i < 4; i++) taken.add(pickFreePort(range, (p) => taken.has(p)));
  expect([...taken].sort()).toEqual([30_000, 30_001, 30_002, 30_003]);
  expect(() => pickFreePort(range, () => true)).toThrow("range is full");
  expect(() => checkPort(range, 80)).toThrow(
    "provided port is not in the valid range. The range of valid ports is 30000-30003",
  );
});

test("the static band is as wide as upstream's", () => {
  expect([16, 32, 256, 4096, 65_536].map((n) => staticBandSize(n))).toEqual([0, 16, 16, 256, 256]);
});
