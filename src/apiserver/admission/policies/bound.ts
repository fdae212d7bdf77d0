// Finds the policies, bindings and parameters that apply to a request.

import type { MutatingAdmissionPolicyBinding } from "../../../api/gen/admissionregistration/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { StatusError } from "../../../api/status.ts";
import type { KubernetesVersion } from "../../../api/version.ts";
import type { AdmissionRequest, Resource } from "../../registry/registry.ts";
import type { AdmissionSource } from "../model/admission.ts";
import { matchCriteriaOf, matchRequest } from "../model/matching.ts";
import { PolicyConfigError, paramResource, paramsOf } from "./params.ts";
import { type Policy, type PolicyObject, policyOf } from "./policy.ts";

/** The CEL cost budget for evaluating a policy with one binding and one parameter object. */
export const POLICY_BUDGET = 10_000_000;

type Binding = KubeObject & { readonly spec: MutatingAdmissionPolicyBinding["spec"] };

export interface BindingWithParam<B> {
  readonly binding: B;
  readonly param: KubeObject | undefined;
}

/** Reports a misconfigured policy or binding. */
type ReportError<B> = (message: string, binding?: B) => void;

const byName = (a: KubeObject, b: KubeObject) =>
  (a.metadata.name ?? "") < (b.metadata.name ?? "") ? -1 : 1;

/**
 * The policies and bindings from one source: static manifests or the API. A binding can refer only
 * to a policy from the same source.
 */
export interface PolicySet {
  readonly policies: readonly KubeObject[];
  readonly bindings: readonly KubeObject[];
}

/** Policies with their bindings, ordered by set and then by name. Unbound policies are omitted. */
export const withBindings = <B extends Binding>(
  sets: readonly PolicySet[],
  version: KubernetesVersion,
): [Policy, B[]][] =>
  sets.flatMap(({ policies, bindings }) =>
    policies.toSorted(byName).flatMap((object): [Policy, B[]][] => {
      const policyBindings = (bindings as readonly B[])
        .filter(({ spec }) => spec.policyName === object.metadata.name)
        .sort(byName);
      return policyBindings.length > 0
        ? [[policyOf(object as PolicyObject, version), policyBindings]]
        : [];
    }),
  );

/**
 * Returns the request's Namespace for the CEL variable `namespaceObject`, or undefined for a
 * cluster-scoped object.
 */
export const namespaceOf = async (
  { object: { metadata } }: AdmissionRequest,
  source: AdmissionSource,
) => (metadata.namespace ? source.get("", "namespaces", undefined, metadata.namespace) : undefined);

/**
 * The matched API version and the binding and parameter pairs, or undefined if the policy does not
 * match.
 */
export async function matchPolicy<B extends Binding>(
  { criteria, spec }: Policy,
  bindings: readonly B[],
  request: AdmissionRequest,
  source: AdmissionSource,
  reportError: ReportError<B>,
): Promise<{ matchedResource: Resource; bindingParams: BindingWithParam<B>[] } | undefined> {
  /** A configuration error denies the request, unless failurePolicy is Ignore. */
  const catchConfigError = async <T>(
    run: () => Promise<T> | T,
    binding?: B,
  ): Promise<T | undefined> => {
    try {
      return await run();
    } catch (error) {
      if (!(error instanceof PolicyConfigError || error instanceof StatusError)) throw error;
      if (spec.failurePolicy !== "Ignore")
        reportError(
          `failed to configure ${binding ? "binding" : "policy"}: ${error.message}`,
          binding,
        );
      return undefined;
    }
  };
  const matchedResource = await catchConfigError(() => matchRequest(criteria, request, source));
  if (!matchedResource) return undefined;
  const params =
    spec.paramKind && (await catchConfigError(() => paramResource(spec.paramKind!, source)));
  if (spec.paramKind && !params) return undefined;
  const { kind, object } = request;
  const namespace =
    kind.group === "" && kind.kind === "Namespace"
      ? object.metadata.name
      : object.metadata.namespace;
  const bindingParams: BindingWithParam<B>[] = [];
  for (const binding of bindings) {
    const { matchResources: match, paramRef } = binding.spec;
    const found = await catchConfigError(async () => {
      const rules = match?.resourceRules?.length ? match.resourceRules : undefined;
      if (match && !(await matchRequest(matchCriteriaOf(match, rules), request, source))) return [];
      return paramsOf(params, paramRef, namespace);
    }, binding);
    for (const param of found ?? []) bindingParams.push({ binding, param });
  }
  return { matchedResource, bindingParams };
}
