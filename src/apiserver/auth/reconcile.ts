// Reconciles stored bootstrap roles and bindings at startup. As upstream, it adds missing rules and
// keeps an administrator's additions. It also removes rules that 0.1.0 granted by mistake.
import { deepEqual } from "../../api/equal.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { aggregatedRules } from "../../api/rules/aggregation.ts";
import { uncoveredRules } from "./covers.ts";

/** Setting this annotation to "false" opts an object out. */
export const AUTOUPDATE = "rbac.authorization.kubernetes.io/autoupdate";

type RbacObject = KubeObject &
  Partial<Pick<rbac.ClusterRole, "rules" | "aggregationRule">> & {
    subjects?: readonly unknown[];
    roleRef?: rbac.RoleRef;
  };

const missing = <T>(live: readonly T[] = [], wanted: readonly T[] = []) =>
  wanted.filter((w) => !live.some((l) => deepEqual(l, w)));

const allowsAutoUpdate = ({ metadata }: KubeObject) =>
  metadata.annotations?.[AUTOUPDATE] === "true";

/**
 * The updated object, or undefined if `live` is current or opts out.
 * @param withdrawn rules to remove
 */
export function reconcileRbacObject(
  live: RbacObject,
  wanted: RbacObject,
  withdrawn: readonly rbac.PolicyRule[] = [],
): RbacObject | undefined {
  if (!allowsAutoUpdate(live)) return undefined;
  // The default subjects must not get another role.
  if (live.roleRef?.name !== wanted.roleRef?.name) return undefined;
  // The aggregation controller would replace the default rules with those of other roles.
  if (live.aggregationRule && !wanted.aggregationRule) {
    const { aggregationRule: _, ...plain } = live;
    return reconcileRbacObject(plain, wanted, withdrawn) ?? plain;
  }
  const { aggregationRule } = live;
  const liveSelectors = aggregationRule?.clusterRoleSelectors ?? [];
  const selectors = missing(liveSelectors, wanted.aggregationRule?.clusterRoleSelectors);
  const kept = missing(withdrawn, live.rules ?? []);
  // An aggregated role gets its rules from other roles.
  const rules = aggregationRule
    ? []
    : (wanted.rules ?? []).filter((rule) => uncoveredRules(kept, [rule]).length > 0);
  const subjects = missing(live.subjects, wanted.subjects);
  const labels = { ...wanted.metadata.labels, ...live.metadata.labels };
  const next = {
    ...live,
    metadata: { ...live.metadata, labels },
    ...(live.rules || rules.length ? { rules: [...kept, ...rules] } : {}),
    ...(subjects.length ? { subjects: [...(live.subjects ?? []), ...subjects] } : {}),
    ...(selectors.length > 0 && {
      aggregationRule: { clusterRoleSelectors: [...liveSelectors, ...selectors] },
    }),
    ...(wanted.aggregationRule &&
      !aggregationRule && { aggregationRule: wanted.aggregationRule, rules: wanted.rules }),
  };
  return deepEqual(next, live) ? undefined : next;
}

/**
 * In 0.1.0, the user-facing roles were not aggregated. Moves an administrator's additions to the
 * matching aggregate-to role, since aggregation would overwrite them.
 * @param wanted this release's roles, which are modified in place. An aggregated role must come
 *   after the roles that it aggregates.
 * @param stored looks up a stored role
 */
export function migrateToAggregatedRoles(
  wanted: readonly rbac.ClusterRole[],
  stored: (name: string) => rbac.ClusterRole | undefined,
  withdrawn: Readonly<Record<string, readonly rbac.PolicyRule[]>>,
): void {
  for (const role of wanted) {
    if (!role.aggregationRule) continue;
    const name = role.metadata.name!;
    const live = stored(name);
    const aggregateToRole = wanted.find((r) => r.metadata.name === `system:aggregate-to-${name}`);
    role.rules = aggregatedRules(role, wanted);
    if (!live || live.aggregationRule || !allowsAutoUpdate(live) || !aggregateToRole) continue;
    aggregateToRole.rules = [
      ...(aggregateToRole.rules ?? []),
      ...uncoveredRules(role.rules ?? [], missing(withdrawn[name], live.rules ?? [])),
    ];
    role.rules = aggregatedRules(role, wanted);
  }
}
