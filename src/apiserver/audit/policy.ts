// Parses and evaluates the audit.k8s.io/v1 Policy, which decides which requests are audited and at
// what level (k8s.io/apiserver/pkg/audit/policy).

import { parseDocument } from "../../api/config/documents.ts";
import { type Shape, validateShape } from "../../api/config/shape.ts";
import { isObject } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import { dns1123Subdomain } from "../../api/names.ts";
import { aggregateMessages } from "../../api/status.ts";
import { type ErrorList, Errors } from "../../api/validation/errors.ts";
import { type AuditLevel, auditLevels } from "../model/audit.ts";
import type { Attributes } from "../model/request.ts";

export const stages = ["RequestReceived", "ResponseStarted", "ResponseComplete", "Panic"] as const;
export type Stage = (typeof stages)[number];

interface GroupResources {
  readonly group?: string;
  readonly resources?: readonly string[];
  readonly resourceNames?: readonly string[];
}

interface Rule {
  readonly level: AuditLevel;
  readonly users?: readonly string[];
  readonly userGroups?: readonly string[];
  readonly verbs?: readonly string[];
  readonly resources?: readonly GroupResources[];
  readonly namespaces?: readonly string[];
  readonly nonResourceURLs?: readonly string[];
  readonly omitStages?: readonly Stage[];
  readonly omitManagedFields?: boolean;
}

export interface Policy {
  readonly rules: readonly Rule[];
  readonly omitStages?: readonly Stage[];
  readonly omitManagedFields?: boolean;
}

/** The policy's result for one request. */
export interface AuditConfig {
  readonly level: AuditLevel;
  readonly omitStages: readonly Stage[];
  readonly omitManagedFields: boolean;
}

const notAudited: AuditConfig = { level: "None", omitStages: [], omitManagedFields: false };

/** The first matching rule wins. A request that matches none is not audited. */
export function evaluatePolicy(
  { rules, omitStages = [], omitManagedFields = false }: Policy,
  attributes: Attributes,
): AuditConfig {
  const rule = rules.find((r) => ruleMatches(r, attributes));
  if (!rule) return notAudited;
  return {
    level: rule.level,
    omitStages: [...omitStages, ...(rule.omitStages ?? [])],
    omitManagedFields: rule.omitManagedFields ?? omitManagedFields,
  };
}

/** An empty list matches everything. */
const matchesAny = (list: readonly string[] | undefined, ...values: readonly string[]) =>
  !list?.length || values.some((v) => list.includes(v));

function ruleMatches(rule: Rule, { user, verb, resource, path }: Attributes): boolean {
  // A request that failed authentication has no user, so even the empty name does not match it.
  if (rule.users?.length && !user.name) return false;
  if (
    !matchesAny(rule.users, user.name) ||
    !matchesAny(rule.userGroups, ...user.groups) ||
    !matchesAny(rule.verbs, verb)
  )
    return false;
  if (rule.namespaces?.length || rule.resources?.length) {
    if (!resource || !matchesAny(rule.namespaces, resource.namespace ?? "")) return false;
    return !rule.resources?.length || rule.resources.some((r) => resourceMatches(r, resource));
  }
  if (!rule.nonResourceURLs?.length) return true;
  return (
    !resource &&
    rule.nonResourceURLs.some(
      (url) => url === path || (url.endsWith("*") && path.startsWith(url.slice(0, -1))),
    )
  );
}

function resourceMatches(
  { group = "", resources = [], resourceNames = [] }: GroupResources,
  { group: requestGroup, resource, subresource, name = "" }: NonNullable<Attributes["resource"]>,
): boolean {
  if (group !== requestGroup && group !== "*") return false;
  if (resources.length === 0) return true;
  const fullResource = subresource ? `${resource}/${subresource}` : resource;
  const matchingPatterns = [
    "*",
    fullResource,
    `${resource}/*`,
    ...(subresource ? [`*/${subresource}`] : []),
  ];
  return matchesAny(resourceNames, name) && resources.some((r) => matchingPatterns.includes(r));
}

