// Calls mutating webhooks in order, and reinvokes them according to their reinvocationPolicy.

import type { KubeObject } from "../../../api/object.ts";
import { PatchError } from "../../../api/patch/errors.ts";
import { applyJsonPatch } from "../../../api/patch/json.ts";
import { internalError } from "../../../api/status.ts";
import { stringifyJson } from "../../../platform/bigint-json.ts";
import { BodyDecodeError } from "../../registry/body.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionSource, AdmitResult } from "../model/admission.ts";
import { ReinvocationContext, replaceObject } from "../model/mutation.ts";
import { call } from "./call.ts";
import { type Hook, hooksOf, type Invocation, invocationOf } from "./hooks.ts";

const reinvocationContexts = new WeakMap<AdmissionRequest, ReinvocationContext<Hook>>();

export async function mutate(
  request: AdmissionRequest,
  configurations: readonly KubeObject[],
  source: AdmissionSource,
): Promise<AdmitResult> {
  const previousRound = reinvocationContexts.get(request);
  const reinvocation = previousRound ?? new ReinvocationContext<Hook>();
  previousRound?.requireReinvocationIfChanged(request.object);
  reinvocationContexts.set(request, reinvocation);
  let needsReinvocation = false;
  for (const [i, hook] of hooksOf(configurations, source.gates.version).entries()) {
    if (previousRound && !reinvocation.shouldReinvoke(hook)) continue;
    const invocation = await invocationOf(hook, request, source, true);
    if (!invocation) continue;
    if (
      await callMutatingHook(
        request,
        invocation,
        `round_${previousRound ? 1 : 0}_index_${i}`,
        source,
      )
    ) {
      reinvocation.requireReinvocation();
      needsReinvocation = true;
    }
    reinvocation.recordInvocation(hook, hook.webhook.reinvocationPolicy);
  }
  reinvocation.saveSnapshot(request.object);
  return needsReinvocation ? "again" : undefined;
}

/**
 * Calls a webhook, and resolves with whether it changed the object. `auditKeySuffix` is part of the
 * audit annotation keys.
 */
async function callMutatingHook(
  request: AdmissionRequest,
  invocation: Invocation,
  auditKeySuffix: string,
  source: AdmissionSource,
): Promise<boolean> {
  const { configuration, webhook } = invocation.hook;
  const { audit } = request.context;
  const webhookIdentity = { configuration, webhook: webhook.name };
  let mutated = false;
  try {
    const operations = await call(invocation, true, request.context, source);
    if (!operations)
      audit?.annotate(
        `failed-open.mutation.webhook.admission.k8s.io/${auditKeySuffix}`,
        webhook.name,
      );
    if (!operations?.length) return false;
    // Applying a patch can change its values.
    const annotation =
      audit?.hasLevel("Request") &&
      stringifyJson({ ...webhookIdentity, patch: operations, patchType: "JSONPatch" });
    mutated = await patch(request, invocation, operations);
    if (annotation) audit?.annotate(`patch.webhook.admission.k8s.io/${auditKeySuffix}`, annotation);
    return mutated;
  } finally {
    audit?.annotate(
      `mutation.webhook.admission.k8s.io/${auditKeySuffix}`,
      JSON.stringify({ ...webhookIdentity, mutated }),
    );
  }
}

/**
 * Applies a webhook's JSON patch to the request's object. Returns true if the object
 * changed.
 */
async function patch(
  request: AdmissionRequest,
  { hook, matchedResource, admissionRequest }: Invocation,
  operations: readonly unknown[],
): Promise<boolean> {
  let next: unknown;
  try {
    if (request.operation === "delete")
      throw internalError(
        `admission webhook ${JSON.stringify(hook.webhook.name)} attempted to modify the object, which is not supported for this operation`,
      );
    next = applyJsonPatch(admissionRequest.object, operations);
  } catch (error) {
    if (error instanceof PatchError) throw internalError(error.message);
    throw error;
  }
  // The webhook caused this error, so it is not reported as a bad request.
  return replaceObject(request, matchedResource, admissionRequest.object, next).catch(
    (error: unknown) => {
      throw error instanceof BodyDecodeError ? internalError(error.detail) : error;
    },
  );
}
