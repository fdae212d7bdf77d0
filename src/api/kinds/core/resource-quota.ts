import type * as core from "../../gen/core/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { compareQuantity } from "../../quantity.ts";
import { type Errors, IMMUTABLE } from "../../validation/errors.ts";
import { validateResourceQuantity } from "../../validation/quantities.ts";
import { isStandardForQuota, validateQuotaResourceName } from "../../validation/resource-names.ts";
import type { Rules } from "../model/kind.ts";

const podResources = [
  "pods",
  "cpu",
  "memory",
  "limits.cpu",
  "limits.memory",
  "requests.cpu",
  "requests.memory",
];
/** The standard resources that a quota with each scope may limit. */
const scopes: Readonly<Record<core.ResourceQuotaScope, readonly string[]>> = {
  Terminating: podResources,
  NotTerminating: podResources,
  BestEffort: ["pods"],
  NotBestEffort: podResources,
  PriorityClass: podResources,
  CrossNamespacePodAffinity: podResources,
  VolumeAttributesClass: ["persistentvolumeclaims", "requests.storage"],
};
const conflictingScopes = [
  ["BestEffort", "NotBestEffort"],
  ["Terminating", "NotTerminating"],
] as const;

function checkScopes(
  { hard = {}, scopes: scopeNames = [], scopeSelector }: core.ResourceQuotaSpec,
  errors: Errors,
): void {
  const standard = Object.keys(hard).filter(isStandardForQuota);
  const check = (
    names: readonly core.ResourceQuotaScope[],
    at: string,
    scopeField: string,
    value: unknown,
  ) => {
    for (const name of names) {
      if (!Object.hasOwn(scopes, name))
        errors.invalid(scopeField, value ?? name, "unsupported scope");
      else if (standard.some((limit) => !scopes[name].includes(limit)))
        errors.invalid(at, value ?? scopeSelector, "unsupported scope applied to resource");
    }
    if (conflictingScopes.some((pair) => pair.every((name) => names.includes(name))))
      errors.invalid(at, scopeNames, "conflicting scopes");
  };
  check(scopeNames, "spec.scopes", "spec.scopes", scopeNames);
  const at = "spec.scopeSelector.matchExpressions";
  const expressions = scopeSelector?.matchExpressions ?? [];
  check(
    expressions.map((e) => e.scopeName),
    at,
    `${at}.scopeName`,
    undefined,
  );
  for (const { scopeName, operator, values = [] } of expressions) {
    if (
      operator !== "Exists" &&
      Object.hasOwn(scopes, scopeName) &&
      !["PriorityClass", "VolumeAttributesClass"].includes(scopeName)
    )
      errors.invalid(
        `${at}.operator`,
        operator,
        "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, " +
          "ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity",
      );
    if (operator === "In" || operator === "NotIn") {
      if (values.length === 0)
        errors.required(
          `${at}.values`,
          "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector",
        );
    } else if (operator === "Exists" || operator === "DoesNotExist") {
      if (values.length > 0)
        errors.invalid(
          `${at}.values`,
          values,
          "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector",
        );
    } else errors.invalid(`${at}.operator`, operator, "not a valid selector operator");
  }
}

function validateLimits(
  list: Record<string, string> | undefined,
  field: string,
  errors: Errors,
): void {
  for (const [name, value] of Object.entries(list ?? {})) {
    const at = `${field}[${name}]`;
    validateQuotaResourceName(name, at, errors);
    validateResourceQuantity(name, value, at, errors);
  }
}

function requestsAboveLimits(hard: Record<string, string>): string[] {
  return ["cpu", "memory", "storage", "ephemeral-storage"].flatMap((resource) => {
    const name =
      hard[`requests.${resource}`] === undefined && !resource.endsWith("storage")
        ? resource
        : `requests.${resource}`;
    const [request, limit] = [hard[name], hard[`limits.${resource}`]];
    const isAbove =
      request !== undefined && limit !== undefined && compareQuantity(request, limit) > 0;
    return isAbove
      ? [`ResourceQuota ${name} (${request}) should be less than limits.${resource} (${limit})`]
      : [];
  });
}

export const resourceQuota: Rules<core.ResourceQuota> = {
  returnDeletedObject: true,
  validate({ spec, status }, errors, old, subresource) {
    if (old && new Set(spec?.scopes).symmetricDifference(new Set(old.spec?.scopes)).size > 0)
      errors.invalid("spec.scopes", spec?.scopes, IMMUTABLE);
    if (subresource !== "status") {
      validateLimits(spec?.hard, "spec.hard", errors);
      checkScopes(spec ?? {}, errors);
    }
    validateLimits(status?.hard, "status.hard", errors);
    validateLimits(status?.used, "status.used", errors);
  },
  warnings: ({ spec }, old) => (old ? [] : requestsAboveLimits(spec?.hard ?? {})),
  table: {
    columns: [nameColumn, text("Request"), text("Limit"), ageColumn],
    cells(q) {
      const pairs = Object.entries(q.status?.hard ?? {})
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(
          ([k, hard]) =>
            [k.startsWith("limits."), `${k}: ${q.status?.used?.[k] ?? "0"}/${hard}`] as const,
        );
      const usageCell = (limit: boolean) =>
        pairs
          .filter(([l]) => l === limit)
          .map(([, t]) => t)
          .join(", ");
      return [name(q), usageCell(false), usageCell(true), age(q)];
    },
  },
};
