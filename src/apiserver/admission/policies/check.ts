// Validates admission policies and bindings
// (k8s.io/kubernetes/pkg/apis/admissionregistration/validation).

import { deepEqual } from "../../../api/equal.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type {
  MatchResources,
  MutatingAdmissionPolicy,
  MutatingAdmissionPolicyBinding,
  Mutation,
  ParamKind,
  ParamRef,
  ValidatingAdmissionPolicy,
  ValidatingAdmissionPolicyBinding,
  Validation,
} from "../../../api/gen/admissionregistration/v1.ts";
import { dns1035Label, dns1123Subdomain, pathSegment, qualifiedName } from "../../../api/names.ts";
import type { FieldError } from "../../../api/status.ts";
import { ErrorList, Errors } from "../../../api/validation/errors.ts";
import { validateLabelSelector } from "../../../api/validation/meta.ts";
import { Buffer } from "../../../platform/buffer.ts";
import { type CompileOptions, compile, reportCompileError } from "../model/expressions.ts";
import { checkConditions, checkRule } from "../webhooks/check.ts";
import { compileMutation, compileVariables, type PolicySpec } from "./policy.ts";

const MAX_ANNOTATIONS = 20;
const MAX_ANNOTATION_LENGTH = 5 * 1024;
const IDENTIFIER = /^[_a-zA-Z][_a-zA-Z0-9]*$/;
const RESERVED =
  "true false null in as break const continue else for function if import let loop package namespace return var void while";

/**
 * Validates the fields that both policy kinds share. Returns the CEL scope for their other
 * expressions.
 */
function checkCommon(
  spec: PolicySpec,
  old: PolicySpec | undefined,
  errors: Errors,
  isMutating = false,
): CompileOptions {
  const { failurePolicy, paramKind, matchConstraints, matchConditions = [] } = spec;
  if (failurePolicy !== undefined && !["Fail", "Ignore"].includes(failurePolicy))
    errors.notSupported("spec.failurePolicy", failurePolicy, ["Fail", "Ignore"]);
  if (paramKind) checkParamKind(paramKind, errors, "spec.paramKind");
  if (!matchConstraints) errors.required("spec.matchConstraints");
  else {
    checkMatch(matchConstraints, errors, "spec.matchConstraints");
    if (!matchConstraints.resourceRules?.length)
      errors.required("spec.matchConstraints.resourceRules");
    if (isMutating) checkMutable(matchConstraints, errors, "spec.matchConstraints");
  }
  const conditionsUnchanged =
    old &&
    deepEqual(old.paramKind, paramKind) &&
    deepEqual(old.matchConditions, spec.matchConditions);
  if (!conditionsUnchanged)
    checkConditions(matchConditions, errors, "spec.matchConditions", paramKind !== undefined);
  const { scope, variables } = compileVariables(spec, {
    gates: errors.gates,
    isNew: !deepEqual(spec.variables, old?.variables),
  });
  for (const [i, { name, expression }] of (spec.variables ?? []).entries()) {
    const at = `spec.variables[${i}]`;
    if (!name?.trim()) errors.required(`${at}.name`, "name is not specified");
    else if (!IDENTIFIER.test(name) || RESERVED.split(" ").includes(name))
      errors.invalid(`${at}.name`, name, "must be a valid CEL identifier");
    if (!expression?.trim()) errors.required(`${at}.expression`, "expression is not specified");
    else reportCompileError(variables[i]!, `${at}.expression`, errors);
  }
  return scope;
}

export function checkPolicy(
  { metadata, spec }: ValidatingAdmissionPolicy,
  old: ValidatingAdmissionPolicy | undefined,
  gates: FeatureGates,
): readonly FieldError[] {
  const errors = new Errors(gates);
  const { validations = [], auditAnnotations = [] } = spec;
  const scope = checkCommon(spec, old?.spec, errors);
  if (validations.length === 0 && auditAnnotations.length === 0)
    for (const field of ["validations", "auditAnnotations"])
      errors.required(
        `spec.${field}`,
        "validations or auditAnnotations must contain at least one item",
      );
  for (const [i, validation] of validations.entries())
    checkValidation(validation, scope, errors, `spec.validations[${i}]`);
  if (auditAnnotations.length > MAX_ANNOTATIONS)
    errors.invalid(
      "spec.auditAnnotations",
      auditAnnotations,
      `must not have more than ${MAX_ANNOTATIONS} auditAnnotations`,
    );
  const keys = new Set<string>();
  for (const [i, { key, valueExpression = "" }] of auditAnnotations.entries()) {
    const at = `spec.auditAnnotations[${i}]`;
    const name = `${metadata.name}/${key}`;
    errors.invalidEach(`${at}.key`, name, qualifiedName(name));
    const source = valueExpression.trim();
    if (!source) errors.required(`${at}.valueExpression`, "valueExpression is not specified");
    else if (Buffer.byteLength(source) > MAX_ANNOTATION_LENGTH)
      errors.required(
        `${at}.valueExpression`,
        `must not exceed ${MAX_ANNOTATION_LENGTH} bytes in length`,
      );
    else checkExpression(source, "string or null", scope, errors, `${at}.valueExpression`);
    if (keys.has(key)) errors.duplicate(`${at}.key`, key);
    keys.add(key);
  }
  return errors.list;
}

