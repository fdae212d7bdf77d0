// The text of a join token: a bootstrap token of Kubernetes, the hash of the cluster's CA, and the
// expiry.

import { createHash, X509Certificate } from "node:crypto";
import { UsageError } from "../../../api/options/usage-error.ts";
import { certificatesIn } from "../../../platform/crypto/certificate.ts";

export interface JoinToken {
  id: string;
  secret: string;
  /**
   * SHA-256 of the CA's SubjectPublicKeyInfo in hex, as kubeadm's --discovery-token-ca-cert-hash.
   */
  caHash: string;
  /**
   * Milliseconds since the epoch; only for messages, since the API server does not say why it
   * refuses a token.
   */
  expires?: number | undefined;
  /**
   * In a control plane token, the hex key that decrypts the bundle of cluster keys. It is never
   * sent to the cluster.
   */
  key?: string | undefined;
}

const TOKEN_PATTERN =
  /^([a-z0-9]{6})\.([a-z0-9]{16})\.([0-9a-f]{64})\.([a-z0-9]{1,8})(?:\.([0-9a-f]+))?$/;

/** ID.SECRET.HASH.EXPIRY[.KEY]. The expiry is in seconds and base 36, 0 for none. */
export const formatToken = ({ id, secret, caHash, expires = 0, key }: JoinToken): string =>
  [id, secret, caHash, Math.floor(expires / 1000).toString(36), ...(key ? [key] : [])].join(".");

/** Throws a UsageError for a malformed token. The message omits the token, which is secret. */
export function parseToken(text: string): JoinToken {
  const [, id = "", secret = "", caHash, expiry = "", key] = TOKEN_PATTERN.exec(text.trim()) ?? [];
  if (!caHash)
    throw new UsageError(
      "--token is not a complete join token: copy the whole line that 'kubun token create' prints",
    );
  return { id, secret, caHash, expires: Number.parseInt(expiry, 36) * 1000 || undefined, key };
}

/** What the API server takes as a bearer token. */
export const bearerOf = ({ id, secret }: Pick<JoinToken, "id" | "secret">): string =>
  `${id}.${secret}`;

export const caHashOf = (pem: string): string =>
  createHash("sha256")
    .update(new X509Certificate(pem).publicKey.export({ type: "spki", format: "der" }))
    .digest("hex");

export const caHashesOf = (bundle: string): string[] => certificatesIn(bundle).map(caHashOf);

/** Whether a hash is that of a CA in the bundle, or of one that a rotation has replaced. */
export const isOwnCa = (hash: string, bundle: string, formerCas: readonly string[] = []): boolean =>
  formerCas.includes(hash) || caHashesOf(bundle).includes(hash);
