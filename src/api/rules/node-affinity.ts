// Node selectors and node affinity (k8s.io/component-helpers/scheduling/corev1/nodeaffinity).
import type * as coreV1 from "../gen/core/v1.ts";
import { expressionOperators, labelOf, type Operator, satisfiesRequirement } from "./selectors.ts";

const operators: Readonly<Record<string, Operator>> = {
  ...expressionOperators,
  Gt: "gt",
  Lt: "lt",
};

function matchesRequirement(r: coreV1.NodeSelectorRequirement, value: string | undefined): boolean {
  const operator = operators[r.operator];
  return (
    operator !== undefined && satisfiesRequirement({ operator, values: r.values ?? [] }, value)
  );
}

/** All requirements of a term hold. An empty term matches nothing. */
export function matchesTerm(term: coreV1.NodeSelectorTerm, node: coreV1.Node): boolean {
  const labels = term.matchExpressions ?? [];
  const fields = term.matchFields ?? [];
  if (labels.length === 0 && fields.length === 0) return false;
  return (
    labels.every((r) => matchesRequirement(r, labelOf(node.metadata.labels, r.key))) &&
    fields.every((r) =>
      matchesRequirement(r, r.key === "metadata.name" ? node.metadata.name : undefined),
    )
  );
}

/** The node has the labels of spec.nodeSelector, and one of the required terms matches. */
export function matchesNodeSelectorAndAffinity(spec: coreV1.PodSpec, node: coreV1.Node): boolean {
  for (const [key, value] of Object.entries(spec.nodeSelector ?? {}))
    if (node.metadata.labels?.[key] !== value) return false;
  return matchesAffinity(spec.affinity?.nodeAffinity, node);
}

/**
 * Whether the node matches at least one required node affinity term. True if there is no required
 * node affinity.
 */
export const matchesAffinity = (
  affinity: coreV1.NodeAffinity | undefined,
  node: coreV1.Node,
): boolean =>
  affinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms.some((term) =>
    matchesTerm(term, node),
  ) ?? true;

/** The total weight of the matching preferred terms. An empty term never matches. */
export function preferredTermsScore(
  affinity: coreV1.NodeAffinity | undefined,
  node: coreV1.Node,
): number {
  let sum = 0;
  for (const { weight, preference } of affinity?.preferredDuringSchedulingIgnoredDuringExecution ??
    []) {
    if (matchesTerm(preference, node)) sum += weight;
  }
  return sum;
}

/**
 * If every required node affinity term selects nodes by metadata.name, as for DaemonSet pods,
 * returns the allowed node names. Otherwise returns undefined. The set is empty if every term has
 * contradictory requirements.
 */
export function requiredNodeNames(spec: coreV1.PodSpec): ReadonlySet<string> | undefined {
  const terms =
    spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution
      ?.nodeSelectorTerms ?? [];
  let all: ReadonlySet<string> | undefined;
  for (const { matchFields = [] } of terms) {
    let names: ReadonlySet<string> | undefined;
    for (const { key, operator, values = [] } of matchFields) {
      if (key !== "metadata.name" || operator !== "In") continue;
      const valueSet = new Set(values);
      names = names?.intersection(valueSet) ?? valueSet;
    }
    if (!names) return undefined;
    all = all?.union(names) ?? names;
  }
  return all;
}

/**
 * A cache key for the pod's node constraints, equal for pods of one template; undefined if it has
 * none.
 */
export function requiredAffinityCacheKey(spec: coreV1.PodSpec): string | undefined {
  const required = spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  const hasConstraints =
    required || (spec.nodeSelector && Object.keys(spec.nodeSelector).length > 0);
  return hasConstraints ? JSON.stringify([spec.nodeSelector, required]) : undefined;
}

export function preferredAffinityCacheKey(
  affinity: coreV1.NodeAffinity | undefined,
): string | undefined {
  const preferred = affinity?.preferredDuringSchedulingIgnoredDuringExecution;
  return preferred?.length ? JSON.stringify(preferred) : undefined;
}
