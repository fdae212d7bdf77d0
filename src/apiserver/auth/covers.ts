// Checks whether RBAC rules cover other rules (k8s.io/component-helpers/auth/rbac/validation,
// Covers).
import type * as rbac from "../../api/gen/rbac/v1.ts";

type Rule = rbac.PolicyRule;

const none: readonly string[] = [];

/** Splits a rule into atomic rules, each with one verb and one resource, resource name or URL. */
export function breakdown(rule: Rule): Rule[] {
  const parts: Rule[] = [];
  const verbs = rule.verbs ?? none;
  if (verbs.length === 0) return parts;
  for (const group of rule.apiGroups ?? none)
    for (const resource of rule.resources ?? none)
      for (const verb of verbs) {
        const part = { apiGroups: [group], resources: [resource], verbs: [verb] };
        if (rule.resourceNames?.length)
          for (const name of rule.resourceNames) parts.push({ ...part, resourceNames: [name] });
        else parts.push(part);
      }
  for (const url of rule.nonResourceURLs ?? none)
    for (const verb of verbs) parts.push({ nonResourceURLs: [url], verbs: [verb] });
  return parts;
}

/** Counts the atomic rules that `breakdown` would return, without building them. */
export function countAtomicRules({
  verbs,
  apiGroups,
  resources,
  resourceNames,
  nonResourceURLs,
}: Rule): number {
  const count = (list: readonly string[] | undefined) => list?.length ?? 0;
  return (
    count(verbs) *
    (count(apiGroups) * count(resources) * (count(resourceNames) || 1) + count(nonResourceURLs))
  );
}

const includes = (granted: readonly string[] | undefined, wanted: string | undefined) =>
  granted?.includes(wanted ?? "") === true;
const includesOrWildcard = (granted: readonly string[] | undefined, wanted: string | undefined) =>
  includes(granted, "*") || includes(granted, wanted);

/** A rule for a subresource of all resources also matches. */
function resourceCovers(granted: readonly string[] | undefined, wanted: string): boolean {
  if (includesOrWildcard(granted, wanted)) return true;
  const slash = wanted.indexOf("/");
  return slash >= 0 && includes(granted, `*${wanted.slice(slash)}`);
}

function nonResourceURLCovers(granted: readonly string[] | undefined, wanted: string): boolean {
  return (granted ?? none).some(
    (h) => h === wanted || (h.endsWith("*") && wanted.startsWith(h.replace(/\*+$/, ""))),
  );
}

/** Whether a rule covers an atomic rule. */
function ruleCovers(granted: Rule, part: Rule): boolean {
  if (!includesOrWildcard(granted.verbs, part.verbs[0])) return false;
  // A rule with resourceNames cannot cover one without.
  if (
    granted.resourceNames?.length &&
    !(part.resourceNames && includes(granted.resourceNames, part.resourceNames[0]))
  )
    return false;
  if (part.nonResourceURLs)
    return nonResourceURLCovers(granted.nonResourceURLs, part.nonResourceURLs[0]!);
  return (
    includesOrWildcard(granted.apiGroups, part.apiGroups![0]) &&
    resourceCovers(granted.resources, part.resources![0]!)
  );
}

/** The atomic rules of `wanted` that `granted` does not cover. */
export function uncoveredRules(granted: readonly Rule[], wanted: readonly Rule[]): Rule[] {
  return wanted.flatMap(breakdown).filter((part) => !granted.some((h) => ruleCovers(h, part)));
}
