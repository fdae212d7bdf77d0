// `kubun token create`: prints the command that adds another machine to the cluster.

import { duration } from "../../../api/options/option.ts";
import { familyOf, joinHostPort } from "../../../api/rules/ip.ts";
import { nodeNameOf } from "../../../api/rules/node-name.ts";
import { HttpTransport, type RestConfig } from "../../../client/http.ts";
import { configMaps, resource } from "../../../client/resources.ts";
import {
  CONTROL_PLANE_GROUP,
  newBundleKey,
  uploadBundle,
} from "../../../cluster/control-plane/machines/bundle.ts";
import {
  clusterInfo,
  fetchSettings,
  publishClusterInfo,
  readClusterInfo,
  rotationProblems,
} from "../../../cluster/credentials/tokens/published.ts";
import {
  createToken,
  listTokens,
  revokeToken,
} from "../../../cluster/credentials/tokens/secrets.ts";
import { caHashOf, formatToken } from "../../../cluster/credentials/tokens/text.ts";
import { API_SERVER_NAME } from "../../../cluster/join/connection.ts";
import {
  bundleOf,
  checkCanAddControlPlane,
  prepareForPeers,
} from "../../../cluster/join/control-plane-token.ts";
import { parseServer } from "../../../cluster/join/discovery.ts";
import { isOwnAddress, nodeAddress } from "../../../cluster/machine/address.ts";
import { hostOf } from "../../../cluster/machine/uplink.ts";
import { boundAddress } from "../../../cluster/model/bind-address.ts";
import type { ClusterFile } from "../../../cluster/model/cluster-file.ts";
import { multiMachineConflict } from "../../../cluster/model/cluster-settings.ts";
import { isRoot } from "../../../cluster/model/owner.ts";
import { remedy } from "../../../cluster/model/remedy.ts";
import { checkMayChange } from "../../../cluster/model/sudo.ts";
import { providerOf } from "../../../cluster/providers/choose.ts";
import { ignoreNotFound } from "../../../controllers/nodejoin/removal.ts";
import { listBlockingChains } from "../../../network/firewall/firewall.ts";
import { pollUntil } from "../../../platform/time/wait.ts";
import { urlPort } from "../../../platform/url-port.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { bool, command, optionalText, text, UsageError } from "../../model/flags.ts";
import { openAdminSession } from "./api.ts";

/**
 * The timeout and polling interval, in milliseconds, for the API server to start listening on the
 * advertised address.
 */
const LISTEN_TIMEOUT = 10_000;
const POLL_INTERVAL = 50;
/**
 * The default TTL of a control plane token, in milliseconds: two hours, like kubeadm's uploaded
 * certificates.
 */
const CONTROL_PLANE_TTL = 7_200_000;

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
 * Warns if the firewall drops incoming connections, because kubun opens no port to machines that
 * have not joined.
 */
async function warnIfFirewalled(server: string): Promise<void> {
  const closed = isRoot() ? await listBlockingChains().catch(() => []) : [];
  const input = closed.find((chain) => /input/i.test(chain));
  if (input)
    note(
      `This machine's firewall (${input}) drops incoming connections by default: allow TCP port ${urlPort(server)} for the new machine.`,
    );
}

export default command({
  name: "token create",
  examples: [
    ["kubun token create", "Print a 'kubun join' line that is valid for 24 hours"],
    [
      "kubun token create --ttl 10m --node-name worker-1",
      "Print one for ten minutes and a single node name",
    ],
    [
      "kubun token create --control-plane",
      "Print one that adds a control plane machine, for high availability",
    ],
  ],
  flags: {
    ...clusterFlags,
    ttl: duration(86_400_000, "how long machines can join with the token; 0 for no expiry"),
    "control-plane": bool(
      false,
      "let machines join as control planes, which get the cluster's CA keys; --ttl is then 2h by default",
    ),
    description: text("TEXT", "", "what the token is for, shown by 'kubun token list'"),
    "node-name": optionalText(
      "NAME",
      "the only node that can join with the token; it may replace an existing node of that name",
    ),
    server: optionalText(
      "URL",
      "URL to print for the API server, such as a DNS name or a NAT gateway (default: this machine's address)",
    ),
  },
  async run(values, _args, given) {
    const { description, "node-name": nodeName, "control-plane": isControlPlane } = values;
    const ttl = isControlPlane && !given.has("ttl") ? CONTROL_PLANE_TTL : values.ttl;
    if (ttl !== 0 && ttl < 1000)
      throw new UsageError("--ttl must be at least 1s, or 0 for no expiry");
    if (nodeName !== undefined && nodeNameOf(nodeName) !== nodeName)
      throw new UsageError(
        `--node-name ${nodeName}: must be a DNS name in lower case, of at most 63 characters`,
      );
    const serverOverride = values.server === undefined ? undefined : parseServer(values.server);
    const { dir, cluster, config, api } = await openAdminSession(values);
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
    const hasFixedAddress =
      isControlPlane || (boundAddress(cluster) ?? cluster.nodeIp) !== undefined;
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
    await warnIfFirewalled(server);
    if (cluster.runtime === "none")
      note(
        "A cluster with --control-plane-only has no DNS server and no default StorageClass for the pods of other machines.",
      );
    for (const { id, expires } of await listTokens(api))
      if (expires !== undefined && expires < Date.now()) await revokeToken(api, id);
    if (isControlPlane) await prepareForPeers(dir, cluster, api);
    const token = await createToken(api, {
      ttl,
      description,
      nodeName,
      groups: isControlPlane ? [CONTROL_PLANE_GROUP] : [],
    });
    const key = isControlPlane ? newBundleKey() : undefined;
    if (key) await uploadBundle(api, token.id, bundleOf(dir, cluster, urlPort(config.server)), key);
    const text = formatToken({ ...token, caHash: caHashOf(config.ca!), key });
    process.stdout.write(
      `kubun join ${serverOverride ?? server}${isControlPlane ? " --control-plane" : ""} --token ${text}\n`,
    );
  },
});