const strings: Shape = ["string"];
const policyShape: Shape = {
  apiVersion: "string",
  kind: "string",
  metadata: { "*": "any" },
  rules: [
    {
      level: "string",
      users: strings,
      userGroups: strings,
      verbs: strings,
      resources: [{ group: "string", resources: strings, resourceNames: strings }],
      namespaces: strings,
      nonResourceURLs: strings,
      omitStages: strings,
      omitManagedFields: "boolean",
    },
  ],
  omitStages: strings,
  omitManagedFields: "boolean",
};

/**
 * Parses a policy from YAML or JSON. Throws if it is invalid.
 * @param warn called for unknown fields, which are ignored
 */
export function parsePolicy(
  text: string,
  warn: (text: string) => void,
  gates: FeatureGates,
): Policy {
  const value = parseDocument(text, { allowDuplicates: true });
  if (!isObject(value) || value.kind !== "Policy" || value.apiVersion !== "audit.k8s.io/v1") {
    const { apiVersion = "", kind = "" } = isObject(value) ? value : {};
    throw new Error(
      `must be a Policy of audit.k8s.io/v1, not apiVersion ${JSON.stringify(apiVersion)} and kind ${JSON.stringify(kind)}`,
    );
  }
  const unknown: string[] = [];
  const policy = validateShape<Policy>(value, policyShape, (message) => unknown.push(message));
  if (unknown.length > 0) warn(unknown.join(", "));
  const errors = new Errors(gates);
  checkStages(policy.omitStages, errors, "omitStages");
  for (const [i, rule] of (policy.rules ?? []).entries()) checkRule(rule, errors, `rules[${i}]`);
  const messages = errors.list.map(({ field, message }) => `${field}: ${message}`);
  if (messages.length > 0) throw new Error(aggregateMessages(messages));
  if (!policy.rules?.length) throw new Error("loaded illegal policy with 0 rules");
  return policy;
}

function checkStages(given: readonly string[] | undefined, errors: ErrorList, at: string): void {
  for (const [i, stage] of (given ?? []).entries())
    if (!(stages as readonly string[]).includes(stage))
      errors.invalid(`${at}[${i}]`, stage, `allowed stages are ${stages.join(",")}`);
}

function checkRule(rule: Rule, errors: Errors, at: string): void {
  if (!rule.level) errors.required(`${at}.level`);
  else if (!auditLevels.includes(rule.level))
    errors.notSupported(`${at}.level`, rule.level, auditLevels, true);
  const urls = rule.nonResourceURLs ?? [];
  for (const [i, url] of urls.entries()) {
    if (url === "*") continue;
    const field = `${at}.nonResourceURLs[${i}]`;
    if (!url.startsWith("/"))
      errors.invalid(field, url, "non-resource URL rules must begin with a '/' character");
    if (url.slice(0, -1).includes("*"))
      errors.invalid(
        field,
        url,
        "non-resource URL wildcards '*' must be the final character of the rule",
      );
  }
  for (const { group = "", resources = [], resourceNames = [] } of rule.resources ?? []) {
    const isAny = group === "*" && errors.gates.has("AuditGroupWildcard");
    const messages = group && !isAny ? dns1123Subdomain(group) : [];
    if (messages.length > 0) errors.invalid(`${at}.resources.group`, group, messages.join(","));
    if (resourceNames.length > 0 && resources.length === 0)
      errors.invalid(
        `${at}.resources.resourceNames`,
        resourceNames,
        "using resourceNames requires at least one resource",
      );
  }
  checkStages(rule.omitStages, errors, `${at}.omitStages`);
  if (urls.length > 0 && (rule.resources?.length || rule.namespaces?.length))
    errors.invalid(
      `${at}.nonResourceURLs`,
      urls,
      "rules cannot apply to both regular resources and non-resource URLs",
    );
}
