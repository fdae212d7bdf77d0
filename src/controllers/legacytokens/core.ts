// Finds unused service account token Secrets (k8s.io/kubernetes/pkg/controller/serviceaccount,
// legacy_serviceaccount_token_cleaner.go).
import type * as core from "../../api/gen/core/v1.ts";
import {
  INVALID_SINCE_LABEL,
  LAST_USED_LABEL,
  SERVICE_ACCOUNT_NAME_KEY,
  SERVICE_ACCOUNT_UID_KEY,
} from "../../api/rules/account-secrets.ts";

const DAY = 86_400_000;

/** The date format of the labels: "2026-01-31". */
export const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10);
const isDay = (text: string | undefined): text is string =>
  text !== undefined && !Number.isNaN(Date.parse(text)) && dayOf(Date.parse(text)) === text;

export interface TokenInput {
  secret: core.Secret;
  account(name: string): core.ServiceAccount | undefined;
  /** Whether a pod in the namespace uses the Secret. */
  isMounted(): boolean;
  now: number;
  /** Milliseconds until an unused token is invalidated, and again until it is deleted. */
  cleanUpPeriod: number;
}

/** Whether token usage has been tracked for a whole period. */
export const isTrackedForFullPeriod = (
  since: string | undefined,
  now: number,
  period: number,
): boolean => isDay(since) && now >= Date.parse(since) + DAY + period;

/** "mark" invalidates the token with a label, which a user can still remove. */
export function evaluateToken({
  secret,
  account,
  isMounted,
  now,
  cleanUpPeriod,
}: TokenInput): "keep" | "mark" | "delete" {
  const { metadata: m } = secret;
  const cutoff = now - cleanUpPeriod;
  if (!(Date.parse(m.creationTimestamp ?? "") < cutoff) || m.deletionTimestamp) return "keep";
  const lastUsed = m.labels?.[LAST_USED_LABEL];
  if (lastUsed !== undefined && (!isDay(lastUsed) || lastUsed >= dayOf(cutoff))) return "keep";
  const owner = account(m.annotations?.[SERVICE_ACCOUNT_NAME_KEY] ?? "");
  const uid = m.annotations?.[SERVICE_ACCOUNT_UID_KEY];
  // Only auto-generated tokens are listed in the ServiceAccount. Tokens that users created are
  // kept.
  if (
    !owner ||
    (uid && uid !== owner.metadata.uid) ||
    !owner.secrets?.some((s) => s.name === m.name) ||
    isMounted()
  )
    return "keep";
  const invalidSince = m.labels?.[INVALID_SINCE_LABEL];
  if (!isDay(invalidSince)) return "mark";
  return invalidSince >= dayOf(cutoff) ? "keep" : "delete";
}
