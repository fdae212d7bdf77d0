// Bootstrap token Secrets, with which a new node and a cluster authenticate each other
// (k8s.io/cluster-bootstrap/token).

import { Buffer } from "../../platform/buffer.ts";
import { parseInstant } from "../codec/time.ts";
import type * as core from "../gen/core/v1.ts";

export const BOOTSTRAP_TOKEN = "bootstrap.kubernetes.io/token";
export const BOOTSTRAP_PREFIX = "bootstrap-token-";

export const bootstrapField = (secret: Pick<core.Secret, "data">, key: string): string =>
  Buffer.from(secret.data?.[key] ?? "", "base64").toString();

/**
 * The expiration in milliseconds since the epoch, or Infinity. An invalid time counts as expired.
 */
export function bootstrapTokenExpiration(secret: Pick<core.Secret, "data">): number {
  const text = bootstrapField(secret, "expiration");
  if (text === "") return Number.POSITIVE_INFINITY;
  try {
    const { seconds, nanos } = parseInstant(text);
    return seconds * 1000 + nanos / 1e6;
  } catch {
    return 0;
  }
}
