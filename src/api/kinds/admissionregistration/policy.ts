// Rules shared by validating and mutating admission policies.
import type { ParamKind, ParamRef } from "../../gen/admissionregistration/v1.ts";
import type { LabelSelector } from "../../gen/meta/v1.ts";
import type { KubeObject } from "../../object.ts";
import { age, ageColumn, name, nameColumn, type Printer, text } from "../../printers/column.ts";

export const paramKindCell = (kind: ParamKind | undefined): string =>
  kind ? `${kind.apiVersion}/${kind.kind}` : "<unset>";

/** A selector as Go's protobuf code prints it, which is what upstream's table shows. */
function selectorCell({ matchLabels = {}, matchExpressions = [] }: LabelSelector): string {
  const labels = Object.keys(matchLabels)
    .sort()
    .map((key) => `${key}: ${matchLabels[key]},`);
  const expressions = matchExpressions.map(
    ({ key, operator, values = [] }) =>
      `LabelSelectorRequirement{Key:${key},Operator:${operator},Values:[${values.join(" ")}],},`,
  );
  return `&LabelSelector{MatchLabels:map[string]string{${labels.join("")}},MatchExpressions:[]LabelSelectorRequirement{${expressions.join("")}},}`;
}

function paramRefCell(ref: ParamRef | undefined): string {
  if (ref?.name) return `${ref.namespace || "*"}/${ref.name}`;
  return ref?.selector ? selectorCell(ref.selector) : "<unset>";
}

export const bindingTable: Printer<
  KubeObject & { spec: { policyName?: string; paramRef?: ParamRef } }
> = {
  columns: [nameColumn, text("PolicyName"), text("ParamRef"), ageColumn],
  cells: (b) => [name(b), b.spec.policyName ?? "", paramRefCell(b.spec.paramRef), age(b)],
};
