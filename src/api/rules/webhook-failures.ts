// What the API server reports about webhooks whose calls keep failing, for `kubun status`.

/** Responds with a JSON array of WebhookFailure. */
export const WEBHOOK_FAILURES_PATH = "/kubun/v1/webhook-failures";

export interface WebhookId {
  /** The object that configures the webhook. */
  readonly kind:
    | "MutatingWebhookConfiguration"
    | "ValidatingWebhookConfiguration"
    | "CustomResourceDefinition";
  readonly name: string;
  readonly uid: string | undefined;
  readonly generation: number | undefined;
  /** Absent for a conversion webhook. */
  readonly webhook?: string;
}

export interface WebhookFailure extends WebhookId {
  /** How many calls in a row have failed. */
  readonly count: number;
  /** The error of the last one. */
  readonly error: string;
}
