// Bootstrap token Secrets, with which a new node and a cluster authenticate each other
// (k8s.io/cluster-bootstrap/token).

import { Buffer } from "../../platform/buffer.ts";
import type * as core from "../gen/core/v1.ts";

export const BOOTSTRAP_TOKEN = "bootstrap.kubernetes.io/token";
export const BOOTSTRAP_PREFIX = "bootstrap-token-";

export const bootstrapField = (secret: Pick<core.Secret, "data">, key: string): string =>
  Buffer.from(secret.data?.[key] ?? "", "base64").toString();

const RFC3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

/**
 * The expiration in milliseconds since the epoch, or Infinity. An invalid time counts as expired.
 */
export function bootstrapTokenExpiration(secret: Pick<core.Secret, "data">): number {
  const text = bootstrapField(secret, "expiration");
  if (text === "") return Number.POSITIVE_INFINITY;
  return (RFC3339.test(text) && Date.parse(text)) || 0;
}
