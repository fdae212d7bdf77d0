import { expect, test } from "bun:test";
import type * as rbac from "../gen/rbac/v1.ts";
import { aggregatedRules } from "./aggregation.ts";

const rule = (resource: string): rbac.PolicyRule => ({
  verbs: ["get"],
  apiGroups: [""],
  resources: [resource],
});
const role = (
  name: string,
  labels: Record<string, string>,
  ...resources: string[]
): rbac.ClusterRole => ({
  metadata: { name, labels },
  rules: resources.map(rule),
});

test("an aggregated role has each rule of those that it selects once, and none of its own", () => {
  const whole: rbac.ClusterRole = {
    ...role("whole", { part: "yes" }, "secrets"),
    aggregationRule: {
      clusterRoleSelectors: [{ matchLabels: { part: "yes" } }, { matchLabels: { more: "yes" } }],
    },
  };
  const others = [
    role("b", { part: "yes" }, "pods", "nodes"),
    role("a", { part: "yes" }, "pods"),
    role("c", { more: "yes" }, "services"),
  ];
  expect(aggregatedRules(whole, [whole, ...others, role("d", {}, "events")])).toEqual(
    ["pods", "nodes", "services"].map(rule),
  );
  expect(aggregatedRules(others[0]!, others)).toBeUndefined();
});
