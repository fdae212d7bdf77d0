// Legacy service account token Secrets. kube-controller-manager signs the tokens, and the API
// server verifies them (k8s.io/kubernetes/pkg/serviceaccount/legacy.go).
import type * as core from "../gen/core/v1.ts";
import type { ObjectMeta } from "../gen/meta/v1.ts";

export const SERVICE_ACCOUNT_TOKEN_TYPE = "kubernetes.io/service-account-token";

/** Annotations that identify the Secret's service account. */
export const SERVICE_ACCOUNT_NAME_KEY = "kubernetes.io/service-account.name";
export const SERVICE_ACCOUNT_UID_KEY = "kubernetes.io/service-account.uid";

/** Label with the day on which the token was last used. */
export const LAST_USED_LABEL = "kubernetes.io/legacy-token-last-used";
/** Label of a Secret whose token is not accepted any more. */
export const INVALID_SINCE_LABEL = "kubernetes.io/legacy-token-invalid-since";

/** The ConfigMap in kube-system that records when the API server began to track token use. */
export const TOKEN_TRACKING_CONFIG_MAP = "kube-apiserver-legacy-service-account-token-tracking";

/** Distinguishes these tokens from those of the TokenRequest API. */
export const LEGACY_TOKEN_ISSUER = "kubernetes/serviceaccount";

const CLAIM = "kubernetes.io/serviceaccount";

export const serviceAccountUsername = (namespace: string, name: string) =>
  `system:serviceaccount:${namespace}:${name}`;

/** The claims of a legacy token, without the issuer. */
export function legacyTokenClaims(
  { metadata }: core.ServiceAccount,
  secret: string,
): Record<string, string> {
  const { namespace = "", name = "", uid = "" } = metadata;
  return {
    sub: serviceAccountUsername(namespace, name),
    [`${CLAIM}/namespace`]: namespace,
    [`${CLAIM}/secret.name`]: secret,
    [`${CLAIM}/service-account.name`]: name,
    [`${CLAIM}/service-account.uid`]: uid,
  };
}

export interface SecretToken {
  readonly account: Required<Pick<ObjectMeta, "namespace" | "name" | "uid">>;
  readonly secret: string;
}

/** The service account and Secret that a legacy token names; undefined for other tokens. */
export function parseLegacyTokenClaims(
  claims: Readonly<Record<string, unknown>>,
): SecretToken | undefined {
  const read = (what: string) => String(claims[`${CLAIM}/${what}`] ?? "");
  const [namespace, name, uid] = [
    read("namespace"),
    read("service-account.name"),
    read("service-account.uid"),
  ];
  const secret = read("secret.name");
  if (
    !namespace ||
    !name ||
    !uid ||
    !secret ||
    claims.sub !== serviceAccountUsername(namespace, name)
  )
    return undefined;
  return { account: { namespace, name, uid }, secret };
}

/** The lifetime of the token that every pod gets. The odd number sets it apart from other requests. */
export const POD_TOKEN_SECONDS = 3607;
