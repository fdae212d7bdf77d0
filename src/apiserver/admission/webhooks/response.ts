// Verifies the responses of admission webhooks
// (k8s.io/apiserver/pkg/admission/plugin/webhook/request).
import { decodeKubernetesReply } from "../../../api/codec/reply.ts";
import { parseJsonStrict } from "../../../api/codec/strict.ts";
import type { AdmissionResponse, AdmissionReview } from "../../../api/gen/admission/v1.ts";
import { decodePatch } from "../../../api/patch/json.ts";
import { messageSchema } from "../../../api/schema.ts";
import { type Status, StatusError } from "../../../api/status.ts";
import { Buffer } from "../../../platform/buffer.ts";

const supportedVersions = ["v1", "v1beta1"];

/** The first supported version in a webhook's admissionReviewVersions. */
export function reviewVersion(versions: readonly string[]): string {
  const found = versions.find((v) => supportedVersions.includes(v));
  if (!found)
    throw new Error(
      "could not create admission objects: webhook does not accept known AdmissionReview versions (v1, v1beta1)",
    );
  return `admission.k8s.io/${found}`;
}

const admissionReview = messageSchema("k8s.io.api.admission.v1.AdmissionReview");

/** Decodes a webhook's reply. The two versions have the same fields. */
export const decodeReview = (text: string, apiVersion: string): AdmissionReview =>
  decodeKubernetesReply(text, admissionReview, { apiVersion, kind: "AdmissionReview" });

/** Throws if the response is invalid. */
export function verifyResponse(
  review: AdmissionReview,
  apiVersion: string,
  uid: string,
  isMutating: boolean,
): AdmissionResponse {
  const { response } = review;
  const refuse = (why: string): never => {
    throw new Error(`received invalid webhook response: ${why}`);
  };
  if (!response) return refuse("webhook response was absent");
  const { patch = "", patchType } = response;
  // v1beta1 does not require the remaining checks.
  if (apiVersion.endsWith("/v1beta1")) return { ...response, patchType: "JSONPatch" };
  if (response.uid !== uid)
    refuse(`expected response.uid=${JSON.stringify(uid)}, got ${JSON.stringify(response.uid)}`);
  if (review.apiVersion !== apiVersion || review.kind !== "AdmissionReview")
    refuse(
      `expected webhook response of ${apiVersion}, Kind=AdmissionReview, got ${review.apiVersion ?? "/"}, Kind=${review.kind ?? ""}`,
    );
  if (!isMutating) {
    if (patch) refuse("validating webhook may not return response.patch");
    if (patchType !== undefined) refuse("validating webhook may not return response.patchType");
    return response;
  }
  if (patch && patchType === undefined)
    refuse("webhook returned response.patch but not response.patchType");
  if (!patch && patchType !== undefined)
    refuse("webhook returned response.patchType but not response.patch");
  if (patchType === "") refuse('webhook returned invalid response.patchType of ""');
  return response;
}

/**
 * The operations of an allowing response's JSON patch. Go writes an empty patch as `null`.
 * @throws Error if the patch cannot be read, which counts as a failed call
 */
export function operationsOf({ patch, patchType }: AdmissionResponse): unknown[] {
  if (!patch) return [];
  let operations: unknown[];
  try {
    operations = decodePatch(parseJsonStrict(Buffer.from(patch, "base64").toString()).value);
  } catch (error) {
    throw new Error(`received undecodable patch in webhook response: ${(error as Error).message}`);
  }
  if (operations.length > 0 && patchType !== "JSONPatch")
    throw new Error(`unsupported patch type ${JSON.stringify(patchType)}`);
  return operations;
}

/**
 * Builds the error for a request that a webhook denied, using the status code and reason from the
 * webhook's response.
 */
export function denialError(webhook: string, status: Partial<Status> = {}): StatusError {
  const by = `admission webhook ${JSON.stringify(webhook)} denied the request`;
  const why = status.message || status.reason;
  return new StatusError({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    ...status,
    status: !status.status || status.status === "Success" ? "Failure" : status.status,
    message: why ? `${by}: ${why}` : `${by} without explanation`,
    code: Math.max(status.code ?? 0, 400),
  });
}
