// Formats a label selector as Go prints it in upstream's messages.
import type * as metaV1 from "../../api/gen/meta/v1.ts";

export function selectorText(selector: metaV1.LabelSelector | undefined): string {
  if (!selector) return "nil";
  const labels = Object.entries(selector.matchLabels ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([k, v]) => `${k}: ${v},`);
  const expressions = (selector.matchExpressions ?? []).map(
    (e) =>
      `LabelSelectorRequirement{Key:${e.key},Operator:${e.operator},Values:[${(e.values ?? []).join(" ")}],},`,
  );
  return `&LabelSelector{MatchLabels:map[string]string{${labels.join("")}},MatchExpressions:[]LabelSelectorRequirement{${expressions.join("")}},}`;
}
