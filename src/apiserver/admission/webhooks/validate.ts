// Calls validating webhooks in parallel. Any denial rejects the request.
import type { KubeObject } from "../../../api/object.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionSource } from "../model/admission.ts";
import { call } from "./call.ts";
import { hooksOf, type Invocation, invocationOf } from "./hooks.ts";

export async function validate(
  request: AdmissionRequest,
  configurations: readonly KubeObject[],
  source: AdmissionSource,
): Promise<void> {
  const invocations: Invocation[] = [];
  for (const hook of hooksOf(configurations, source.gates.version)) {
    const invocation = await invocationOf(hook, request, source, false);
    if (invocation) invocations.push(invocation);
  }
  const { context } = request;
  const callHook = async (invocation: Invocation, i: number) => {
    if (await call(invocation, false, context, source)) return;
    context.audit?.annotate(
      `failed-open.validating.webhook.admission.k8s.io/round_0_index_${i}`,
      invocation.hook.webhook.name,
    );
  };
  const results = await Promise.allSettled(invocations.map(callHook));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}
