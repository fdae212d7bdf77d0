// Limited resources, which may only be consumed under a covering quota
// (https://kubernetes.io/docs/concepts/policy/resource-quotas/#limit-priority-class-consumption-by-default).

import type * as core from "../../../api/gen/core/v1.ts";
import { inScopes } from "../../../api/rules/quota/mod.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import { refusal } from "../model/admission.ts";
import type { LimitedResource } from "../model/configuration.ts";
import { consumesMore, type QuotaRequest } from "./charge.ts";

type Scope = core.ScopedResourceSelectorRequirement;

const scopesOf = ({ spec }: core.ResourceQuota): Scope[] => [
  ...(spec.scopes ?? []).map((scopeName): Scope => ({ scopeName, operator: "Exists" })),
  ...(spec.scopeSelector?.matchExpressions ?? []),
];

/** Formats a scope requirement as Go's %v does. */
const formatScope = ({ scopeName, operator, values = [] }: Scope) =>
  `{${scopeName} ${operator} [${values.join(" ")}]}`;

/** Throws unless quotas cover all the limited resources that a write consumes. */
export function checkCoverage(
  request: AdmissionRequest,
  write: QuotaRequest,
  limited: readonly LimitedResource[],
  quotas: readonly core.ResourceQuota[],
): void {
  const { evaluator, object, now } = write;
  if (!consumesMore(write)) return;
  const { group, plural } = request.kind;
  const parts = limited
    .filter(({ apiGroup = "", resource }) => apiGroup === group && resource === plural)
    .flatMap(({ matchContains = [] }) => matchContains);
  const covered = quotas
    .filter(({ spec }) => inScopes(evaluator, spec, object))
    .flatMap(({ status }) => Object.keys(status?.hard ?? {}));
  const missing = [...evaluator.usage(object, now)]
    .filter(([name, { nano }]) => nano > 0n && parts.some((part) => name.includes(part)))
    .map(([name]) => name)
    .filter((name) => !covered.includes(name));
  if (missing.length > 0)
    throw refusal(request, `insufficient quota to consume: ${missing.sort().join(",")}`);

  const matches = (scope: Scope): boolean => evaluator.matchesScope?.(scope, object) ?? false;
  const coveredScopes = quotas.flatMap(scopesOf).filter(matches);
  const missingScopes = limited
    .flatMap(({ matchScopes = [] }) => matchScopes)
    .filter(matches)
    .filter(({ scopeName }) => !coveredScopes.some((scope) => scope.scopeName === scopeName));
  if (missingScopes.length > 0)
    throw refusal(
      request,
      `insufficient quota to match these scopes: [${missingScopes.map(formatScope).join(" ")}]`,
    );
}
