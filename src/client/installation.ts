// What an operator that runs with the identity of `manifestsOf` knows about its manifests.
import { parseJson } from "../api/codec/exact.ts";
import { stringifyJson } from "../platform/bigint-json.ts";

/** Answers an AdmissionReview or a ConversionReview. */
export type Webhook = (review: unknown) => Promise<object>;

export interface Installation {
  readonly namespace: string;
  readonly name: string;
  /** Set in a `Cluster`, whose API server calls the webhooks without a port or a certificate. */
  readonly isInProcess: boolean;
  /** Whether the pod has a certificate that another program renews. */
  readonly hasMountedCertificate: boolean;
  /** The webhooks of the running operators. */
  readonly webhooks: Set<{
    readonly path: string;
    /** The versions of its kind that the operator knows. */
    readonly versions: readonly string[];
    readonly answer: Webhook;
  }>;
}

/** The API server shows its client the message of a review, but not the body of an HTTP error. */
function refusalOf(review: unknown, message: string): object {
  const { apiVersion, kind, request } = review as Record<string, { uid?: string } | string>;
  const verdict =
    kind === "ConversionReview"
      ? { result: { status: "Failure", message } }
      : { allowed: false, status: { code: 500, message } };
  return { apiVersion, kind, response: { uid: Object(request).uid, ...verdict } };
}

/**
 * @param body a review, in JSON
 * @throws if it is not JSON, or if no operator runs, so that the failurePolicy applies
 */
export async function answerWebhook(
  { name, webhooks }: Installation,
  path: string,
  body: string,
): Promise<string> {
  const webhook = [...webhooks].find((each) => each.path === path);
  const review = parseJson(body);
  const message = `no running operator of ${name} serves ${path}: deploy an image that has this webhook and every version of the CRD, with its own manifests`;
  if (webhooks.size === 0) throw new Error(message);
  return stringifyJson(webhook ? await webhook.answer(review) : refusalOf(review, message));
}
