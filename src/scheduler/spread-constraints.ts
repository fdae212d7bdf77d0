// Parses a pod's topologySpreadConstraints, or derives the default constraints for a pod that has
// none.
import type * as appsV1 from "../api/gen/apps/v1.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as metaV1 from "../api/gen/meta/v1.ts";
import { labelMatcher, selectsAll } from "../api/rules/label-matcher.ts";
import { labelOf } from "../api/rules/selectors.ts";
import { servicesSelecting } from "../client/service-index.ts";
import type { Lister } from "../client/store.ts";

export type WhenUnsatisfiable = "DoNotSchedule" | "ScheduleAnyway";

export interface SpreadConstraint {
  readonly topologyKey: string;
  readonly maxSkew: number;
  readonly minDomains: number;
  /** Nodes that the pod's node affinity rules out do not count. */
  readonly honorsAffinity: boolean;
  /** Nodes with taints that the pod does not tolerate do not count. */
  readonly honorsTaints: boolean;
  readonly selector: metaV1.LabelSelector | undefined;
}

/** Upstream's defaultingType "System". */
const systemDefaults: readonly coreV1.TopologySpreadConstraint[] = [
  { topologyKey: "kubernetes.io/hostname", maxSkew: 3, whenUnsatisfiable: "ScheduleAnyway" },
  { topologyKey: "topology.kubernetes.io/zone", maxSkew: 5, whenUnsatisfiable: "ScheduleAnyway" },
];

type Expressions = metaV1.LabelSelectorRequirement[];
const toRequirements = (labels: Readonly<Record<string, string>> | undefined): Expressions =>
  Object.entries(labels ?? {}).map(([key, value]) => ({ key, operator: "In", values: [value] }));

function withMatchLabelKeys(
  selector: metaV1.LabelSelector | undefined,
  keys: readonly string[],
  pod: coreV1.Pod,
): metaV1.LabelSelector | undefined {
  const fromLabelKeys = keys.flatMap((key) => {
    const value = labelOf(pod.metadata.labels, key);
    return value === undefined ? [] : [{ key, operator: "In", values: [value] }];
  });
  // The API server has already merged matchLabelKeys into the selector, unless the feature gate is
  // off.
  const existing = selector?.matchExpressions ?? [];
  const missing = fromLabelKeys.filter(
    (m) => !existing.some((k) => JSON.stringify(k) === JSON.stringify(m)),
  );
  return selector && missing.length > 0
    ? { ...selector, matchExpressions: [...existing, ...missing] }
    : selector;
}

function constraint(
  c: coreV1.TopologySpreadConstraint,
  selector: metaV1.LabelSelector | undefined,
): SpreadConstraint {
  return {
    topologyKey: c.topologyKey,
    maxSkew: c.maxSkew,
    minDomains: c.minDomains ?? 1,
    honorsAffinity: c.nodeAffinityPolicy !== "Ignore",
    honorsTaints: c.nodeTaintsPolicy === "Honor",
    selector,
  };
}

/** The pod's own constraints. Without `emptySelectsAll`, an empty selector counts no pod. */
export const spreadConstraints = (
  pod: coreV1.Pod,
  when: WhenUnsatisfiable,
  emptySelectsAll = true,
): SpreadConstraint[] =>
  (pod.spec.topologySpreadConstraints ?? [])
    .filter((c) => c.whenUnsatisfiable === when)
    .map((c) => {
      const selector = withMatchLabelKeys(c.labelSelector, c.matchLabelKeys ?? [], pod);
      return constraint(c, selectsAll(selector) && !emptySelectsAll ? undefined : selector);
    });

/** The objects from which the default constraints' selector is derived. */
export interface DefaultSelectorListers {
  services: Lister<coreV1.Service>;
  replicationControllers: Lister<coreV1.ReplicationController>;
  replicaSets: Lister<appsV1.ReplicaSet>;
  statefulSets: Lister<appsV1.StatefulSet>;
}

/**
 * Selects the pods of the same Services and controller. Returns undefined if the pod has neither.
 */
export function defaultSelector(
  pod: coreV1.Pod,
  listers: DefaultSelectorListers,
): metaV1.LabelSelector | undefined {
  const { namespace, ownerReferences } = pod.metadata;
  const matchLabels: Record<string, string> = {};
  for (const { spec } of servicesSelecting(listers.services, pod))
    Object.assign(matchLabels, spec!.selector);
  const owner = ownerReferences?.find((o) => o.controller);
  const key = `${namespace}/${owner?.name}`;
  let selector: metaV1.LabelSelector | undefined;
  const ownerType = owner && `${owner.apiVersion} ${owner.kind}`;
  if (ownerType === "v1 ReplicationController")
    Object.assign(matchLabels, listers.replicationControllers.get(key)?.spec.selector);
  else if (ownerType === "apps/v1 ReplicaSet")
    selector = listers.replicaSets.get(key)?.spec.selector;
  else if (ownerType === "apps/v1 StatefulSet")
    selector = listers.statefulSets.get(key)?.spec.selector;
  const matchExpressions = [
    ...toRequirements(matchLabels),
    ...toRequirements(selector?.matchLabels),
    ...(selector?.matchExpressions ?? []),
  ];
  return matchExpressions.length > 0 ? { matchExpressions } : undefined;
}

/**
 * Returns the default constraints for a pod that has none: the profile's, or else upstream's system
 * defaults.
 */
export function defaultConstraints(
  pod: coreV1.Pod,
  when: WhenUnsatisfiable,
  listers: DefaultSelectorListers,
  profileDefaults: readonly coreV1.TopologySpreadConstraint[] = systemDefaults,
): SpreadConstraint[] {
  const applicable = profileDefaults.filter((c) => c.whenUnsatisfiable === when);
  const selector = applicable.length > 0 ? defaultSelector(pod, listers) : undefined;
  return selector ? applicable.map((c) => constraint(c, selector)) : [];
}

/** Matches the pods that count for a constraint. Terminating pods do not count. */
export function spreadMatcher(namespace: string, selector: metaV1.LabelSelector | undefined) {
  const selects = labelMatcher(selector);
  return {
    key: JSON.stringify(["spread", namespace, selector]),
    namespace,
    selector,
    matches: ({ metadata }: coreV1.Pod) => !metadata.deletionTimestamp && selects(metadata.labels),
  };
}