export function checkMutatingPolicy(
  { spec }: MutatingAdmissionPolicy,
  old: MutatingAdmissionPolicy | undefined,
  gates: FeatureGates,
): readonly FieldError[] {
  const errors = new Errors(gates);
  const { mutations = [], reinvocationPolicy } = spec;
  const scope = {
    ...checkCommon(spec, old?.spec, errors, true),
    isNew: !deepEqual(mutations, old?.spec.mutations),
  };
  if (mutations.length === 0)
    errors.required("spec.mutations", "mutations must contain at least one item");
  for (const [i, mutation] of mutations.entries())
    checkMutation(mutation, scope, errors, `spec.mutations[${i}]`);
  if (!reinvocationPolicy) errors.required("spec.reinvocationPolicy");
  else if (!["IfNeeded", "Never"].includes(reinvocationPolicy))
    errors.notSupported("spec.reinvocationPolicy", reinvocationPolicy, ["IfNeeded", "Never"]);
  return errors.list;
}

function checkMutation(
  mutation: Mutation,
  scope: CompileOptions,
  errors: Errors,
  at: string,
): void {
  const { patchType } = mutation;
  const known = ["ApplyConfiguration", "JSONPatch"];
  if (!patchType) return void errors.required(`${at}.patchType`);
  if (!known.includes(patchType))
    return void errors.notSupported(`${at}.patchType`, patchType, known);
  const [patchField, other] =
    patchType === "JSONPatch"
      ? (["jsonPatch", "applyConfiguration"] as const)
      : (["applyConfiguration", "jsonPatch"] as const);
  const expression = compileMutation(mutation, scope);
  if (!mutation[patchField])
    errors.required(`${at}.${patchField}`, `must be specified when patchType is ${patchType}`);
  else if (!expression.source) errors.required(`${at}.${patchField}.expression`);
  else reportCompileError(expression, `${at}.${patchField}.expression`, errors);
  if (mutation[other])
    errors.invalid(
      `${at}.${other}`,
      `{${other}}`,
      `must not be specified when patchType is ${patchType}`,
    );
}

/** DELETE requests cannot be mutated. */
function checkMutable({ resourceRules = [] }: MatchResources, errors: ErrorList, at: string): void {
  const supported = ["*", "CONNECT", "CREATE", "UPDATE"];
  for (const operation of resourceRules.flatMap((rule) => rule.operations ?? []))
    if (!supported.includes(operation))
      errors.notSupported(`${at}.resourceRules.operations`, operation, supported);
}

function checkExpression(
  source: string,
  result: Parameters<typeof compile>[1],
  scope: CompileOptions,
  errors: Errors,
  at: string,
): void {
  reportCompileError(compile(source, result, { ...scope, isNew: true }), at, errors);
}

function checkValidation(
  validation: Validation,
  scope: CompileOptions,
  errors: Errors,
  at: string,
): void {
  const { expression = "", message, messageExpression, reason } = validation;
  if (!expression.trim()) errors.required(`${at}.expression`, "expression is not specified");
  else checkExpression(expression, "bool", scope, errors, `${at}.expression`);
  if (messageExpression?.trim())
    checkExpression(
      messageExpression,
      "string",
      { ...scope, withoutAuthorizer: true },
      errors,
      `${at}.messageExpression`,
    );
  else if (messageExpression)
    errors.invalid(`${at}.messageExpression`, messageExpression, "must be non-empty if specified");
  if (message && !message.trim())
    errors.invalid(`${at}.message`, message, "must be non-empty if specified");
  else if (message && /[\n\r]/.test(message.trim()))
    errors.invalid(`${at}.message`, message, "must not contain line breaks");
  const reasons = ["Forbidden", "Invalid", "RequestEntityTooLarge"];
  if (reason !== undefined && !reasons.includes(reason))
    errors.notSupported(`${at}.reason`, reason, reasons);
}

