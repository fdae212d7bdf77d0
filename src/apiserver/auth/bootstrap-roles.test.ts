import { expect, test } from "bun:test";
import { FeatureGates } from "../../api/features/gates.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { controllerRules } from "../../controllers/table.ts";
import { bootstrapRbac, CONTROLLER_ROLE_PREFIX } from "./bootstrap-roles.ts";
import { uncoveredRules } from "./covers.ts";

const rolesOf = (version: "1.35" | "1.36" | "1.37" | "1.38"): rbac.ClusterRole[] => {
  const gates = new FeatureGates({}, version);
  const objects = bootstrapRbac(gates, controllerRules(gates));
  return objects.filter(({ kind }) => kind === "ClusterRole") as rbac.ClusterRole[];
};
const ofControllers = (roles: rbac.ClusterRole[]): rbac.PolicyRule[] =>
  roles.flatMap(({ metadata, rules }) =>
    metadata.name!.startsWith(CONTROLLER_ROLE_PREFIX) ? rules! : [],
  );

test.each(["1.36", "1.37", "1.38"] as const)(
  "the controllers' shared identity has the permissions that %s adds to any of them",
  (version) => {
    const roles = rolesOf(version);
    const added = uncoveredRules(ofControllers(rolesOf("1.35")), ofControllers(roles));
    const shared = roles.find(
      ({ metadata }) => metadata.name === "system:kube-controller-manager",
    )!;
    expect(uncoveredRules(shared.rules!, added)).toEqual([]);
    const publishes = {
      apiGroups: ["certificates.k8s.io"],
      resources: ["clustertrustbundles"],
      verbs: ["create"],
    };
    expect(uncoveredRules(shared.rules!, [publishes])).toHaveLength(version === "1.36" ? 1 : 0);
  },
);

test("a new controller's rules reach its service account and the shared identity", () => {
  const rules = [{ apiGroups: [""], resources: ["limitranges"], verbs: ["create"] }];
  const controllers = { byServiceAccount: { limits: rules }, ofManager: rules };
  const objects = bootstrapRbac(new FeatureGates({}, "1.35"), controllers);
  const named = (name: string) => objects.filter(({ metadata }) => metadata.name === name);
  expect(named("system:controller:limits")).toMatchObject([
    { rules },
    { subjects: [{ kind: "ServiceAccount", namespace: "kube-system", name: "limits" }] },
  ]);
  const [shared] = named("system:kube-controller-manager") as rbac.ClusterRole[];
  expect(uncoveredRules(shared!.rules!, rules)).toEqual([]);
});
