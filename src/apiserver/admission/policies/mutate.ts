// Applies MutatingAdmissionPolicies in order
// (k8s.io/apiserver/pkg/admission/plugin/policy/mutating).

import type { MutatingAdmissionPolicyBinding } from "../../../api/gen/admissionregistration/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { StatusError } from "../../../api/status.ts";
import type { AdmissionRequest, Resource } from "../../registry/registry.ts";
import type { AdmissionSource, AdmitResult } from "../model/admission.ts";
import { refusal } from "../model/admission.ts";
import { AuthorizationCache } from "../model/decisions.ts";
import {
  CostBudget,
  evaluateMatchConditions,
  OutOfBudget,
  variablesOf,
} from "../model/expressions.ts";
import { matchedKind, ReinvocationContext, replaceObject } from "../model/mutation.ts";
import { buildAdmissionRequest } from "../model/review.ts";
import {
  type BindingWithParam,
  matchPolicy,
  namespaceOf,
  POLICY_BUDGET,
  type PolicySet,
  withBindings,
} from "./bound.ts";
import { applyJsonPatchMutation, MutationError, mergeApplyConfiguration } from "./patches.ts";
import { type Policy, withPolicyVariables } from "./policy.ts";

interface Invocation extends BindingWithParam<KubeObject> {
  readonly policy: Policy;
  readonly matchedResource: Resource;
}

interface Failure {
  readonly message: string;
  readonly reason?: string;
}

const failure = (
  policy: Policy,
  binding: KubeObject | undefined,
  why: string,
  reason?: string,
): Failure => ({
  message: binding
    ? `policy '${policy.name}' with binding '${binding.metadata.name}' denied request: ${why}`
    : `policy "${policy.name}" denied request: ${why}`,
  reason,
});

function denialError(request: AdmissionRequest, failures: readonly Failure[]): StatusError {
  const { status } = refusal(request, "");
  const [{ message, reason = status.reason }] = failures as [Failure];
  return new StatusError({
    ...status,
    message,
    reason,
    details: { ...status.details, causes: failures.map((f) => ({ message: f.message })) },
  });
}

const reinvocationContexts = new WeakMap<AdmissionRequest, ReinvocationContext<string>>();

/** Runs all policies, then throws a StatusError if one with failurePolicy Fail has failed. */
export async function mutate(
  request: AdmissionRequest,
  sets: readonly PolicySet[],
  source: AdmissionSource,
): Promise<AdmitResult> {
  const previousContext = reinvocationContexts.get(request);
  const reinvocation = previousContext ?? new ReinvocationContext<string>();
  previousContext?.requireReinvocationIfChanged(request.object);
  reinvocationContexts.set(request, reinvocation);
  const failures: Failure[] = [];
  // Policies are matched against the object before any mutation.
  const invocations: Invocation[] = [];
  for (const [policy, bindings] of withBindings<MutatingAdmissionPolicyBinding>(
    sets,
    source.gates.version,
  )) {
    const found = await matchPolicy(policy, bindings, request, source, (why, binding) =>
      failures.push(failure(policy, binding, why)),
    );
    for (const pair of found?.bindingParams ?? [])
      invocations.push({ ...pair, policy, matchedResource: found!.matchedResource });
  }
  let needsReinvocation = false;
  for (const invocation of invocations) {
    const { policy, binding, param } = invocation;
    const key = [
      policy.name,
      binding.metadata.name,
      param?.metadata.namespace,
      param?.metadata.name,
    ].join("/");
    const { isMet, isApplied, changed, errors } = await invoke(
      invocation,
      request,
      source,
      !previousContext || reinvocation.shouldReinvoke(key),
    );
    if (policy.spec.failurePolicy !== "Ignore")
      failures.push(...errors.map((why) => failure(policy, binding, why, "Invalid")));
    if (changed) reinvocation.requireReinvocation();
    needsReinvocation ||= isApplied;
    if (isMet) reinvocation.recordInvocation(key, policy.spec.reinvocationPolicy);
  }
  // Unlike a webhook, a policy is also reinvoked for its own mutation, even one that changed
  // nothing.
  if (needsReinvocation) reinvocation.requireReinvocation();
  reinvocation.saveSnapshot(request.object);
  if (failures.length > 0) throw denialError(request, failures);
  return needsReinvocation ? "again" : undefined;
}

/** @param shouldMutate if false, only the policy's match conditions are evaluated */
async function invoke(
  { policy, matchedResource, param }: Invocation,
  request: AdmissionRequest,
  source: AdmissionSource,
  shouldMutate: boolean,
) {
  const namespace = await namespaceOf(request, source);
  const decisions = new AuthorizationCache(source.authorize);
  const buildVariables = async () => {
    const review = await buildAdmissionRequest(request, matchedResource, true);
    return {
      object: review.object,
      variables: variablesOf(review, request.context.user, decisions.authorize, {
        params: param,
        namespace,
      }),
    };
  };
  let inputs = await buildVariables();
  const met = await decisions.evaluate(() =>
    evaluateMatchConditions(policy.conditions, inputs.variables, policy.spec.failurePolicy),
  );
  const outcome = {
    isMet: met === true && shouldMutate,
    isApplied: false,
    changed: false,
    errors: typeof met === "object" ? [met.error] : [],
  };
  for (const { type, patch } of outcome.isMet && inputs.object ? policy.mutations : []) {
    try {
      const result = await decisions.evaluate(() => {
        const budget = new CostBudget(POLICY_BUDGET);
        return budget.evaluate(patch, withPolicyVariables(policy, inputs.variables, budget));
      });
      if ("error" in result) throw new MutationError(result.error);
      const next = (type === "JSONPatch" ? applyJsonPatchMutation : mergeApplyConfiguration)(
        matchedKind(request, matchedResource),
        inputs.object!,
        result.value,
      );
      outcome.isApplied = true;
      if (!(await replaceObject(request, matchedResource, inputs.object, next))) continue;
      outcome.changed = true;
      inputs = await buildVariables();
    } catch (error) {
      if (!(error instanceof MutationError || error instanceof OutOfBudget)) throw error;
      outcome.errors.push(error.message);
    }
  }
  return outcome;
}
