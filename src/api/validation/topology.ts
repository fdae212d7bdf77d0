// Validates affinity, anti-affinity and topology spread constraints.
import type * as core from "../gen/core/v1.ts";
import type * as meta from "../gen/meta/v1.ts";
import { dns1123Label, qualifiedName } from "../names.ts";
import type { Errors } from "./errors.ts";
import { validateLabelSelector } from "./meta.ts";
import { validateNodeSelector, validateNodeSelectorTerm } from "./node-selector.ts";

/** Except in a template, matchLabelKeys have already been merged into the selector. */
function validateLabelKeys(
  {
    matchLabelKeys = [],
    mismatchLabelKeys = [],
  }: Pick<core.PodAffinityTerm, "matchLabelKeys" | "mismatchLabelKeys">,
  selector: meta.LabelSelector | undefined,
  field: string,
  errors: Errors,
): void {
  for (const [name, keys] of Object.entries({ matchLabelKeys, mismatchLabelKeys })) {
    if (keys.length > 0 && !selector)
      errors.forbidden(`${field}.${name}`, "must not be specified when labelSelector is not set");
    else
      keys.forEach((key, i) =>
        errors.invalidEach(`${field}.${name}[${i}]`, key, qualifiedName(key)),
      );
  }
  const seen = new Set(Object.keys(selector?.matchLabels ?? {}));
  for (const { key } of selector?.matchExpressions ?? []) {
    const i = matchLabelKeys.lastIndexOf(key);
    if (i >= 0 && seen.has(key))
      errors.invalid(`${field}[${i}]`, key, "exists in both matchLabelKeys and labelSelector");
    seen.add(key);
  }
  matchLabelKeys.forEach((key, i) => {
    if (mismatchLabelKeys.includes(key))
      errors.invalid(
        `${field}.matchLabelKeys[${i}]`,
        key,
        "exists in both matchLabelKeys and mismatchLabelKeys",
      );
  });
}

function validateUnmergedLabelKeys(
  { matchLabelKeys = [], labelSelector }: core.TopologySpreadConstraint,
  field: string,
  errors: Errors,
): void {
  if (matchLabelKeys.length > 0 && !labelSelector)
    errors.forbidden(field, "must not be specified when labelSelector is not set");
  const selected = [
    ...Object.keys(labelSelector?.matchLabels ?? {}),
    ...(labelSelector?.matchExpressions ?? []).map(({ key }) => key),
  ];
  matchLabelKeys.forEach((key, i) => {
    errors.invalidEach(`${field}[${i}]`, key, qualifiedName(key));
    if (selected.includes(key))
      errors.invalid(`${field}[${i}]`, key, "exists in both matchLabelKeys and labelSelector");
  });
}

function validatePodAffinityTerm(
  term: core.PodAffinityTerm | undefined,
  field: string,
  errors: Errors,
): void {
  validateLabelSelector(term?.labelSelector, `${field}.labelSelector`, errors);
  validateLabelSelector(term?.namespaceSelector, `${field}.namespaceSelector`, errors);
  for (const name of term?.namespaces ?? [])
    errors.invalidEach(`${field}.namespace`, name, dns1123Label(name));
  validateLabelKeys(term ?? {}, term?.labelSelector, field, errors);
  if (!term?.topologyKey) errors.required(`${field}.topologyKey`, "can not be empty");
  errors.invalidEach(
    `${field}.topologyKey`,
    term?.topologyKey ?? "",
    qualifiedName(term?.topologyKey ?? ""),
  );
}

export function validateAffinity(
  a: core.Affinity | undefined,
  field: string,
  errors: Errors,
): void {
  const {
    requiredDuringSchedulingIgnoredDuringExecution: required,
    preferredDuringSchedulingIgnoredDuringExecution: preferred = [],
  } = a?.nodeAffinity ?? {};
  if (required)
    validateNodeSelector(
      required,
      `${field}.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution`,
      errors,
    );
  preferred.forEach((term, i) =>
    validateNodeSelectorTerm(
      term.preference,
      `${field}.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[${i}].preference`,
      errors,
      false,
    ),
  );
  for (const kind of ["podAffinity", "podAntiAffinity"] as const) {
    (a?.[kind]?.requiredDuringSchedulingIgnoredDuringExecution ?? []).forEach((term, i) =>
      validatePodAffinityTerm(
        term,
        `${field}.${kind}.requiredDuringSchedulingIgnoredDuringExecution[${i}]`,
        errors,
      ),
    );
    (a?.[kind]?.preferredDuringSchedulingIgnoredDuringExecution ?? []).forEach((weighted, i) =>
      validatePodAffinityTerm(
        weighted.podAffinityTerm,
        `${field}.${kind}.preferredDuringSchedulingIgnoredDuringExecution[${i}].podAffinityTerm`,
        errors,
      ),
    );
  }
}

export function validateTopologySpreadConstraints(
  list: readonly core.TopologySpreadConstraint[] | undefined,
  field: string,
  errors: Errors,
): void {
  (list ?? []).forEach((c, i) => {
    const at = `${field}[${i}]`;
    if (c.maxSkew <= 0) errors.invalid(`${at}.maxSkew`, c.maxSkew, "must be greater than zero");
    if (!c.topologyKey) errors.required(`${at}.topologyKey`, "can not be empty");
    if (!c.whenUnsatisfiable)
      errors.notSupported(`${at}.whenUnsatisfiable`, "", ["DoNotSchedule", "ScheduleAnyway"]);
    if (c.minDomains !== undefined) {
      if (c.minDomains <= 0)
        errors.invalid(`${at}.minDomains`, c.minDomains, "must be greater than zero");
      if (c.whenUnsatisfiable !== "DoNotSchedule")
        errors.invalid(
          `${at}.minDomains`,
          c.minDomains,
          `can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ${c.whenUnsatisfiable}`,
        );
    }
    if (errors.gates.enabled("MatchLabelKeysInPodTopologySpreadSelectorMerge"))
      validateLabelKeys(c, c.labelSelector, at, errors);
    else validateUnmergedLabelKeys(c, `${at}.matchLabelKeys`, errors);
    validateLabelSelector(c.labelSelector, `${at}.labelSelector`, errors);
  });
}
