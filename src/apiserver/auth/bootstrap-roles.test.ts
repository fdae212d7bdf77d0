import { expect, test } from "bun:test";
import { FeatureGates } from "../../api/features/gates.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { bootstrapRbac } from "./bootstrap-roles.ts";
import { uncoveredRules } from "./covers.ts";
import { CONTROLLER_ROLE_PREFIX } from "./roles/by-version.ts";

const rolesOf = (version: "1.35" | "1.36" | "1.37" | "1.38"): rbac.ClusterRole[] =>
  bootstrapRbac(new FeatureGates({}, version)).filter(
    ({ kind }) => kind === "ClusterRole",
  ) as rbac.ClusterRole[];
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
