// The part of `kubun join` that needs the token: it creates the data directory from which the node
// starts.

import { mkdirSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { type Family, familyOf, isSubnetOf, overlaps, parseNetwork } from "../../api/rules/ip.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { ignoreNotFound, isAlreadyExists, StatusError } from "../../api/status.ts";
import { nodes, resource } from "../../client/resources.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { bearerOf, isOwnCa, type JoinToken } from "../credentials/tokens/text.ts";
import { removeSharedDir } from "../machine/changes.ts";
import type { UsedCidr } from "../machine/claims.ts";
import { lockNetworkAllocation } from "../machine/neighbours.ts";
import { chooseAddress, uplinkWithAddress } from "../machine/uplink.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import { explainFullDisk } from "../model/full-disk.ts";
import { nodeHome } from "../model/node-layout.ts";
import { withOfflineFallback } from "../model/offline.ts";
import { remedy, stopRemedy } from "../model/remedy.ts";
import { createNode } from "../node/registration.ts";
import { type DiscoveryResult, discover } from "./discovery.ts";
import {
  type JoinNodeOptions,
  nodeSettingsOf,
  openSession,
  storedOptions,
  type WorkerFile,
  withSettings,
} from "./worker-dir.ts";

/**
 * Explains why the cluster's CIDRs conflict with this machine's. A wider route, such as a VPN's to
 * 10.0.0.0/8, is no conflict.
 */
export function networkProblem(
  { podCidr, serviceCidr }: ClusterSettings,
  usedCidrs: readonly UsedCidr[],
): string | undefined {
  const [pods, services] = [parseNetwork(podCidr), parseNetwork(serviceCidr)];
  const conflict = usedCidrs.find(({ cidr, cluster }) =>
    cluster === undefined
      ? isSubnetOf(cidr, pods)
      : overlaps(cidr, pods) || overlaps(cidr, services),
  );
  if (!conflict) return undefined;
  const advice = conflict.cluster
    ? `stop that cluster with ${stopRemedy(conflict.cluster, conflict.dataDir)}, or join from another machine`
    : "create the cluster with another --pod-cidr";
  return `the cluster's ${overlaps(conflict.cidr, pods) ? `pod CIDR ${podCidr}` : `Service CIDR ${serviceCidr}`} overlaps ${conflict.description}: ${advice}`;
}

export async function resolveNodeAddress(
  server: string,
  nodeIp: string | undefined,
  family: Family,
): Promise<string> {
  if (nodeIp !== undefined && familyOf(nodeIp) !== family)
    throw new SpecError(
      `{nodes.ip} ${nodeIp}: the nodes of this cluster need an ${family} address`,
    );
  if (nodeIp !== undefined && !(await uplinkWithAddress(nodeIp)))
    throw new SpecError(
      `{nodes.ip} ${nodeIp}: no interface of this machine has this ${family} address`,
    );
  const address = nodeIp ?? (await chooseAddress(server, family));
  if (address === undefined)
    throw new UsageError(
      `this machine has no ${family} address besides loopback, and a node needs one`,
    );
  return address;
}

/** Of two joins at once, the second must fail here, before its rollback could delete the first. */
export function createExclusively(
  dir: DataDir,
  config: Parameters<DataDir["create"]>[0],
): ClusterFile {
  using _ = lockNetworkAllocation();
  return dir.create(config);
}

/**
 * Gets the certificates and creates the Node. If that fails, nothing is left on the machine, and no
 * Node in the cluster.
 */
export async function enroll(
  dir: DataDir,
  server: string,
  token: JoinToken,
  discovery: DiscoveryResult,
  options: JoinNodeOptions,
): Promise<{ isNewNode: boolean }> {
  const { ca, settings } = discovery;
  const worker = {
    ca,
    settings,
    address: await resolveNodeAddress(server, options.nodeIp, familyOf(settings.podCidr)),
  };
  const name = options.nodeName ?? discovery.nodeName ?? nodeNameOf();
  const { podCidr, serviceCidr, clusterDomain } = settings;
  const created = createExclusively(dir, {
    podCidr,
    serviceCidr,
    clusterDomain,
    ...storedOptions(options),
    nodeName: name,
    nodes: 1,
    server,
    worker,
  });
  const cluster = withSettings({ ...created, server, worker }, settings);
  try {
    dir.update((record) => withSettings({ ...record, server, worker }, settings));
    mkdirSync(nodeHome(dir, cluster, 0).dir, { recursive: true, mode: 0o700 });
    await using session = openSession(dir, cluster, bearerOf(token));
    await session.identity.start();
    const node = await createNode(session.identity.kubelet, {
      name,
      ...nodeSettingsOf(cluster),
    }).catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
      if (discovery.nodeName !== name)
        throw new SpecError(
          `another machine has just joined as ${name}: choose another name with {nodes.name}`,
        );
    });
    return { isNewNode: node !== undefined };
  } catch (error) {
    await dir.purge({ keepsVolumes: true });
    // The lock of createExclusively created it.
    removeSharedDir();
    throw explainFullDisk(error, dir.path);
  }
}

/** Throws a UsageError for the token of another cluster. */
export function checkSameCluster(
  { worker, server, formerCas }: WorkerFile,
  token: JoinToken,
): void {
  if (!isOwnCa(token.caHash, worker.ca, formerCas))
    throw new UsageError(
      `this machine is a node of a cluster with another CA, at ${server}: run ${remedy("leave")} first`,
    );
}

/**
 * Repeats the join of a machine that has joined before. The token is used only if the node's
 * certificate is missing or has expired, or the node was removed, so the command that
 * `token create` printed keeps working.
 */
export async function reenroll(dir: DataDir, cluster: WorkerFile, token: JoinToken): Promise<void> {
  await using session = openSession(dir, cluster, bearerOf(token));
  const { identity } = session;
  if (!identity.kubeletCertificate.isValid(Date.now())) {
    await discover(cluster.server, token);
    return await identity.bootstrap();
  }
  const isRemoved = await withOfflineFallback(
    resource(identity.kubelet, nodes)
      .get(identity.nodeName)
      .catch(ignoreNotFound)
      .then((node) => node === undefined),
    false,
  ).catch((error: unknown) => {
    // A 401 means that the node's certificate was revoked.
    if (error instanceof StatusError && error.code === 401) return true;
    throw error;
  });
  // A Node that was only deleted registers again without a token.
  if (isRemoved && (await discover(cluster.server, token).catch(() => undefined)))
    await identity.bootstrap();
}
