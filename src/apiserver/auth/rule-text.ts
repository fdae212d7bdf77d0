// Formats rules for privilege escalation errors (pkg/registry/rbac/validation, CompactRules;
// pkg/apis/rbac/v1, CompactString).
import type * as rbac from "../../api/gen/rbac/v1.ts";

type Rule = rbac.PolicyRule;

/** Formats a list of strings like Go's %q verb: ["a" "b"]. */
export const formatQuotedList = (list: readonly string[]): string =>
  `[${list.map((x) => JSON.stringify(x)).join(" ")}]`;

/**
 * Merges the verbs of rules for the same resource. Rules with resource names or URLs are unchanged.
 */
function compact(parts: readonly Rule[]): Rule[] {
  const byResource = new Map<string, Rule>();
  const others: Rule[] = [];
  for (const part of parts) {
    if (part.resourceNames || part.nonResourceURLs) {
      others.push(part);
      continue;
    }
    const key = JSON.stringify([part.apiGroups, part.resources]);
    const seen = byResource.get(key);
    if (seen) seen.verbs.push(...part.verbs);
    else byResource.set(key, { ...part, verbs: [...part.verbs] });
  }
  return [...others, ...byResource.values()];
}

function text(rule: Rule): string {
  const fields: [string, readonly string[] | undefined][] = [
    ["APIGroups", rule.apiGroups],
    ["Resources", rule.resources],
    ["NonResourceURLs", rule.nonResourceURLs],
    ["ResourceNames", rule.resourceNames],
    ["Verbs", rule.verbs],
  ];
  return `{${fields.flatMap(([name, list]) => (list?.length ? [`${name}:${formatQuotedList(list)}`] : [])).join(", ")}}`;
}

/** Formats atomic rules, sorted and one per line. */
export const formatRules = (parts: readonly Rule[]): string =>
  [...new Set(compact(parts).map(text))].sort().join("\n");
