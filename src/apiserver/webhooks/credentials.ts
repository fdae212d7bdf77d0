// The credentials that the API server presents to admission webhooks. They are the users of a
// kubeconfig file, each named after the hosts that it is for.

import { credentialsOf, impersonationHeaders } from "../../client/credentials.ts";
import {
  checkUserIsUsable,
  readEntries,
  type SelectedEntries,
} from "../../client/kubeconfig-context.ts";
import { mergeKubeconfigs, readKubeconfigFile } from "../../client/kubeconfig-file.ts";
import type { WebhookCredentials, WebhookIdentity } from "../model/webhook-credentials.ts";

/** Milliseconds after which a user's certificate files are read again. */
const IDENTITY_TTL = 60_000;

/** A name, followed by the wildcards that cover it, from the narrowest to the widest. */
function withWildcards(name: string): string[] {
  const labels = name.split(".");
  return labels.map((_, i) => (i === 0 ? name : `*.${labels.slice(i).join(".")}`));
}

/** The names of the users that apply to a webhook, in order of precedence. */
export function userNamesFor({ hostname, port }: URL): string[] {
  const withoutPort = port === "" ? withWildcards(hostname.replace(/^\[|\]$/g, "")) : [];
  return [...withWildcards(`${hostname}:${port || 443}`), ...withoutPort, "*"];
}

function readIdentity(entries: SelectedEntries): WebhookIdentity {
  checkUserIsUsable(entries);
  const config = readEntries(entries, "");
  const { cert, key } = config;
  return {
    credentials: credentialsOf(config),
    keyPair: cert && key ? { cert, key } : undefined,
    headers: impersonationHeaders(config),
  };
}

/**
 * The file is read once. An unusable user fails only the calls that it applies to.
 * @throws {Error} if the file cannot be read
 */
export async function readWebhookCredentials(path: string): Promise<WebhookCredentials> {
  const { users, contexts, currentContext, source } = mergeKubeconfigs([
    await readKubeconfigFile(path),
  ]);
  const fallback = contexts.get(currentContext)?.user ?? "";
  const cache = new Map<string, { identity: WebhookIdentity; expiresAt: number }>();
  return (url) => {
    const userName = [...userNamesFor(url), fallback].find((name) => name && users.has(name));
    if (!userName) return undefined;
    const cached = cache.get(userName);
    if (cached && performance.now() < cached.expiresAt) return cached.identity;
    const identity = readIdentity({
      userName,
      user: users.get(userName),
      source,
      contextName: "",
      clusterName: "",
      cluster: undefined,
      namespace: undefined,
    });
    cache.set(userName, { identity, expiresAt: performance.now() + IDENTITY_TTL });
    return identity;
  };
}
