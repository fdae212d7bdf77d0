import { expect, test } from "bun:test";
import { routeChanges, routesTo } from "./core.ts";

test("a pod CIDR is routed through the node's InternalIP of its own family", () => {
  const addresses = [
    { type: "ExternalIP", address: "192.0.2.1" },
    { type: "InternalIP", address: "172.18.0.3" },
  ];
  const node = {
    metadata: {},
    spec: { podCIDRs: ["10.244.1.0/24", "fd00:10:244:1::/64"] },
    status: { addresses },
  };
  expect(routesTo(node)).toEqual([{ dst: "10.244.1.0/24", gateway: "172.18.0.3" }]);
});

test("the route to a deleted node is removed, and that to a node with a new IP is replaced", () => {
  const kept = { dst: "10.244.0.0/24", gateway: "172.18.0.2" };
  const found = [
    kept,
    { dst: "10.244.1.0/24", gateway: "172.18.0.3" },
    { dst: "10.244.2.0/24", gateway: "172.18.0.4" },
  ];
  expect(routeChanges([kept, { dst: "10.244.2.0/24", gateway: "172.18.0.3" }], found)).toEqual([
    "route del 10.244.1.0/24 proto 106",
    "route replace 10.244.2.0/24 via 172.18.0.3 proto 106",
  ]);
});
