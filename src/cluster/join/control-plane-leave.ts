// Removes this control plane machine from its cluster, using the API servers of the other control
// plane machines.

import { existsSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { removeNode } from "../../controllers/nodejoin/removal.ts";
import {
  adminApi,
  knownServers,
  PROBE_TIMEOUT,
  storedPeers,
} from "../control-plane/machines/admin.ts";
import { etcdMembersOf } from "../control-plane/machines/etcd-admin.ts";
import { EtcdMembers } from "../control-plane/machines/etcd-members.ts";
import { findSuccessor } from "../control-plane/machines/fence.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import {
  deleteRecord,
  type MachineRecords,
  readMachineRecords,
} from "../control-plane/machines/records.ts";
import { removeMember } from "../control-plane/machines/removal.ts";
import { etcdClientTls } from "../control-plane/machines/store-member.ts";
import { type ClusterFile, joinedAddress } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeHomes, nodeName } from "../model/node-layout.ts";
import { remedy } from "../model/remedy.ts";

async function fetchRecords(
  dir: DataDir,
  cluster: ClusterFile,
  timeout?: number,
): Promise<MachineRecords> {
  using api = adminApi(dir, cluster, knownServers(dir, cluster), timeout);
  return await readMachineRecords(api);
}

/** The other control plane machines. Rejects unless the cluster has a quorum. */
export async function otherControlPlaneMachines(
  dir: DataDir,
  cluster: ClusterFile,
): Promise<MachineRecords> {
  const records = new Map(await fetchRecords(dir, cluster));
  records.delete(nodeName(cluster, 0));
  return records;
}

/**
 * Returns the machines that count this one as a member, and whether it is the cluster's last.
 * Without a quorum, it uses the last known peers, because the missing vote may be its own.
 */
export async function membershipStatus(
  dir: DataDir,
  cluster: ClusterFile,
): Promise<{ peers: string[]; isLast: boolean }> {
  if (await findSuccessor(dir, cluster)) return { peers: [], isLast: false };
  const name = nodeName(cluster, 0);
  const records = await fetchRecords(dir, cluster, PROBE_TIMEOUT).catch(() => undefined);
  const others = records
    ? [...records.keys()].filter((other) => other !== name)
    : Object.keys(storedPeers(dir));
  const wasRemoved = records?.has(name) === false && readMembership(dir)?.peers !== undefined;
  return { peers: wasRemoved ? [] : others, isLast: others.length === 0 };
}

/**
 * @param stop stops this machine. etcd needs it until its member is removed, and it would register
 *   again if it ran afterwards
 * @throws UsageError, before anything has changed, if the remaining machines would not form a
 *   working control plane
 */
export async function leaveControlPlane(
  dir: DataDir,
  cluster: ClusterFile,
  others: MachineRecords,
  stop: () => Promise<unknown>,
): Promise<void> {
  const name = nodeName(cluster, 0);
  if (others.size === 0)
    throw new UsageError(
      `${name} is the only control plane machine; ${remedy("down --purge")} deletes the cluster`,
    );
  const servers = Array.from(others.values(), ({ server }) => server);
  using api = adminApi(dir, cluster, servers);
  await readMachineRecords(api).catch((error: Error) => {
    throw new UsageError(
      `no other control plane machine responds (${error.message}), and the cluster needs one`,
    );
  });
  const etcd = etcdMembersOf(dir, others);
  if (etcd) await removeMember(etcd, name);
  await stop();
  await deleteRecord(api, name);
  for (const index of new Set([0, ...nodeHomes(dir, cluster).map((home) => home.index)]))
    await removeNode(api, nodeName(cluster, index));
}

/**
 * Rolls back an unfinished join: removes this machine's etcd learner and its Node from the cluster.
 * @returns false if its etcd member is or may be a voter, in which case the data directory must be
 *   kept
 */
export async function abandonJoin(dir: DataDir, cluster: ClusterFile): Promise<boolean> {
  const { joining, ports } = readMembership(dir) ?? {};
  if (!joining) return false;
  const name = nodeName(cluster, 0);
  if (ports) {
    const etcd = new EtcdMembers(joining.endpoints, etcdClientTls(dir));
    const members = await etcd.list().catch(() => undefined);
    const peer = `${joinedAddress(cluster)}:${ports.peer}`;
    const ownMember = members?.find(({ peerURLs }) =>
      peerURLs.some((url) => new URL(url).host === peer),
    );
    if (existsSync(dir.file("etcd/wal")) && (!members || ownMember?.isLearner === false))
      return false;
    if (ownMember?.isLearner) await etcd.remove(ownMember.ID);
  }
  using api = adminApi(dir, cluster, [joining.server]);
  await removeNode(api, name);
  return true;
}
