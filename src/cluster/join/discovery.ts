// How a machine comes to trust a cluster, as in kubeadm's discovery: it fetches the CA certificate
// without credentials, and sends its token only once that matches the hash in the token.

import type * as authentication from "../../api/gen/authentication/v1.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { boundNodeName, JOIN_GROUP } from "../../api/rules/node-join.ts";
import { StatusError } from "../../api/status.ts";
import { minorOf, nearestVersion } from "../../api/version.ts";
import { HttpTransport } from "../../client/http.ts";
import { builtin } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { versionOf } from "../../components/model/features.ts";
import { HttpClient } from "../../platform/http/client.ts";
import { fetchGeneration } from "../control-plane/machines/fence.ts";
import { clusterInfo, fetchSettings, readClusterInfo } from "../credentials/tokens/published.ts";
import { bearerOf, caHashOf, type JoinToken } from "../credentials/tokens/text.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import { remedy } from "../model/remedy.ts";
import { API_SERVER_NAME } from "./connection.ts";
import { clockProblem, connectionProblem, versionProblem } from "./problems.ts";

/** Milliseconds that the API server has to answer. */
const TIMEOUT = 10_000;

const NEW_TOKEN = "run 'kubun token create' on the control plane for a new one";

export interface DiscoveryResult {
  /** PEM of the CA certificate. */
  ca: string;
  /** The API, authenticated with the token. */
  transport: HttpTransport;
  groups: readonly string[];
  /** The only node that the token is valid for. */
  nodeName: string | undefined;
  settings: ClusterSettings;
}

/**
 * Normalizes a user's URL to "https://HOST:PORT". The scheme and the port 6443 are optional. Throws
 * a UsageError.
 */
export function parseServer(text: string): string {
  const url = URL.parse(text.includes("://") ? text : `https://${text}`);
  if (url?.protocol !== "https:" || url.pathname !== "/" || url.username)
    throw new UsageError(
      `${text} is not the URL of an API server, such as https://192.0.2.10:6443`,
    );
  return `https://${url.hostname}:${url.port || (/:443\/?$/.test(text) ? 443 : 6443)}`;
}

/** Returns the CA certificate that a server claims to have, and the server's time. */
export async function fetchUnverifiedCa(server: string): Promise<{ ca: string; now: number }> {
  const url = `${server}/api/v1/namespaces/${clusterInfo.namespace}/configmaps/${clusterInfo.name}`;
  const init = {
    tls: { rejectUnauthorized: false },
    signal: AbortSignal.timeout(TIMEOUT),
  } as const;
  using http = new HttpClient({ follows: () => false });
  const response = await http.fetch(url, init).catch((error: Error) => {
    throw new Error(connectionProblem(server, error), { cause: error });
  });
  if (response.status === 401)
    throw new UsageError(
      `${server} refuses anonymous requests, by which a machine fetches the cluster's CA: allow them while machines join`,
    );
  const info = readClusterInfo(await response.json().catch(() => undefined));
  if (!info)
    throw new UsageError(
      `${server} is not the cluster of this token: it publishes no CA for joining (HTTP ${response.status}); check the URL, or ${NEW_TOKEN}`,
    );
  return { ca: info.ca, now: Date.parse(response.headers.get("date") ?? "") || Date.now() };
}

async function fetchCa(server: string, token: JoinToken): Promise<{ ca: string; now: number }> {
  const fetched = await fetchUnverifiedCa(server);
  const hash = caHashOf(fetched.ca);
  if (hash !== token.caHash)
    throw new UsageError(
      `the CA of ${server} (sha256:${hash}) is not the one that the token pins (sha256:${token.caHash}): this is another cluster, or the connection is intercepted; the token was not sent`,
    );
  return fetched;
}

async function groupsOf(
  transport: ApiTransport,
  server: string,
  { id, expires }: JoinToken,
  serverTime: number,
): Promise<readonly string[]> {
  const reviews = builtin("authentication.k8s.io/v1/SelfSubjectReview");
  const review = await transport
    .create<authentication.SelfSubjectReview>(reviews, {})
    .catch((error: Error) => {
      if (!(error instanceof StatusError))
        throw new UsageError(
          `${server} has no valid certificate of the CA that the token pins (${error.message}); the token was not sent`,
        );
      if (error.code !== 401) throw error;
      // The server's time is in whole seconds.
      const isExpired = expires !== undefined && expires <= serverTime + 1000;
      throw new UsageError(
        `the token ${id} ${isExpired ? `expired at ${new Date(expires).toISOString()}` : "was revoked, or is mistyped"}: ${NEW_TOKEN}`,
      );
    });
  const groups = review.status?.userInfo?.groups ?? [];
  if (!groups.includes(JOIN_GROUP))
    throw new UsageError(`the token ${id} is not one for joining: ${NEW_TOKEN}`);
  return groups;
}

/**
 * The cluster's settings, with the version that a node of this kubun runs as: never newer than the
 * API server. Throws a UsageError if no version of this kubun's kubelet is supported by that API
 * server.
 */
export async function fetchNodeSettings(api: ApiTransport): Promise<ClusterSettings> {
  const { gitVersion } = (await api.raw("/version")) as { gitVersion: string };
  const problem = versionProblem(gitVersion);
  if (problem) throw new UsageError(problem);
  const settings = await fetchSettings(api);
  const published = versionOf(settings);
  return {
    ...settings,
    kubernetesVersion: nearestVersion(
      minorOf(gitVersion) < minorOf(published) ? gitVersion : published,
    ),
  };
}

/**
 * Verifies the server's CA and the token, and fetches the cluster's settings. Throws an error that
 * names the cause if this machine can't join.
 */
export async function discover(server: string, token: JoinToken): Promise<DiscoveryResult> {
  const { ca, now: serverTime } = await fetchCa(server, token);
  const skew = clockProblem(Date.now(), serverTime);
  if (skew) throw new UsageError(skew);
  const transport = new HttpTransport(
    { server, ca, tlsServerName: API_SERVER_NAME, token: bearerOf(token) },
    { timeout: TIMEOUT },
  );
  const groups = await groupsOf(transport, server, token, serverTime);
  return {
    ca,
    transport,
    groups,
    nodeName: boundNodeName(groups),
    settings: await fetchNodeSettings(transport),
  };
}

/**
 * Returns the server's generation. Throws a UsageError if the server has a different CA, or a
 * generation below `ownGeneration`.
 */
export async function checkServer(
  server: string,
  ca: string,
  ownGeneration: number,
): Promise<number> {
  const generation = await fetchGeneration(server, ca, TIMEOUT).catch((error: Error) => {
    throw new UsageError(
      `no API server of this node's cluster answers at ${server} (${error.message}); the node was not changed`,
    );
  });
  if (generation < ownGeneration)
    throw new UsageError(
      `${server} is left from before the cluster was restored or recovered, and a node does not go back: stop that machine, or run ${remedy("leave --force --keep-volumes")} first`,
    );
  return generation;
}
