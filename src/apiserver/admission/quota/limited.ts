// Limited resources, which may only be consumed under a covering quota
// (https://kubernetes.io/docs/concepts/policy/resource-quotas/#limit-priority-class-consumption-by-default).
import { deepEqual } from "../../../api/equal.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type Evaluator, inScopes } from "../../../api/rules/quota/mod.ts";
import type { LimitedResource } from "../model/configuration.ts";

type Scope = core.ScopedResourceSelectorRequirement;

const scopesOf = ({ spec }: core.ResourceQuota): Scope[] => [
  ...(spec.scopes ?? []).map((scopeName): Scope => ({ scopeName, operator: "Exists" })),
  ...(spec.scopeSelector?.matchExpressions ?? []),
];

/** Formats a scope requirement as Go's %v does. */
const formatScope = ({ scopeName, operator, values = [] }: Scope) =>
  `{${scopeName} ${operator} [${values.join(" ")}]}`;

/** The denial message, or undefined if quotas cover all limited resources. */
export function insufficientQuotaMessage(
  limited: readonly LimitedResource[],
  evaluator: Evaluator,
  object: KubeObject,
  quotas: readonly core.ResourceQuota[],
  now: number,
): string | undefined {
  const parts = limited.flatMap(({ matchContains = [] }) => matchContains);
  const names = [...evaluator.usage(object, now).keys()].filter((name) =>
    parts.some((part) => name.includes(part)),
  );
  const covering = quotas
    .filter(({ spec }) => inScopes(evaluator, spec, object))
    .flatMap(({ status }) => Object.keys(status?.hard ?? {}));
  const missing = names.filter((name) => !covering.includes(name)).sort();
  if (missing.length) return `insufficient quota to consume: ${missing.join(",")}`;
  const scopes = limited
    .flatMap(({ matchScopes = [] }) => matchScopes)
    .filter((scope) => evaluator.matchesScope?.(scope, object));
  const covered = quotas.flatMap(scopesOf);
  const uncoveredScopes = scopes.filter((scope) => !covered.some((c) => deepEqual(c, scope)));
  return uncoveredScopes.length
    ? `insufficient quota to match these scopes: [${uncoveredScopes.map(formatScope).join(" ")}]`
    : undefined;
}
