// Join tokens in the cluster: Secrets in the format of Kubernetes' bootstrap tokens.

import { randomInt } from "node:crypto";
import type * as core from "../../../api/gen/core/v1.ts";
import {
  BOOTSTRAP_PREFIX,
  BOOTSTRAP_TOKEN,
  bootstrapField,
  bootstrapTokenExpiration,
} from "../../../api/rules/bootstrap-tokens.ts";
import { boundNodeName, JOIN_GROUP, nodeBoundTokenGroup } from "../../../api/rules/node-join.ts";
import { ignoreNotFound } from "../../../api/status.ts";
import { resource, secrets } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";

/** The label on the tokens that `up` keeps for the nodes in its network namespaces. */
const LOCAL_LABEL = "kubun.dev/local-node";

export interface StoredToken {
  id: string;
  secret: string;
  /** Milliseconds since the epoch; undefined for never. */
  expires: number | undefined;
  description: string;
  /** The only node that it is valid for. */
  nodeName: string | undefined;
  groups: readonly string[];
}

export interface TokenOptions {
  /** Milliseconds; 0 for no expiry. */
  ttl: number;
  description?: string;
  nodeName?: string | undefined;
  /** Extra groups, besides the one that lets a node join. */
  groups?: readonly string[];
  isLocal?: boolean;
  /** Both are random by default. */
  id?: string;
  secret?: string;
}

const systemSecrets = (api: ApiTransport) => resource(api, secrets, "kube-system");
export const randomTokenText = (length: number): string =>
  Array.from({ length }, () => randomInt(36).toString(36)).join("");

function tokenFromSecret(secret: core.Secret): StoredToken {
  const groups = bootstrapField(secret, "auth-extra-groups").split(",");
  const end = bootstrapTokenExpiration(secret);
  return {
    id: bootstrapField(secret, "token-id"),
    secret: bootstrapField(secret, "token-secret"),
    expires: Number.isFinite(end) ? end : undefined,
    description: bootstrapField(secret, "description"),
    nodeName: boundNodeName(groups),
    groups,
  };
}

export async function createToken(
  api: ApiTransport,
  {
    ttl,
    description,
    nodeName,
    groups = [],
    isLocal,
    id = randomTokenText(6),
    secret = randomTokenText(16),
  }: TokenOptions,
): Promise<StoredToken> {
  const created = await systemSecrets(api).create({
    metadata: {
      name: BOOTSTRAP_PREFIX + id,
      ...(isLocal ? { labels: { [LOCAL_LABEL]: "true" } } : {}),
    },
    type: BOOTSTRAP_TOKEN,
    stringData: {
      "token-id": id,
      "token-secret": secret,
      "usage-bootstrap-authentication": "true",
      "auth-extra-groups": [
        JOIN_GROUP,
        ...(nodeName ? [nodeBoundTokenGroup(nodeName)] : []),
        ...groups,
      ].join(),
      ...(ttl > 0
        ? { expiration: new Date(Date.now() + ttl).toISOString().replace(/\.\d+/, "") }
        : {}),
      ...(description ? { description } : {}),
    },
  });
  return tokenFromSecret(created);
}

/**
 * Lists the join tokens that users created or, with `isLocal`, the tokens that `up --nodes` created
 * for its own nodes.
 */
export async function listTokens(api: ApiTransport, isLocal = false): Promise<StoredToken[]> {
  const { items } = await systemSecrets(api).list({
    fieldSelector: `type=${BOOTSTRAP_TOKEN}`,
    labelSelector: `${isLocal ? "" : "!"}${LOCAL_LABEL}`,
  });
  return items.map(tokenFromSecret).filter(({ groups }) => groups.includes(JOIN_GROUP));
}

/**
 * Lists every token that the API server may accept, including those of kubeadm and of users' own
 * Secrets.
 */
export async function allBootstrapTokens(api: ApiTransport): Promise<StoredToken[]> {
  const { items } = await systemSecrets(api).list({ fieldSelector: `type=${BOOTSTRAP_TOKEN}` });
  return items
    .filter(
      (secret) =>
        secret.metadata.name === BOOTSTRAP_PREFIX + bootstrapField(secret, "token-id") &&
        !secret.metadata.deletionTimestamp,
    )
    .map(tokenFromSecret);
}

/**
 * Deletes a token. Returns false if there is no such token. Nodes that joined with it are not
 * affected.
 */
export const revokeToken = async (api: ApiTransport, id: string): Promise<boolean> =>
  (await systemSecrets(api)
    .delete(BOOTSTRAP_PREFIX + id)
    .catch(ignoreNotFound)) !== undefined;
