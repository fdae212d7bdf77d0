// Deprecated node labels (k8s.io/kubernetes/pkg/api/node).
import type * as core from "../gen/core/v1.ts";
import type * as metaV1 from "../gen/meta/v1.ts";
import { labelValue } from "../names.ts";

const renamed = (since: string, name: string) => `deprecated since ${since}; use "${name}" instead`;

const deprecated: Readonly<Record<string, string>> = {
  "beta.kubernetes.io/arch": renamed("v1.14", "kubernetes.io/arch"),
  "beta.kubernetes.io/os": renamed("v1.14", "kubernetes.io/os"),
  "failure-domain.beta.kubernetes.io/region": renamed("v1.17", "topology.kubernetes.io/region"),
  "failure-domain.beta.kubernetes.io/zone": renamed("v1.17", "topology.kubernetes.io/zone"),
  "beta.kubernetes.io/instance-type": renamed("v1.17", "node.kubernetes.io/instance-type"),
  "app.kubernetes.io/created-by": "deprecated since v1.9",
  "scheduler.alpha.kubernetes.io/preferAvoidPods":
    "deprecated since v1.22; use Taints and Tolerations instead",
  "node-role.kubernetes.io/master": 'use "node-role.kubernetes.io/control-plane" instead',
};

/** A label's deprecation message, if it has one. */
export const labelDeprecationMessage = (key: string): string | undefined =>
  Object.hasOwn(deprecated, key) ? deprecated[key] : undefined;

/** The name that has replaced a beta label; other labels are returned as they are. */
export const stableLabel = (key: string): string =>
  (key.includes("beta.") && /use "(.+)"/.exec(labelDeprecationMessage(key) ?? "")?.[1]) || key;

const expressionWarnings = (
  list: readonly { key: string }[] | undefined,
  field: string,
): string[] =>
  (list ?? []).flatMap(({ key }, i) => {
    const why = labelDeprecationMessage(key);
    return why ? [`${field}.matchExpressions[${i}].key: ${key} is ${why}`] : [];
  });

/**
 * @param checksValues whether to warn about invalid values, which validation allows in preferred
 *   terms
 */
export function nodeSelectorTermWarnings(
  term: core.NodeSelectorTerm,
  field: string,
  checksValues = false,
): string[] {
  const found = expressionWarnings(term.matchExpressions, field);
  if (!checksValues) return found;
  const values = (term.matchExpressions ?? []).flatMap((e, i) =>
    (e.values ?? []).flatMap((value, j) =>
      labelValue(value).map(
        (why) => `${field}.matchExpressions[${i}].values[${j}]: ${value} is invalid, ${why}`,
      ),
    ),
  );
  return [...found, ...values];
}

export const nodeTopologyWarnings = (
  selector: metaV1.LabelSelector | undefined,
  field: string,
): string[] => [
  ...expressionWarnings(selector?.matchExpressions, field),
  ...Object.keys(selector?.matchLabels ?? {}).flatMap((key) => {
    const why = labelDeprecationMessage(key);
    return why ? [`${field}.matchLabels.${key}: ${why}`] : [];
  }),
];
