import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { parseNetwork } from "../../api/rules/ip.ts";
import { entryNodeOf, routableIps } from "./core.ts";

const service = (externalTrafficPolicy: "Cluster" | "Local"): core.Service => ({
  metadata: {},
  spec: { type: "LoadBalancer", externalTrafficPolicy },
  status: {
    loadBalancer: { ingress: [{ ip: "10.96.1.1" }, { ip: "192.0.2.1" }, { hostname: "a" }] },
  },
});

test("a status cannot route an address outside the cluster's networks", () => {
  expect(routableIps(service("Cluster"), [parseNetwork("10.96.0.0/16")])).toEqual(["10.96.1.1"]);
});

test("traffic enters at a Ready node, which for externalTrafficPolicy Local has an endpoint", () => {
  const nodes = ["Unknown", "True", "True"].map(
    (status, i) =>
      ({
        metadata: { name: `n${i}` },
        status: { conditions: [{ type: "Ready", status }] },
      }) as core.Node,
  );
  const endpoints = [1, 2].map((i) => ({
    addresses: [],
    nodeName: `n${i}`,
    conditions: { ready: i === 2 },
  }));
  const slices = [{ metadata: {}, addressType: "IPv4" as const, endpoints }];
  expect(entryNodeOf(service("Cluster"), nodes, slices)).toBe(1);
  expect(entryNodeOf(service("Local"), nodes, slices)).toBe(2);
});
