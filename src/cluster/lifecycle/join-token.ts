// Opens a cluster to other machines and creates their token, for `kubun token create`.

import { UsageError } from "../../api/options/usage-error.ts";
import { familyOf, joinHostPort } from "../../api/rules/ip.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import { configMaps, resource } from "../../client/resources.ts";
import { API_SERVER } from "../../network/model/ports.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { urlPort } from "../../platform/url-port.ts";
import {
  CONTROL_PLANE_GROUP,
  newBundleKey,
  uploadBundle,
} from "../control-plane/machines/bundle.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import {
  clusterInfo,
  fetchSettings,
  publishClusterInfo,
  readClusterInfo,
  rotationProblems,
} from "../credentials/tokens/published.ts";
import {
  createToken,
  listTokens,
  revokeToken,
  type TokenOptions,
} from "../credentials/tokens/secrets.ts";
import { caHashOf, formatToken } from "../credentials/tokens/text.ts";
import { blockedPortProblems } from "../health/blocked-ports.ts";
import { API_SERVER_NAME } from "../join/connection.ts";
import { bundleOf, checkCanAddControlPlane, prepareForPeers } from "../join/control-plane-token.ts";
import { isOwnAddress, nodeAddress } from "../machine/address.ts";
import { hostOf } from "../machine/uplink.ts";
import { boundAddress } from "../model/bind-address.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { multiMachineConflict } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import { remedy } from "../model/remedy.ts";
import { checkMayChange } from "../model/sudo.ts";
import { providerOf } from "../providers/choose.ts";

/**
 * The timeout and polling interval, in milliseconds, for the API server to start listening on the
 * advertised address.
 */
const LISTEN_TIMEOUT = 10_000;
const POLL_INTERVAL = 50;

const note = (line: string): void => void process.stderr.write(`${line}\n`);

/**
 * The API server's URL at an address of this machine that others can reach.
 * @param preferred candidate URLs; the first with such an address is used
 */
function reachableServerUrl(
  cluster: ClusterFile,
  { server }: RestConfig,
  preferred: readonly (string | undefined)[] = [],
): string {
  if (cluster.bindAddress === "127.0.0.1")
    throw new UsageError(
      "this cluster was started with --bind-address 127.0.0.1, so no other machine can reach it: start it with another",
    );
  const family = familyOf(cluster.podCidr);
  const preferredAddress = preferred
    .flatMap((url) => (url ? hostOf(url) : []))
    .find((host) => isOwnAddress(host) && !["127.0.0.1", "::1"].includes(host));
  const address =
    preferredAddress ?? boundAddress(cluster) ?? cluster.nodeIp ?? nodeAddress(family);
  if (address === undefined)
    throw new UsageError(
      `this machine has no ${family} address besides loopback, so no other machine can reach it`,
    );
  return `https://${joinHostPort(address, urlPort(server))}`;
}

const isReachable = (config: RestConfig, server: string): Promise<boolean> =>
  new HttpTransport(
    { ...config, server, tlsServerName: API_SERVER_NAME },
    { timeout: LISTEN_TIMEOUT },
  )
    .raw("/version")
    .then(
      () => true,
      () => false,
    );

async function waitUntilReachable(config: RestConfig, server: string): Promise<void> {
  if (
    await pollUntil(() => isReachable(config, server), {
      interval: POLL_INTERVAL,
      timeout: LISTEN_TIMEOUT,
    })
  )
    return;
  throw new Error(
    `the API server does not answer at ${server}: see ${remedy("logs")}, or start the cluster with --bind-address 0.0.0.0`,
  );
}

/**
 * kubun opens no port to machines that have not joined.
 * @param etcdPorts those that a new control plane needs too
 */
async function noteBlockedPorts(
  cluster: ClusterFile,
  server: string,
  etcdPorts: readonly number[],
): Promise<void> {
  const owner = etcdPorts.length > 0 ? `${API_SERVER} and etcd` : API_SERVER;
  const address = hostOf(server);
  const ports = [urlPort(server), ...etcdPorts].map((port) => ({ owner, port, address }));
  for (const { message, remedy } of await blockedPortProblems(cluster, ports))
    note(`The new machine may not get through: ${message}\n  → ${remedy}`);
}

export interface AdminSession {
  dir: DataDir;
  cluster: ClusterFile;
  config: RestConfig;
  api: HttpTransport;
}

interface TokenRequest extends Pick<TokenOptions, "ttl" | "nodeName"> {
  description: string;
  isControlPlane: boolean;
  serverOverride: string | undefined;
}

/** Returns the URL at which the API server now listens, and the token's text. */
export async function issueJoinToken(
  { dir, cluster, config, api }: AdminSession,
  { ttl, description, nodeName, isControlPlane, serverOverride }: TokenRequest,
): Promise<{ server: string; token: string }> {
  const refusal = providerOf(cluster).refusals.join;
  if (refusal) throw new UsageError(refusal);
  if (isControlPlane) {
    checkMayChange(cluster);
    checkCanAddControlPlane(cluster);
  }
  const [rotation] = await rotationProblems(api);
  if (rotation) throw new UsageError(`${rotation.message}: ${rotation.remedy}`);
  const problem = multiMachineConflict(await fetchSettings(api));
  if (problem) throw new UsageError(problem);
  const published = await resource(api, configMaps, clusterInfo.namespace)
    .get(clusterInfo.name)
    .then(readClusterInfo, ignoreNotFound);
  const hasFixedAddress = isControlPlane || (boundAddress(cluster) ?? cluster.nodeIp) !== undefined;
  const server = reachableServerUrl(cluster, config, [
    serverOverride,
    hasFixedAddress ? undefined : published?.server,
  ]);
  if (isControlPlane && server !== reachableServerUrl(cluster, config))
    note(
      `etcd uses ${hostOf(reachableServerUrl(cluster, config))}. If the new machine cannot reach that, run ${remedy("down")} and ${remedy(`up --detach --node-ip ${hostOf(server)}`)} first.`,
    );
  const wasListening = await isReachable(config, server);
  await publishClusterInfo(api, server, config.ca!);
  await waitUntilReachable(config, server);
  if (!wasListening) note(`The API server now also listens on ${server}.`);
  if (cluster.runtime === "none")
    note(
      "A cluster with --control-plane-only has no DNS server and no default StorageClass for the pods of other machines.",
    );
  for (const { id, expires } of await listTokens(api))
    if (expires !== undefined && expires < Date.now()) await revokeToken(api, id);
  if (isControlPlane) await prepareForPeers(dir, cluster, api);
  const etcdPorts = isControlPlane ? readMembership(dir)?.ports : undefined;
  await noteBlockedPorts(cluster, server, Object.values(etcdPorts ?? {}));
  const token = await createToken(api, {
    ttl,
    description,
    nodeName,
    groups: isControlPlane ? [CONTROL_PLANE_GROUP] : [],
  });
  const key = isControlPlane ? newBundleKey() : undefined;
  if (key) await uploadBundle(api, token.id, bundleOf(dir, cluster, urlPort(config.server)), key);
  return { server, token: formatToken({ ...token, caHash: caHashOf(config.ca!), key }) };
}
