// Calls one admission webhook, and distinguishes denials from failures.

import type { AdmissionResponse } from "../../../api/gen/admission/v1.ts";
import { badRequest, internalError, type StatusError, timeout } from "../../../api/status.ts";
import { logger } from "../../../platform/log.ts";
import type { RequestContext } from "../../model/request.ts";
import type { AdmissionSource } from "../model/admission.ts";
import { annotateFor } from "../model/admission.ts";
import type { Invocation } from "./hooks.ts";
import {
  decodeReview,
  denialError,
  operationsOf,
  reviewVersion,
  verifyResponse,
} from "./response.ts";

const log = logger("kube-apiserver");

const timedOut = (): StatusError => timeout("request did not complete within the allotted timeout");

/** Infinity for a request without a deadline. */
const secondsLeft = ({ deadline = Number.POSITIVE_INFINITY }: RequestContext): number =>
  Math.ceil((deadline - performance.now()) / 1000);

/** Once the client has got 504, no further webhook is called and nothing is stored. */
function checkDeadline(context: RequestContext): void {
  if (secondsLeft(context) <= 0) throw timedOut();
}

/**
 * Returns the operations of the patch if the webhook allows the request, or undefined for an ignored
 * failure. Otherwise throws a StatusError.
 */
export async function call(
  { hook: { webhook, configuration, uid, generation }, admissionRequest }: Invocation,
  isMutating: boolean,
  context: RequestContext,
  source: AdmissionSource,
): Promise<unknown[] | undefined> {
  const {
    name,
    sideEffects = "",
    failurePolicy,
    timeoutSeconds = 10,
    clientConfig,
    admissionReviewVersions,
  } = webhook;
  if (context.dryRun && !["None", "NoneOnDryRun"].includes(sideEffects))
    throw badRequest(`admission webhook ${JSON.stringify(name)} does not support dry run`);
  const seconds = Math.min(timeoutSeconds, secondsLeft(context));
  if (seconds <= 0) throw timedOut();
  const measured = {
    name,
    type: isMutating ? "admit" : "validating",
    operation: admissionRequest.operation,
    started: performance.now(),
  } as const;
  const kind = isMutating ? "MutatingWebhookConfiguration" : "ValidatingWebhookConfiguration";
  const id = { kind, name: configuration, uid, generation, webhook: name } as const;
  let response: AdmissionResponse;
  let operations: unknown[];
  try {
    const apiVersion = reviewVersion(admissionReviewVersions ?? []);
    const review = { kind: "AdmissionReview", apiVersion, request: admissionRequest };
    const answer = await source
      .callWebhook(clientConfig, review, seconds)
      .then((text) => decodeReview(text, apiVersion))
      .catch((error: Error) => {
        throw new Error(`failed to call webhook: ${error.message}`);
      });
    response = verifyResponse(answer, apiVersion, admissionRequest.uid, isMutating);
    annotateFor(name, response.auditAnnotations, context);
    for (const text of response.warnings ?? []) context.warn?.(text);
    operations = isMutating && response.allowed ? operationsOf(response) : [];
  } catch (error) {
    const why = `failed calling webhook ${JSON.stringify(name)}: ${(error as Error).message}`;
    // Otherwise a client could skip a webhook that fails open, by asking for a short timeout.
    if (seconds < timeoutSeconds && why.endsWith("context deadline exceeded")) {
      source.metrics.observeWebhook(measured, "failed", 504);
      throw timedOut();
    }
    const isSimulated = source.isSimulatedWebhook(clientConfig);
    const isIgnored = isSimulated || failurePolicy === "Ignore";
    source.metrics.observeWebhook(measured, isIgnored ? "ignored" : "failed", 503);
    // `status` makes dry runs itself, and must not warn about its own calls.
    if (!isSimulated && !context.dryRun) source.metrics.webhookFailures.failed(id, error as Error);
    if (!isIgnored) throw internalError(why);
    if (isSimulated && failurePolicy !== "Ignore")
      context.warn?.(
        `admission webhook ${JSON.stringify(name)} was skipped, because its pods are simulated`,
      );
    log.warn("Failed calling webhook, failing open", { webhook: name, err: why });
    checkDeadline(context);
    return undefined;
  }
  // Otherwise the dry runs of `status` would clear the failures that it is about to report.
  if (!context.dryRun) source.metrics.webhookFailures.answered(id);
  const denial = response.allowed ? undefined : denialError(name, response.status);
  source.metrics.observeWebhook(measured, denial ? "denied" : "allowed", denial?.code ?? 200);
  if (denial) throw denial;
  checkDeadline(context);
  return operations;
}
