import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { MACHINE_ADDRESS_ANNOTATION } from "../../api/rules/node-join.ts";
import { peersOf } from "./peers.ts";

const cluster = {
  clusterId: "0badcafe",
  firstNode: "first",
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/16",
  clusterDomain: "local",
};
const self = { name: "self", podCidrs: ["10.244.9.0/24"] };

const node = (name: string, second: number, address: string, podCIDR: string): core.Node =>
  ({
    metadata: {
      name,
      creationTimestamp: `2026-01-01T00:00:0${second}Z`,
      annotations: { [MACHINE_ADDRESS_ANNOTATION]: address },
    },
    spec: { podCIDR },
  }) as unknown as core.Node;

test("a node gets no route for addresses that are not its own", () => {
  const all = [
    node("thief", 2, "192.0.2.2", "10.244.0.128/25"),
    node("first", 1, "192.0.2.1", "10.244.0.0/24"),
    node("outside", 3, "192.0.2.3", "10.0.0.0/8"),
    node("twin", 4, "192.0.2.4", "10.244.9.0/24"),
    node("text", 5, "192.0.2.5 dev lo", "10.244.5.0/24"),
    node("self", 6, "192.0.2.6", "10.244.9.0/24"),
  ];
  expect(peersOf(all, self, cluster).map(({ name, podCidrs }) => [name, ...podCidrs])).toEqual([
    ["first", "10.244.0.0/24"],
    ["thief"],
    ["outside"],
    ["twin"],
  ]);
});
