// Validates the node selectors of pods and volumes (pkg/apis/core/validation,
// ValidateNodeSelector).
import type * as core from "../gen/core/v1.ts";
import { dns1123Subdomain, labelValue, qualifiedName } from "../names.ts";
import type { Errors } from "./errors.ts";

const INVALID_OPERATOR_MESSAGE = "not a valid selector operator";

function validateRequirement(
  r: core.NodeSelectorRequirement,
  at: string,
  errors: Errors,
  checksValues: boolean,
): void {
  const count = r.values?.length ?? 0;
  if (r.operator === "In" || r.operator === "NotIn") {
    if (count === 0)
      errors.required(`${at}.values`, "must be specified when `operator` is 'In' or 'NotIn'");
  } else if (r.operator === "Exists" || r.operator === "DoesNotExist") {
    if (count > 0)
      errors.forbidden(
        `${at}.values`,
        "may not be specified when `operator` is 'Exists' or 'DoesNotExist'",
      );
  } else if (r.operator === "Gt" || r.operator === "Lt") {
    if (count !== 1)
      errors.required(
        `${at}.values`,
        "must be specified single value when `operator` is 'Lt' or 'Gt'",
      );
  } else errors.invalid(`${at}.operator`, r.operator ?? "", INVALID_OPERATOR_MESSAGE);
  errors.invalidEach(`${at}.key`, r.key ?? "", qualifiedName(r.key ?? ""));
  if (checksValues)
    (r.values ?? []).forEach((v, i) => errors.invalidEach(`${at}.values[${i}]`, v, labelValue(v)));
}

function validateFieldRequirement(
  r: core.NodeSelectorRequirement,
  at: string,
  errors: Errors,
): void {
  if (r.operator !== "In" && r.operator !== "NotIn")
    errors.invalid(`${at}.operator`, r.operator ?? "", INVALID_OPERATOR_MESSAGE);
  else if (r.values?.length !== 1)
    errors.required(
      `${at}.values`,
      "must be only one value when `operator` is 'In' or 'NotIn' for node field selector",
    );
  if (r.key !== "metadata.name")
    errors.invalid(`${at}.key`, r.key ?? "", "not a valid field selector key");
  else
    (r.values ?? []).forEach((v, i) =>
      errors.invalidEach(`${at}.values[${i}]`, v, dns1123Subdomain(v)),
    );
}

/**
 * @param checksValues whether to reject invalid label values; preferred terms only get a warning
 */
export function validateNodeSelectorTerm(
  term: core.NodeSelectorTerm | undefined,
  at: string,
  errors: Errors,
  checksValues = true,
): void {
  (term?.matchExpressions ?? []).forEach((r, i) =>
    validateRequirement(r, `${at}.matchExpressions[${i}]`, errors, checksValues),
  );
  (term?.matchFields ?? []).forEach((r, i) =>
    validateFieldRequirement(r, `${at}.matchFields[${i}]`, errors),
  );
}

export function validateNodeSelector(
  selector: core.NodeSelector,
  field: string,
  errors: Errors,
): void {
  const at = `${field}.nodeSelectorTerms`;
  if (!selector.nodeSelectorTerms?.length)
    errors.required(at, "must have at least one node selector term");
  (selector.nodeSelectorTerms ?? []).forEach((term, i) =>
    validateNodeSelectorTerm(term, `${at}[${i}]`, errors),
  );
}
