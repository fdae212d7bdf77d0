import { expect, test } from "bun:test";
import { reversePathCheck, routedSources } from "./reverse-path.ts";

const routes = [
  ["unicast", "cali1", "10.0.0.1"],
  ["unicast", "cali1", "fd00::1"],
  ["local", "cali1", "10.0.0.2"],
  ["unicast", "br0", "10.1.0.0/24"],
  ["unicast", "eth0", "10.2.0.1"],
].map(([type, dev, dst]) => ({
  type: type!,
  dev,
  dst: dst!,
  protocol: "boot",
  flags: [],
  table: "main",
}));

test.each([
  ["cali*", "iifname . ip saddr", '"cali1" . 10.0.0.1'],
  ["br0", "ip saddr", "10.1.0.0/24"],
])("without fib, a packet from %s needs a source that is routed there", (bridge, key, source) => {
  expect(reversePathCheck({ ip: "ip", address: "ipv4_addr" }, bridge, true).rule).toBe(
    `iifname "${bridge}" ${key} != @routed-sources drop`,
  );
  expect([...routedSources("IPv4", bridge, routes).elements!.keys()]).toEqual([
    `routed-sources ${source}`,
  ]);
});
