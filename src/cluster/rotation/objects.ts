// The credentials in a cluster's objects and settings that a rotation has to replace, or cannot.

import type * as core from "../../api/gen/core/v1.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { configMaps, nodes, resource, secrets } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import {
  clusterInfo,
  publishClusterInfo,
  readClusterInfo,
} from "../credentials/tokens/published.ts";
import {
  allBootstrapTokens,
  revokeToken,
  type StoredToken,
} from "../credentials/tokens/secrets.ts";
import { bearerOf } from "../credentials/tokens/text.ts";
import type { ClusterSpec } from "../model/spec.ts";
import type { ClusterKeys } from "./keys.ts";
import { REPORT_ANNOTATION } from "./messages.ts";

const OWN_KEY_ARGUMENT = /^(encryption-provider-config|service-account-key-file|token-auth-file)=./;
const AUTHENTICATOR_ARGUMENT =
  /^(authentication-config|authentication-token-webhook-config-file|oidc-issuer-url)=./;

export const legacyTokens = async (api: ApiTransport): Promise<readonly core.Secret[]> =>
  (
    await api.list<core.Secret>(secrets, {
      fieldSelector: "type=kubernetes.io/service-account-token",
    })
  ).items;

/** Describes each credential that only the user can replace. */
export async function externalCredentials(
  api: ApiTransport,
  { etcd, apiServerArgs = [] }: ClusterSpec,
): Promise<string[]> {
  const immutable = (await legacyTokens(api)).filter(({ immutable }) => immutable);
  return [
    ...(etcd ? [`the credentials of the external etcd at ${etcd.servers.join()}`] : []),
    ...apiServerArgs
      .filter((argument) => OWN_KEY_ARGUMENT.test(argument))
      .map((argument) => `the keys of --apiserver-arg ${argument}`),
    ...immutable.map(
      ({ metadata }) => `the token in the immutable Secret ${metadata.namespace}/${metadata.name}`,
    ),
  ];
}

/**
 * Describes the other credentials that are still accepted after a rotation. Unlike
 * `externalCredentials`, they do not prevent one.
 * @param earlierTokens the bootstrap tokens from before the rotation, which `--manifests` or an
 *   operator may have created again
 */
export async function remainingCredentials(
  api: ApiTransport,
  { apiServerArgs = [], wireguard }: ClusterSpec,
  earlierTokens: readonly StoredToken[],
): Promise<string[]> {
  const earlier = new Set(earlierTokens.map(bearerOf));
  const recreated = (await allBootstrapTokens(api)).filter((token) => earlier.has(bearerOf(token)));
  const authenticators = apiServerArgs.filter((argument) => AUTHENTICATOR_ARGUMENT.test(argument));
  return [
    ...recreated.map(
      ({ id }) => `the bootstrap token ${id}, which a manifest or a program has created again,`,
    ),
    ...authenticators.map((argument) => `any leaked tokens of --apiserver-arg ${argument}`),
    ...(wireguard ? ["any leaked wireguard.key of a node"] : []),
  ];
}

/**
 * Revokes all bootstrap tokens, whoever created them: a backup has them, and they could get
 * certificates from the new CA. The nodes of `--nodes` get new ones at the next start.
 */
export async function revokeJoinTokens(api: ApiTransport): Promise<void> {
  for (const { id } of await allBootstrapTokens(api)) await revokeToken(api, id);
}

/**
 * Clears the tokens of service account token Secrets, so that the token controller issues new ones.
 */
export async function resetLegacyTokens(api: ApiTransport): Promise<void> {
  for (const { metadata } of (await legacyTokens(api)).filter(({ immutable }) => !immutable))
    await resource(api, secrets, metadata.namespace)
      .patch(metadata.name!, "merge", { data: { token: null } })
      .catch(ignoreNotFound);
}

/** Takes the old CAs out of the ConfigMaps in which no controller replaces them. */
export async function publishCas(
  api: ApiTransport,
  { ca, frontProxy }: ClusterKeys,
): Promise<void> {
  const data = { "client-ca-file": ca.cert, "requestheader-client-ca-file": frontProxy.cert };
  await resource(api, configMaps, "kube-system")
    .patch("extension-apiserver-authentication", "merge", { data })
    .catch(ignoreNotFound);
  const info = readClusterInfo(
    await api.get({ ...configMaps, ...clusterInfo }).catch(ignoreNotFound),
  );
  if (info) await publishClusterInfo(api, info.server, ca.cert);
}

export async function clearNodeReports(api: ApiTransport, names: readonly string[]): Promise<void> {
  const patch = { metadata: { annotations: { [REPORT_ANNOTATION]: null } } };
  for (const name of names)
    await api.patch({ ...nodes, name }, "merge", patch).catch(ignoreNotFound);
}