function checkParamKind(
  { apiVersion = "", kind = "" }: ParamKind,
  errors: Errors,
  at: string,
): void {
  const parts = apiVersion.split("/");
  const [version = "", group = ""] = [...parts].reverse();
  const reportInvalid = (text: string, messages: readonly string[]) => {
    if (messages.length > 0) errors.invalid(`${at}.apiVersion`, text, messages.join(","));
  };
  if (!apiVersion) errors.required(`${at}.apiVersion`);
  else if (parts.length > 2)
    errors.invalid(`${at}.apiVersion`, apiVersion, `unexpected GroupVersion string: ${apiVersion}`);
  else {
    if (group) reportInvalid(group, dns1123Subdomain(group));
    if (!version) errors.invalid(`${at}.apiVersion`, apiVersion, "version must be specified");
    else reportInvalid(version, dns1035Label(version));
  }
  const messages = dns1035Label(kind.toLowerCase());
  if (!kind) errors.required(`${at}.kind`);
  else if (messages.length > 0)
    errors.invalid(
      `${at}.kind`,
      kind,
      `may have mixed case, but should otherwise match: ${messages.join(",")}`,
    );
}

function checkMatch(match: MatchResources, errors: ErrorList, at: string): void {
  const { matchPolicy } = match;
  if (matchPolicy !== undefined && !["Equivalent", "Exact"].includes(matchPolicy))
    errors.notSupported(`${at}.matchPolicy`, matchPolicy, ["Equivalent", "Exact"]);
  for (const field of ["namespaceSelector", "objectSelector"] as const)
    validateLabelSelector(match[field], `${at}.${field}`, errors);
  for (const field of ["resourceRules", "excludeResourceRules"] as const)
    for (const [i, rule] of (match[field] ?? []).entries()) {
      const names = rule.resourceNames ?? [];
      for (const [j, name] of names.entries()) {
        errors.invalidEach(`${at}.${field}[${i}].resourceNames[${j}]`, name, pathSegment(name));
        if (names.indexOf(name) < j)
          errors.duplicate(`${at}.${field}[${i}].resourceNames[${j}]`, name);
      }
      checkRule(rule, errors, `${at}.${field}[${i}]`);
    }
}

/** Validates the fields that both binding kinds share. */
function checkBindingSpec({
  policyName = "",
  paramRef,
  matchResources,
}: MutatingAdmissionPolicyBinding["spec"]): ErrorList {
  const errors = new ErrorList();
  if (!policyName) errors.required("spec.policyName");
  else errors.invalidEach("spec.policyName", policyName, dns1123Subdomain(policyName));
  if (paramRef) checkParamRef(paramRef, errors, "spec.paramRef");
  if (matchResources) checkMatch(matchResources, errors, "spec.matchResources");
  return errors;
}

export function checkMutatingBinding({
  spec,
}: MutatingAdmissionPolicyBinding): readonly FieldError[] {
  const errors = checkBindingSpec(spec);
  checkMutable(spec.matchResources ?? {}, errors, "spec.matchResources");
  return errors.list;
}

export function checkBinding({ spec }: ValidatingAdmissionPolicyBinding): readonly FieldError[] {
  const errors = checkBindingSpec(spec);
  const { validationActions: actions = [] } = spec;
  const at = "spec.validationActions";
  for (const [i, action] of actions.entries()) {
    if (!["Audit", "Deny", "Warn"].includes(action))
      errors.notSupported(`${at}[${i}]`, action, ["Audit", "Deny", "Warn"]);
    if (actions.indexOf(action) < i) errors.duplicate(`${at}[${i}]`, action);
  }
  if (actions.includes("Deny") && actions.includes("Warn"))
    errors.invalid(
      at,
      actions,
      "must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)",
    );
  if (actions.length === 0) errors.required(at, "at least one validation action is required");
  return errors.list;
}

function checkParamRef(
  { name, selector, parameterNotFoundAction: action }: ParamRef,
  errors: ErrorList,
  at: string,
): void {
  const both = "name and selector are mutually exclusive";
  if (name) errors.invalidEach(`${at}.name`, name, pathSegment(name));
  if (name && selector) errors.forbidden(`${at}.name`, both);
  validateLabelSelector(selector, `${at}.selector`, errors);
  if (name && selector) errors.forbidden(`${at}.selector`, both);
  if (!name && !selector) errors.required(at, "one of name or selector must be specified");
  if (!action) errors.required(`${at}.parameterNotFoundAction`);
  else if (!["Allow", "Deny"].includes(action))
    errors.notSupported(`${at}.parameterNotFoundAction`, action, ["Deny", "Allow"], true);
}
