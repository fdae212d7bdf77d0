import { expect, test } from "bun:test";
import { AUTOUPDATE, reconcileRbacObject } from "./reconcile.ts";

const metadata = { name: "a", annotations: { [AUTOUPDATE]: "true" } };

test("a default binding that refers to another role does not get the default subjects", () => {
  const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "reader" };
  const wanted = { metadata, roleRef, subjects: [{ kind: "Group", name: "everyone" }] };
  expect(reconcileRbacObject({ metadata, roleRef }, wanted)?.subjects).toEqual(wanted.subjects);
  const edited = { metadata, roleRef: { ...roleRef, name: "cluster-admin" } };
  expect(reconcileRbacObject(edited, wanted)).toBeUndefined();
});

test("a default ClusterRole gets its aggregation selector back, and keeps the user's", () => {
  const roleOf = (...labels: string[]) => ({
    metadata,
    aggregationRule: {
      clusterRoleSelectors: labels.map((key) => ({ matchLabels: { [key]: "" } })),
    },
  });
  expect(reconcileRbacObject(roleOf("own"), roleOf("default"))).toMatchObject(
    roleOf("own", "default"),
  );
});

test("a default ClusterRole that was made an aggregated one gets its rules back", () => {
  const wanted = { metadata, rules: [{ verbs: ["get"], nonResourceURLs: ["/api"] }] };
  const aggregationRule = { clusterRoleSelectors: [{ matchLabels: { own: "" } }] };
  for (const rules of [[], wanted.rules]) {
    const restored = reconcileRbacObject({ metadata, aggregationRule, rules }, wanted);
    expect(restored?.rules).toEqual(wanted.rules);
    expect(restored).not.toHaveProperty("aggregationRule");
  }
});
