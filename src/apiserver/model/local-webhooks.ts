// Webhooks that a test serves as functions, in place of the pods of a Service.

/** Takes the path and the JSON of a review, and returns the JSON of the response. */
export type LocalWebhook = (path: string, body: string) => Promise<string>;

/** By the Service's NAMESPACE/NAME. */
export type LocalWebhooks = Map<string, LocalWebhook>;
