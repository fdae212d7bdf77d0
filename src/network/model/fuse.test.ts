import { expect, test } from "bun:test";
import { clusterFuse, type FusePolicy, machineFuse } from "./fuse.ts";
import { modelOf } from "./testing.ts";

const lines = (policies: FusePolicy[]): string[] =>
  policies.map((p) => `${p.action} ${p.selector}`);

test("the machine's fuse closes 127.0.0.1, and forwarding if that was off", () => {
  const loopback = ["allow src 127.0.0.0/8 dst 127.0.0.0/8 dir in", "block dst 127.0.0.0/8 dir in"];
  expect(lines(machineFuse(modelOf()))).toEqual([...loopback, "block dst 0.0.0.0/0 dir fwd"]);
  expect(lines(machineFuse(modelOf({ wasRouter: true })))).toEqual(loopback);
  expect(lines(machineFuse(modelOf({ families: ["IPv6"] })))).toEqual(["block dst ::/0 dir fwd"]);
});

test("a cluster's fuse closes its CIDRs, and its metrics on an address of the machine", () => {
  expect(lines(clusterFuse(modelOf({ inside: ["10.244.0.0/16"], state: { inside: [] } })))).toEqual(
    [
      "allow src 10.244.0.0/16 dir in",
      "allow src 192.0.2.1/32 dir in",
      "block dst 10.244.0.0/16 dir in",
      "block dst 10.244.0.0/16 dir fwd",
      "block dst 192.0.2.1/32 proto tcp dport 10249 dir in",
    ],
  );
});
