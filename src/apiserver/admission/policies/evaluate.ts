// Evaluates ValidatingAdmissionPolicies (k8s.io/apiserver/pkg/admission/plugin/policy/validating).
import type { Variables } from "../../../api/cel/mod.ts";
import type { ValidatingAdmissionPolicyBinding } from "../../../api/gen/admissionregistration/v1.ts";
import { forbidden, StatusError } from "../../../api/status.ts";
import { Buffer } from "../../../platform/buffer.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionSource } from "../model/admission.ts";
import { AuthorizationCache } from "../model/decisions.ts";
import {
  CostBudget,
  evaluateMatchConditions,
  OutOfBudget,
  variablesOf,
} from "../model/expressions.ts";
import { buildAdmissionRequest } from "../model/review.ts";
import { matchPolicy, namespaceOf, POLICY_BUDGET, type PolicySet, withBindings } from "./bound.ts";
import { type Policy, withPolicyVariables } from "./policy.ts";

/** Bounds the size of an audit event (kubernetes#140001). */
const MAX_AUDITED_FAILURES = 50;

const MAX_MESSAGE_LENGTH = 5 * 1024;

const MAX_ANNOTATION_LENGTH = 10 * 1024;

interface Failure {
  readonly message: string;
  /** The index of the failed validation in the policy. */
  readonly index: number;
  readonly reason?: string;
  /** Set if the expression could not be evaluated, as opposed to evaluating to false. */
  readonly errorType?: "invalid_error" | "out_of_budget";
}

const codes: Readonly<Record<string, number>> = {
  Forbidden: 403,
  Unauthorized: 401,
  RequestEntityTooLarge: 413,
};

function denialError(
  { kind, object }: AdmissionRequest,
  message: string,
  reason = "Invalid",
): StatusError {
  const { status } = forbidden(
    { group: kind.group, resource: kind.plural },
    object.metadata.name ?? "",
    message,
  );
  return new StatusError({
    ...status,
    reason,
    code: codes[reason] ?? 422,
    details: { ...status.details, causes: [{ message }] },
  });
}

/** Throws the first denial after evaluating all policies, since later ones may add warnings. */
export async function evaluate(
  request: AdmissionRequest,
  sets: readonly PolicySet[],
  source: AdmissionSource,
): Promise<void> {
  const denied: StatusError[] = [];
  const audited: object[] = [];
  for (const [policy, bindings] of withBindings<ValidatingAdmissionPolicyBinding>(
    sets,
    source.gates.version,
  ))
    denied.push(...(await denialsOf(policy, bindings, request, source, audited)));
  if (audited.length > 0)
    request.context.audit?.annotate(
      "validation.policy.admission.k8s.io/validation_failure",
      JSON.stringify(audited.slice(0, MAX_AUDITED_FAILURES)),
    );
  if (denied[0]) throw denied[0];
}

/** Adds the failures of bindings with the action Audit to `audited`. */
async function denialsOf(
  policy: Policy,
  bindings: readonly ValidatingAdmissionPolicyBinding[],
  request: AdmissionRequest,
  source: AdmissionSource,
  audited: object[],
): Promise<StatusError[]> {
  const denied: StatusError[] = [];
  const { name } = policy;
  const deny = (message: string, binding?: ValidatingAdmissionPolicyBinding, reason?: string) => {
    const by = `ValidatingAdmissionPolicy '${name}'${binding ? ` with binding '${binding.metadata.name}'` : ""}`;
    denied.push(denialError(request, `${by} denied request: ${message}`, reason));
  };
  const found = await matchPolicy(policy, bindings, request, source, deny);
  if (!found) return denied;
  const admissionRequest = await buildAdmissionRequest(request, found.matchedResource, false);
  const namespace = await namespaceOf(request, source);
  const decisions = new AuthorizationCache(source.authorize);
  const annotations = new Map<string, Set<string>>();
  for (const { binding, param } of found.bindingParams) {
    const { validationActions: actions = [] } = binding.spec;
    const bindingName = binding.metadata.name;
    const variables = variablesOf(admissionRequest, request.context.user, decisions.authorize, {
      params: param,
      namespace,
    });
    const started = performance.now();
    const result = await decisions.evaluate(() => evaluatePolicy(policy, variables));
    for (const { message, reason, index, errorType } of result.failures) {
      const isIgnored = errorType && policy.spec.failurePolicy === "Ignore";
      const labels = {
        error_type: errorType ?? "no_error",
        policy: name,
        policy_binding: bindingName!,
      };
      for (const action of isIgnored ? ["allow"] : actions)
        source.metrics.observePolicyCheck(started, {
          enforcement_action: action.toLowerCase(),
          ...labels,
        });
      if (isIgnored) continue;
      if (actions.includes("Deny")) deny(message, binding, reason);
      if (actions.includes("Audit"))
        audited.push({
          message,
          policy: name,
          binding: bindingName,
          expressionIndex: index,
          validationActions: actions,
        });
      if (actions.includes("Warn"))
        request.context.warn?.(
          `Validation failed for ValidatingAdmissionPolicy '${name}' with binding '${bindingName}': ${message}`,
        );
    }
    for (const [key, value] of result.annotations)
      annotations.set(key, (annotations.get(key) ?? new Set()).add(value));
    for (const message of result.annotationErrors) deny(message, binding);
  }
  for (const [key, values] of annotations)
    request.context.audit?.annotate(`${name}/${key}`, [...values].join(", "));
  return denied;
}

