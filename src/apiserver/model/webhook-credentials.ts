// How the API server authenticates to admission webhooks.

import type { CredentialCache } from "../../client/credentials.ts";

export interface WebhookIdentity {
  readonly credentials: CredentialCache;
  /** A client certificate, in PEM. */
  readonly keyPair: { readonly cert: string; readonly key: string } | undefined;
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * Selects the identity for a webhook's URL, if there is one.
 * @throws {Error} if it cannot be used
 */
export type WebhookCredentials = (url: URL) => WebhookIdentity | undefined;
