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
