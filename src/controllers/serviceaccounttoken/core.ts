// Computes the contents of a service account token Secret
// (k8s.io/kubernetes/pkg/controller/serviceaccount).
import type * as core from "../../api/gen/core/v1.ts";
import {
  SERVICE_ACCOUNT_NAME_KEY,
  SERVICE_ACCOUNT_UID_KEY,
} from "../../api/rules/account-secrets.ts";
import { Buffer } from "../../platform/buffer.ts";

const base64 = (text: string) => Buffer.from(text).toString("base64");

/** Compares the UID too, because the ServiceAccount may have been recreated. */
export function isServiceAccountToken(
  { metadata }: core.Secret,
  account: core.ServiceAccount,
): boolean {
  const { [SERVICE_ACCOUNT_NAME_KEY]: name, [SERVICE_ACCOUNT_UID_KEY]: uid } =
    metadata.annotations ?? {};
  return (
    metadata.namespace === account.metadata.namespace &&
    name === account.metadata.name &&
    (!uid || uid === account.metadata.uid)
  );
}

/** The missing or outdated keys, other than the token. */
function missingData(
  { data = {}, metadata }: core.Secret,
  rootCaPem: string | undefined,
): Record<string, string> {
  return {
    ...(rootCaPem && data["ca.crt"] !== base64(rootCaPem) ? { "ca.crt": base64(rootCaPem) } : {}),
    ...(data.namespace ? {} : { namespace: base64(metadata.namespace ?? "") }),
  };
}

/** Returns the completed Secret, or undefined if it is up to date. `sign` generates the token. */
export async function populateSecret(
  secret: core.Secret,
  account: core.ServiceAccount,
  rootCaPem: string | undefined,
  sign: () => Promise<string>,
): Promise<core.Secret | undefined> {
  const added = missingData(secret, rootCaPem);
  if (!secret.data?.token) added.token = base64(await sign());
  if (Object.keys(added).length === 0) return undefined;
  const { name = "", uid = "" } = account.metadata;
  const annotations = {
    ...secret.metadata.annotations,
    [SERVICE_ACCOUNT_NAME_KEY]: name,
    [SERVICE_ACCOUNT_UID_KEY]: uid,
  };
  return {
    ...secret,
    metadata: { ...secret.metadata, annotations },
    data: { ...secret.data, ...added },
  };
}