interface PolicyResult {
  readonly failures: readonly Failure[];
  /** Audit annotations. */
  readonly annotations: readonly (readonly [key: string, value: string])[];
  /** Errors in audit annotations. They deny the request, unless failurePolicy is Ignore. */
  readonly annotationErrors: readonly string[];
}

function evaluatePolicy(policy: Policy, request: Variables): PolicyResult {
  const { conditions, spec } = policy;
  const met = evaluateMatchConditions(conditions, request, spec.failurePolicy);
  if (met !== true)
    return {
      failures: met === false ? [] : [{ message: met.error, index: 0, errorType: "invalid_error" }],
      annotations: [],
      annotationErrors: [],
    };
  const failed = failures(policy, request);
  try {
    return { failures: failed, ...annotationsOf(policy, request) };
  } catch (error) {
    // Unlike one annotation's error, this denies a request only if the binding says Deny.
    return { failures: [...failed, budgetFailure(error)], annotations: [], annotationErrors: [] };
  }
}

/** Throws any other error again. */
function budgetFailure(error: unknown): Failure {
  if (!(error instanceof OutOfBudget)) throw error;
  return { message: error.message, index: 0, errorType: "out_of_budget" };
}

function annotationsOf(policy: Policy, request: Variables): Omit<PolicyResult, "failures"> {
  const annotations: [string, string][] = [];
  const annotationErrors: string[] = [];
  if (policy.annotations.length === 0) return { annotations, annotationErrors };
  const budget = new CostBudget(POLICY_BUDGET);
  const variables = withPolicyVariables(policy, request, budget);
  for (const { key, value } of policy.annotations) {
    const result = budget.evaluate(value, variables);
    if ("error" in result) annotationErrors.push(result.error);
    else if (typeof result.value === "string" && result.value.trim())
      annotations.push([key, shortened(result.value.trim())]);
  }
  return {
    annotations,
    annotationErrors: policy.spec.failurePolicy === "Ignore" ? [] : annotationErrors,
  };
}

const shortened = (text: string) => Buffer.from(text).subarray(0, MAX_ANNOTATION_LENGTH).toString();

/** The validations that the request fails. */
function failures(policy: Policy, request: Variables): Failure[] {
  const budget = new CostBudget(POLICY_BUDGET);
  const variables = withPolicyVariables(policy, request, budget);
  const found: Failure[] = [];
  try {
    for (const [index, { validation, condition, message }] of policy.validations.entries()) {
      const result = budget.evaluate(condition, variables);
      if ("error" in result) {
        found.push({ message: result.error, index, errorType: "invalid_error" });
      } else if (result.value !== true) {
        const messageResult = message && budget.evaluate(message, variables);
        const text =
          messageResult && "value" in messageResult && typeof messageResult.value === "string"
            ? messageResult.value.trim()
            : "";
        const isValidMessage =
          Buffer.byteLength(text) <= MAX_MESSAGE_LENGTH && !text.includes("\n");
        const why =
          (isValidMessage && text) ||
          validation.message?.trim() ||
          `failed expression: ${validation.expression.trim()}`;
        found.push({
          message: why,
          index,
          ...(validation.reason && { reason: validation.reason }),
        });
      }
    }
  } catch (error) {
    return [budgetFailure(error)];
  }
  return found;
}
