import { expect, test } from "bun:test";
import { isReservedNodeLabel } from "./node-labels.ts";

test.each([
  "node-restriction.kubernetes.io/pool",
  "team.node-restriction.kubernetes.io/pool",
  "node-role.kubernetes.io/control-plane",
  "kubernetes.io/role",
  "k8s.io/role",
  "a.k8s.io/role",
  "othernode.kubernetes.io/pool",
])("a kubelet may not set the label %s", (label) => {
  expect(isReservedNodeLabel(label)).toBe(true);
});

test.each([
  "rack",
  "kubernetes.io",
  "kubernetes.ios",
  "example.com/rack",
  "notkubernetes.io/role",
  "kubernetes.io/hostname",
  "topology.kubernetes.io/zone",
  "node.kubernetes.io/pool",
  "team.kubelet.kubernetes.io/pool",
])("a kubelet may set the label %s", (label) => {
  expect(isReservedNodeLabel(label)).toBe(false);
});
