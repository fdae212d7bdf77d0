import { expect, test } from "bun:test";
import { parseNetwork } from "../../../api/rules/ip.ts";
import { failsafePortsOf } from "./configuration.ts";

test("a failsafe port is TCP and open to all, unless it says otherwise", () => {
  expect(
    failsafePortsOf([{ port: 22 }, { protocol: "UDP", port: 53, net: "192.0.2.0/24" }]),
  ).toEqual([
    { protocol: "tcp", port: 22 },
    { protocol: "udp", port: 53, net: parseNetwork("192.0.2.0/24") },
  ]);
});

test("an empty list turns the failsafe ports off, and no list leaves the defaults", () => {
  expect(failsafePortsOf([])).toEqual([]);
  expect(failsafePortsOf(undefined)).toBeUndefined();
});
