import { expect, test } from "bun:test";
import type { TrackedFlow } from "../../network/conntrack.ts";
import { actionFor, type FlowAction, type FlowScan } from "./flows.ts";
import { policyGraph } from "./reach.ts";
import { DENIED_MARK } from "./rules/base.ts";

const metadata = { name: "web", namespace: "x" };
const ingress = [{ ports: [{ protocol: "UDP" as const, port: 53 }, { port: 53 }] }];
const { graph, addPod } = policyGraph({
  namespaces: [],
  serviceAccounts: [],
  endpointSlices: [],
  networkPolicies: [{ metadata, spec: { podSelector: {}, policyTypes: ["Ingress"], ingress } }],
});
addPod({ metadata, spec: { containers: [] }, status: { podIP: "10.0.0.2" } });

const scan: FlowScan = {
  graph,
  family: "IPv4",
  localAddresses: new Set(["10.0.0.1"]),
  releasedAddresses: new Set(["10.0.1.9"]),
  canMark: true,
};
const denied: TrackedFlow = {
  protocol: "udp",
  source: "10.0.1.2",
  sourcePort: 4000,
  destination: "10.96.0.2",
  destinationPort: 53,
  backend: "10.0.0.2",
  backendPort: 80,
};

test.each<[string, FlowAction, Partial<TrackedFlow>]>([
  ["a denied UDP flow", "block", {}],
  ["a blocked flow", "keep", { mark: DENIED_MARK }],
  ["a denied flow without a reply", "end", { unreplied: true }],
  ["a denied TCP connection", "suspend", { protocol: "tcp" }],
  ["a denied SYN", "end", { protocol: "tcp", unreplied: true }],
  ["a denied ping", "end", { protocol: "icmp", icmp: { id: 1, type: 8, code: 0 } }],
  ["the node's own flow", "keep", { source: "10.0.0.1" }],
  ["a flow that is allowed again", "unblock", { backendPort: 53, mark: DENIED_MARK }],
  ["another cluster's blocked flow", "keep", { backend: "10.9.0.2", mark: DENIED_MARK }],
  ["a flow to a released address", "forget", { source: "10.0.0.2", backend: "10.0.1.9" }],
  ["TCP from a released address", "keep", { protocol: "tcp", source: "10.0.1.9", backendPort: 53 }],
])("the conntrack entry of %s: %s", (_, action, changes) => {
  expect(actionFor(scan, { ...denied, ...changes })).toBe(action);
});

test("without conntrack marks, a denied UDP flow's entry is deleted", () => {
  expect(actionFor({ ...scan, canMark: false }, denied)).toBe("end");
});
