// The credentials in a cluster's objects and settings that a rotation has to replace, or cannot.
import type * as core from "../../api/gen/core/v1.ts";
import { configMaps, resource, secrets } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { ignoreNotFound } from "../../controllers/nodejoin/removal.ts";
import type { ClusterSpec } from "../model/spec.ts";
import { clusterInfo, publishClusterInfo, readClusterInfo } from "../tokens/published.ts";
import { listTokens, revokeToken } from "../tokens/secrets.ts";
import type { ClusterKeys } from "./keys.ts";

const OWN_KEY_ARGUMENT = /^(encryption-provider-config|service-account-key-file|token-auth-file)=./;

const legacyTokens = async (api: ApiTransport): Promise<readonly core.Secret[]> =>
  (await api.list<core.Secret>(secrets, { fieldSelector: "type=kubernetes.io/service-account-token" })).items;

/** Describes each credential that only the user can replace. */
export async function externalCredentials(api: ApiTransport, { etcd, apiServerArgs = [] }: ClusterSpec): Promise<string[]> {
  const immutable = (await legacyTokens(api)).filter(({ immutable }) => immutable);
  return [
    ...(etcd ? [`the credentials of the external etcd at ${etcd.servers.join()}`] : []),
    ...apiServerArgs.filter((argument) => OWN_KEY_ARGUMENT.test(argument)).map((argument) => `the keys of --apiserver-arg ${argument}`),
    ...immutable.map(({ metadata }) => `the token in the immutable Secret ${metadata.namespace}/${metadata.name}`),
  ];
}

/**
 * Revokes all join tokens: a backup has them, and they would get certificates from the new CA. The nodes of `--nodes`
 * get new ones at the next start.
 */
export async function revokeJoinTokens(api: ApiTransport): Promise<void> {
  for (const isLocal of [false, true]) for (const { id } of await listTokens(api, isLocal)) await revokeToken(api, id);
}

/** Clears the tokens of service account token Secrets, so that the token controller issues new ones. */
export async function resetLegacyTokens(api: ApiTransport): Promise<void> {
  for (const { metadata } of (await legacyTokens(api)).filter(({ immutable }) => !immutable))
    await resource(api, secrets, metadata.namespace)
      .patch(metadata.name!, "merge", { data: { token: null } })
      .catch(ignoreNotFound);
}

/** Takes the old CAs out of the ConfigMaps in which no controller replaces them. */
export async function publishCas(api: ApiTransport, { ca, frontProxy }: ClusterKeys): Promise<void> {
  const data = { "client-ca-file": ca.cert, "requestheader-client-ca-file": frontProxy.cert };
  await resource(api, configMaps, "kube-system").patch("extension-apiserver-authentication", "merge", { data }).catch(ignoreNotFound);
  const info = readClusterInfo(await api.get({ ...configMaps, ...clusterInfo }).catch(ignoreNotFound));
  if (info) await publishClusterInfo(api, info.server, ca.cert);
}
