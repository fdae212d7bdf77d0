// Checks the objects that a correctly signed service account token depends on
// (the validators of k8s.io/kubernetes/pkg/serviceaccount).

import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  INVALID_SINCE_LABEL,
  parseLegacyTokenClaims,
  serviceAccountUsername,
} from "../../api/rules/account-secrets.ts";
import { Buffer } from "../../platform/buffer.ts";
import { CREDENTIAL_ID_KEY, type UserInfo } from "../model/request.ts";
import type { TokenNotes } from "./tokens/source.ts";

type Lookup = (namespace: string, name: string) => KubeObject | undefined;

/** Reads the watch cache. */
export interface TokenLookup {
  serviceAccount: Lookup;
  pod: Lookup;
  secret: Lookup;
  node(name: string): KubeObject | undefined;
  /** Resolves when the cache has all writes so far, also those of other API servers. */
  whenFresh?(): Promise<unknown>;
}

export interface Reference {
  name: string;
  uid: string;
}

export interface Claims {
  iss?: string;
  sub?: string;
  exp?: number;
  aud?: string | string[];
  jti?: string;
  "kubernetes.io"?: {
    namespace: string;
    serviceaccount: Reference;
    pod?: Reference;
    secret?: Reference;
    /** A pod's node has no UID if it did not exist when the token was issued. */
    node?: { name: string; uid?: string };
    /** When the kubelet replaces this token, in seconds. */
    warnafter?: number;
  };
}

/** The token's user, or why the token is invalid. */
export type Verdict = UserInfo | string;

/** Milliseconds by which the clocks of API servers may differ. */
export const LEEWAY = 60_000;

const EXTRA = "authentication.kubernetes.io";
export const ANNOTATION = "authentication.k8s.io";

const accountInfo = (namespace: string, { name, uid }: Reference): UserInfo => ({
  name: serviceAccountUsername(namespace, name),
  uid,
  groups: ["system:serviceaccounts", `system:serviceaccounts:${namespace}`, "system:authenticated"],
});

/** A finalizer must not keep the token valid. */
const isDeleted = ({ metadata: { deletionTimestamp } }: KubeObject): boolean =>
  deletionTimestamp !== undefined && Date.parse(deletionTimestamp) + LEEWAY < Date.now();

function boundObjectProblem(
  kind: string,
  { uid }: { uid?: string },
  found: KubeObject | undefined,
): string | undefined {
  if (found && found.metadata.uid !== uid)
    return `${kind} UID (${found.metadata.uid}) does not match service account ${kind} ref claim (${uid})`;
  return !found || isDeleted(found) ? "service account token has been invalidated" : undefined;
}

/** Judges a token of the TokenRequest API. */
export function checkBoundToken(claims: Claims, lookup: TokenLookup, notes?: TokenNotes): Verdict {
  if (!claims["kubernetes.io"]) return "the token names no service account";
  const { namespace, serviceaccount, pod, secret, node, warnafter } = claims["kubernetes.io"];
  const account = lookup.serviceAccount(namespace, serviceaccount.name);
  if (!account) return `serviceaccounts ${JSON.stringify(serviceaccount.name)} not found`;
  if (account.metadata.uid !== serviceaccount.uid)
    return `service account UID (${account.metadata.uid}) does not match claim (${serviceaccount.uid})`;
  if (isDeleted(account))
    return `service account ${namespace}/${serviceaccount.name} has been deleted`;
  const problem =
    (secret && boundObjectProblem("secret", secret, lookup.secret(namespace, secret.name))) ||
    (pod && boundObjectProblem("pod", pod, lookup.pod(namespace, pod.name))) ||
    // In a pod-bound token, the node claim is only informational.
    (node && !pod && boundObjectProblem("node", node, lookup.node(node.name)));
  if (problem) return problem;
  const overdue = warnafter ? Math.floor(Date.now() / 1000) - warnafter : -1;
  if (notes && overdue >= 0)
    notes.annotations[`${ANNOTATION}/stale-token`] =
      `subject: ${claims.sub}, seconds after warning threshold: ${overdue}`;
  const extra: Record<string, string[]> = {};
  if (claims.jti) extra[CREDENTIAL_ID_KEY] = [`JTI=${claims.jti}`];
  if (pod) {
    extra[`${EXTRA}/pod-name`] = [pod.name];
    extra[`${EXTRA}/pod-uid`] = [pod.uid];
  }
  if (node) extra[`${EXTRA}/node-name`] = [node.name];
  if (node?.uid) extra[`${EXTRA}/node-uid`] = [node.uid];
  const { name, uid, groups } = accountInfo(namespace, serviceaccount);
  return { name, uid, groups, extra };
}

/**
 * Judges a legacy token, which is valid while its Secret and its service account exist.
 * @param lookup undefined if the signature alone decides
 * @param onUsed called with the Secret, also if that is marked as invalid
 */
export function checkSecretToken(
  token: string,
  claims: Claims,
  lookup: TokenLookup | undefined,
  onUsed?: (secret: KubeObject) => void,
  notes?: TokenNotes,
): Verdict {
  const parsed = parseLegacyTokenClaims({ ...claims });
  if (!parsed) return "the token lacks the claims of a service account's Secret";
  const { namespace, name, uid } = parsed.account;
  if (!lookup) return accountInfo(namespace, parsed.account);
  const secret = lookup.secret(namespace, parsed.secret) as core.Secret | undefined;
  if (!secret || secret.metadata.deletionTimestamp) return "Token has been invalidated";
  if (secret.data?.token !== Buffer.from(token).toString("base64"))
    return "Token does not match server's copy";
  const account = lookup.serviceAccount(namespace, name) as core.ServiceAccount | undefined;
  if (!account) return `serviceaccounts ${JSON.stringify(name)} not found`;
  if (account.metadata.deletionTimestamp)
    return `ServiceAccount ${namespace}/${name} has been deleted`;
  if (account.metadata.uid !== uid)
    return `ServiceAccount UID (${account.metadata.uid}) does not match claim (${uid})`;
  onUsed?.(secret);
  if (secret.metadata.labels?.[INVALID_SINCE_LABEL])
    return `the token in secret ${namespace}/${parsed.secret} for service account ${namespace}/${name} has been marked invalid. Use tokens from the TokenRequest API or manually created secret-based tokens, or remove the '${INVALID_SINCE_LABEL}' label from the secret to temporarily allow use of this token`;
  const isGenerated = account.secrets?.some((listed) => listed.name === parsed.secret);
  if (notes)
    notes.annotations[
      `${ANNOTATION}/legacy-token-${isGenerated ? "autogenerated" : "manual"}-secret`
    ] = parsed.secret;
  if (isGenerated)
    notes?.warnings.push(
      "Use tokens from the TokenRequest API or manually created secret-based tokens instead of auto-generated secret-based tokens.",
    );
  return accountInfo(namespace, parsed.account);
}
