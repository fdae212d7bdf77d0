// Reconciles stored bootstrap roles and bindings at startup. As upstream, it adds missing rules and
// keeps an administrator's additions.
import { deepEqual } from "../../api/equal.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import type { KubeObject } from "../../api/object.ts";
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

/** The updated object, or undefined if `live` is current or opts out. */
export function reconcileRbacObject(live: RbacObject, wanted: RbacObject): RbacObject | undefined {
  if (!allowsAutoUpdate(live)) return undefined;
  // The default subjects must not get another role.
  if (live.roleRef?.name !== wanted.roleRef?.name) return undefined;
  // The aggregation controller would replace the default rules with those of other roles.
  if (live.aggregationRule && !wanted.aggregationRule) {
    const { aggregationRule: _, ...plain } = live;
    return reconcileRbacObject(plain, wanted) ?? plain;
  }
  const { aggregationRule } = live;
  const liveSelectors = aggregationRule?.clusterRoleSelectors ?? [];
  const selectors = missing(liveSelectors, wanted.aggregationRule?.clusterRoleSelectors);
  const kept = live.rules ?? [];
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
 * A default binding that takes over another's subjects, labels and annotations. So a cluster that
 * has restricted system:discovery does not get anonymous access back with system:public-info-viewer.
 */
export function inheritBinding(source: RbacObject, wanted: RbacObject): RbacObject {
  const { labels, annotations } = source.metadata;
  const metadata = { ...wanted.metadata, labels, annotations };
  const inherited = { ...wanted, metadata, subjects: source.subjects };
  return reconcileRbacObject(inherited, wanted) ?? inherited;
}
