// Merges a pod's matchLabelKeys and mismatchLabelKeys into the adjacent label selectors,
// using the pod's own label values, so that schedulers see only selectors.
import type { FeatureGates } from "../../../api/features/gates.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type * as meta from "../../../api/gen/meta/v1.ts";
import { labelOf } from "../../../api/rules/selectors.ts";

type SelectorTerm = Pick<
  core.PodAffinityTerm,
  "labelSelector" | "matchLabelKeys" | "mismatchLabelKeys"
>;

function merge(term: SelectorTerm | undefined, labels: Record<string, string> | undefined): void {
  // A term without a selector matches no pods, whatever its keys.
  if (!term?.labelSelector) return;
  const expressions = (
    keys: readonly string[] | undefined,
    operator: "In" | "NotIn",
  ): meta.LabelSelectorRequirement[] =>
    (keys ?? []).flatMap((key) => {
      const value = labelOf(labels, key);
      return value === undefined ? [] : [{ key, operator, values: [value] }];
    });
  const more = [
    ...expressions(term.matchLabelKeys, "In"),
    ...expressions(term.mismatchLabelKeys, "NotIn"),
  ];
  if (more.length > 0)
    term.labelSelector = {
      ...term.labelSelector,
      matchExpressions: [...(term.labelSelector.matchExpressions ?? []), ...more],
    };
}

export function mergeLabelKeys({ metadata, spec }: core.Pod, gates: FeatureGates): void {
  for (const affinity of [spec?.affinity?.podAffinity, spec?.affinity?.podAntiAffinity]) {
    for (const { podAffinityTerm } of affinity?.preferredDuringSchedulingIgnoredDuringExecution ??
      [])
      merge(podAffinityTerm, metadata.labels);
    for (const term of affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [])
      merge(term, metadata.labels);
  }
  if (gates.enabled("MatchLabelKeysInPodTopologySpreadSelectorMerge"))
    for (const constraint of spec?.topologySpreadConstraints ?? [])
      merge(constraint, metadata.labels);
}
