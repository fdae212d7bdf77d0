import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { givenIPs, hostIPsOf, nodeIPProblem } from "./addresses.ts";

test("an unspecified --node-ip gives no address", () => {
  expect([undefined, "0.0.0.0", "::", "10.0.0.1, fd00::1"].map((ip) => givenIPs(ip))).toEqual([
    [],
    [],
    [],
    ["10.0.0.1", "fd00::1"],
  ]);
});

test("hostIPs are the first internal address, or else external one, and one of the other family", () => {
  const of = (...pairs: string[]): string[] =>
    hostIPsOf(
      pairs.map(
        (pair) => ({ type: pair.split(" ")[0], address: pair.split(" ")[1] }) as coreV1.NodeAddress,
      ),
    );
  expect(of("Hostname n")).toEqual([]);
  expect(of("ExternalIP 192.0.2.1")).toEqual(["192.0.2.1"]);
  expect(
    of("ExternalIP 192.0.2.1", "ExternalIP fd00::1", "InternalIP 10.0.0.1", "InternalIP 10.0.0.2"),
  ).toEqual(["10.0.0.1", "fd00::1"]);
});

test("--node-ip is one address or a dual-stack pair, and other text is ignored", () => {
  expect(givenIPs("eth0")).toEqual([]);
  expect(nodeIPProblem("10.0.0.1,fd00::1")).toBeUndefined();
  expect(nodeIPProblem("10.0.0.1,10.0.0.2")).toContain("a dual-stack pair");
  expect(nodeIPProblem("10.0.0.1,::")).toContain("cannot include");
});
