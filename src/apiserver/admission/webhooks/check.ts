// Validates webhook configurations (k8s.io/kubernetes/pkg/apis/admissionregistration/validation).

import { deepEqual } from "../../../api/equal.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type {
  MatchCondition,
  MutatingWebhook,
  RuleWithOperations,
  ValidatingWebhook,
} from "../../../api/gen/admissionregistration/v1.ts";
import { dns1035Label, dns1123Subdomain, qualifiedName } from "../../../api/names.ts";
import type { FieldError } from "../../../api/status.ts";
import { ErrorList, Errors } from "../../../api/validation/errors.ts";
import { validateLabelSelector } from "../../../api/validation/meta.ts";
import { checkService, checkUrl } from "../../webhooks/address.ts";
import { compile, reportCompileError } from "../model/expressions.ts";

type Webhook = ValidatingWebhook & Pick<MutatingWebhook, "reinvocationPolicy">;

const reviewVersions = ["v1", "v1beta1"];
const withoutEffects = ["None", "NoneOnDryRun"];
const MAX_CONDITIONS = 64;

/** The checks to apply. Those that the stored configuration already fails are skipped. */
interface ValidationOptions {
  readonly checkMatchConditions: boolean;
  readonly requireNoSideEffects: boolean;
  readonly requireKnownReviewVersion: boolean;
  readonly requireUniqueNames: boolean;
  readonly requireValidSelectors: boolean;
}

const hasNoSideEffects = ({ sideEffects }: Webhook) => withoutEffects.includes(sideEffects ?? "");
const hasKnownReviewVersion = ({ admissionReviewVersions: versions = [] }: Webhook) =>
  versions.length === 0 || versions.some((v) => reviewVersions.includes(v));

function validationOptions(
  webhooks: readonly Webhook[] = [],
  old: readonly Webhook[] | undefined,
): ValidationOptions {
  if (!old)
    return {
      checkMatchConditions: true,
      requireNoSideEffects: true,
      requireKnownReviewVersion: true,
      requireUniqueNames: true,
      requireValidSelectors: true,
    };
  const selectors = new ErrorList();
  for (const w of old)
    for (const s of [w.namespaceSelector, w.objectSelector])
      validateLabelSelector(s, "", selectors);
  return {
    checkMatchConditions:
      webhooks.length !== old.length ||
      old.some((w, i) => !deepEqual(w.matchConditions, webhooks[i]!.matchConditions)),
    requireNoSideEffects: old.every(hasNoSideEffects),
    requireKnownReviewVersion: old.every(hasKnownReviewVersion),
    requireUniqueNames: new Set(old.map((w) => w.name)).size === old.length,
    requireValidSelectors: selectors.list.length === 0,
  };
}

export function checkWebhooks(
  webhooks: readonly Webhook[],
  old: readonly Webhook[] | undefined,
  gates: FeatureGates,
): readonly FieldError[] {
  const errors = new Errors(gates);
  const options = validationOptions(webhooks, old);
  const names = new Set<string>();
  for (const [i, webhook] of webhooks.entries()) {
    const at = `webhooks[${i}]`;
    checkWebhook(webhook, options, errors, at);
    checkReviewVersions(
      webhook.admissionReviewVersions ?? [],
      options,
      errors,
      `${at}.admissionReviewVersions`,
    );
    if (options.requireUniqueNames && names.has(webhook.name))
      errors.duplicate(`${at}.name`, webhook.name);
    if (webhook.name) names.add(webhook.name);
  }
  return errors.list;
}

function checkWebhook(
  webhook: Webhook,
  options: ValidationOptions,
  errors: Errors,
  at: string,
): void {
  const { name, rules = [], sideEffects, timeoutSeconds = 10, clientConfig } = webhook;
  checkName(name, errors, `${at}.name`);
  for (const [i, rule] of rules.entries()) checkRule(rule, errors, `${at}.rules[${i}]`);
  const oneOf = (
    field: "failurePolicy" | "matchPolicy" | "reinvocationPolicy",
    ...values: string[]
  ) => {
    const value = webhook[field];
    if (value !== undefined && !values.includes(value))
      errors.notSupported(`${at}.${field}`, value, values);
  };
  oneOf("failurePolicy", "Fail", "Ignore");
  oneOf("matchPolicy", "Equivalent", "Exact");
  const effects = options.requireNoSideEffects
    ? withoutEffects
    : [...withoutEffects, "Some", "Unknown"];
  if (typeof sideEffects !== "string")
    errors.required(`${at}.sideEffects`, `must specify one of ${effects.join(", ")}`);
  else if (!effects.includes(sideEffects))
    errors.notSupported(`${at}.sideEffects`, sideEffects, effects);
  if (timeoutSeconds < 1 || timeoutSeconds > 30)
    errors.invalid(
      `${at}.timeoutSeconds`,
      timeoutSeconds,
      "the timeout value must be between 1 and 30 seconds",
    );
  if (options.requireValidSelectors)
    for (const field of ["namespaceSelector", "objectSelector"] as const)
      validateLabelSelector(webhook[field], `${at}.${field}`, errors);
  oneOf("reinvocationPolicy", "IfNeeded", "Never");
  const { url, service } = clientConfig ?? {};
  if ((url === undefined) === (service === undefined))
    errors.required(`${at}.clientConfig`, "exactly one of url or service is required");
  else if (url !== undefined) checkUrl(url, errors, `${at}.clientConfig.url`);
  else checkService(service!, errors, `${at}.clientConfig.service`);
  if (options.checkMatchConditions)
    checkConditions(webhook.matchConditions ?? [], errors, `${at}.matchConditions`);
}

