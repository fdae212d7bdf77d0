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
  readonly webhooks: Set<{ readonly path: string; readonly answer: Webhook }>;
}

/**
 * @param body a review, in JSON
 * @throws Error if no running operator has a webhook at this path
 */
export async function answerWebhook(
  { name, webhooks }: Installation,
  path: string,
  body: string,
): Promise<string> {
  const webhook = [...webhooks].find((each) => each.path === path);
  if (!webhook) throw new Error(`no running operator of ${name} serves ${path}`);
  return stringifyJson(await webhook.answer(parseJson(body)));
}
