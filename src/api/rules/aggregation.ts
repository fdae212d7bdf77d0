// ClusterRole aggregation (pkg/controller/clusterroleaggregation).
import { deepEqual } from "../equal.ts";
import type * as rbac from "../gen/rbac/v1.ts";
import { labelSelectorAsSelector } from "./selectors.ts";

/** The rules of the selected roles, in order of role name; undefined without an aggregationRule. */
export function aggregatedRules(
  role: rbac.ClusterRole,
  all: Iterable<rbac.ClusterRole>,
): rbac.PolicyRule[] | undefined {
  const { aggregationRule } = role;
  if (!aggregationRule) return undefined;
  const others = [...all]
    .filter((r) => r.metadata.name !== role.metadata.name)
    .sort((a, b) => (a.metadata.name! < b.metadata.name! ? -1 : 1));
  const rules: rbac.PolicyRule[] = [];
  for (const selector of (aggregationRule.clusterRoleSelectors ?? []).map(labelSelectorAsSelector))
    for (const { metadata, rules: more } of others)
      if (selector.matches(metadata.labels))
        for (const rule of more ?? []) if (!rules.some((r) => deepEqual(r, rule))) rules.push(rule);
  return rules;
}