function checkName(name: string, errors: Errors, at: string): void {
  const messages = name ? dns1123Subdomain(name) : [];
  if (!name) errors.required(at);
  else if (messages.length > 0) errors.invalid(at, name, messages.join(","));
  else if (name.split(".").length < 3)
    errors.invalid(at, name, "should be a domain with at least three segments separated by dots");
}

function checkReviewVersions(
  versions: readonly string[],
  { requireKnownReviewVersion }: ValidationOptions,
  errors: Errors,
  at: string,
): void {
  if (versions.length === 0)
    return errors.required(at, `must specify one of ${reviewVersions.join(", ")}`);
  for (const [i, version] of versions.entries()) {
    if (versions.indexOf(version) < i) errors.invalid(`${at}[${i}]`, version, "duplicate version");
    else errors.invalidEach(`${at}[${i}]`, version, dns1035Label(version));
  }
  if (requireKnownReviewVersion && !versions.some((v) => reviewVersions.includes(v)))
    errors.invalid(at, versions, `must include at least one of ${reviewVersions.join(", ")}`);
}

const operations = ["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];

export function checkRule(rule: RuleWithOperations, errors: ErrorList, at: string): void {
  const checkWildcardList = (field: "operations" | "apiGroups" | "apiVersions", others: string) => {
    const values: readonly string[] = rule[field] ?? [];
    if (values.length === 0) errors.required(`${at}.${field}`);
    if (values.length > 1 && values.includes("*"))
      errors.invalid(
        `${at}.${field}`,
        values,
        `if '*' is present, must not specify other ${others}`,
      );
  };
  checkWildcardList("operations", "operations");
  for (const [i, operation] of (rule.operations ?? []).entries())
    if (!operations.includes(operation))
      errors.notSupported(`${at}.operations[${i}]`, operation, operations);
  checkWildcardList("apiGroups", "API groups");
  checkWildcardList("apiVersions", "API versions");
  for (const [i, version] of (rule.apiVersions ?? []).entries())
    if (version === "") errors.required(`${at}.apiVersions[${i}]`);
  checkResources(rule.resources ?? [], errors, `${at}.resources`);
  const scopes = ["*", "Cluster", "Namespaced"];
  if (rule.scope !== undefined && !scopes.includes(rule.scope))
    errors.notSupported(`${at}.scope`, rule.scope, scopes);
}

/**
 * Validates a rule's resources. As upstream, "pods/log" conflicts with a subresource wildcard only
 * if the wildcard is listed first.
 */
function checkResources(resources: readonly string[], errors: ErrorList, at: string): void {
  if (resources.length === 0) errors.required(at);
  const resourcesWithWildcard = new Set<string>();
  const subresourcesWithWildcard = new Set<string>();
  let hasPlain = false;
  for (const [i, text] of resources.entries()) {
    if (text === "") {
      errors.required(`${at}[${i}]`);
      continue;
    }
    const slash = text.indexOf("/");
    if (slash < 0) {
      hasPlain = text !== "*";
      continue;
    }
    const [resource, sub] = [text.slice(0, slash), text.slice(slash + 1)];
    if (resourcesWithWildcard.has(resource))
      errors.invalid(
        `${at}[${i}]`,
        text,
        `if '${resource}/*' is present, must not specify ${text}`,
      );
    if (subresourcesWithWildcard.has(sub))
      errors.invalid(`${at}[${i}]`, text, `if '*/${sub}' is present, must not specify ${text}`);
    if (sub === "*") resourcesWithWildcard.add(resource);
    if (resource === "*") subresourcesWithWildcard.add(sub);
  }
  if (resources.length > 1 && resources.includes("*/*"))
    errors.invalid(at, resources, "if '*/*' is present, must not specify other resources");
  if (resources.includes("*") && hasPlain)
    errors.invalid(
      at,
      resources,
      "if '*' is present, must not specify other resources without subresources",
    );
}

export function checkConditions(
  conditions: readonly MatchCondition[],
  errors: Errors,
  at: string,
  hasParams = false,
): void {
  if (conditions.length > MAX_CONDITIONS) errors.tooMany(at, conditions.length, MAX_CONDITIONS);
  const names = new Set<string>();
  for (const [i, { name, expression = "" }] of conditions.entries()) {
    const source = expression.trim();
    if (!source) errors.required(`${at}[${i}].expression`);
    else
      reportCompileError(
        compile(source, "bool", { hasParams, isNew: true, gates: errors.gates }),
        `${at}[${i}].expression`,
        errors,
      );
    if (!name) errors.required(`${at}[${i}].name`);
    else errors.invalidEach(`${at}[${i}].name`, name, qualifiedName(name));
    if (name && names.has(name)) errors.duplicate(`${at}[${i}].name`, name);
    names.add(name);
  }
}
