// Repairs the store of a stopped cluster, or of a standalone etcd member.

import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../api/options/usage-error.ts";
import { replicaDir } from "../cluster/control-plane/high-availability.ts";
import { isEtcdScalingUp, markEtcdScalingUp } from "../cluster/control-plane/store-growth.ts";
import { DataDir } from "../cluster/model/data-dir.ts";
import { CONTROL_PLANE_DIR } from "../cluster/model/layout.ts";
import { lockMembers, memberDirs } from "../cluster/model/members.ts";
import { clusterTitle } from "../cluster/model/title.ts";
import { backUpOriginalFiles, clearDataDir, rebuild } from "../store/repair/rebuild.ts";
import { describeLosses } from "../store/repair/report.ts";
import { isIntact, mostRecent, type SalvageResult, salvage } from "../store/repair/salvage.ts";

export interface RepairResult {
  keys: number;
  /** One line for each thing that was lost. */
  losses: string[];
  /** Directories that keep the files from before the repair. */
  backupDirs: string[];
}

export interface RepairOptions {
  /** Makes this member a new single-member etcd cluster, even if its cluster had other members. */
  forceNewCluster: boolean;
  walDir?: string | undefined;
}

/** Returns the cluster whose data directory or etcd member directory this is. */
export function clusterAt(path: string): DataDir | undefined {
  const [, root = path] = new RegExp(`^(.*?)(?:/${CONTROL_PLANE_DIR})?/etcd$`).exec(path) ?? [];
  return [path, root]
    .map((candidate) => new DataDir(candidate))
    .find((dir) => existsSync(dir.file("cluster.json")));
}

/**
 * Refuses to repair one of several members. A member that loses its acknowledged entries or its
 * vote could make the others lose writes.
 */
function checkSingleMember(
  { state, metadataLost }: SalvageResult,
  dir: DataDir | undefined,
  path: string,
): void {
  const { size } = state.membership;
  const mayHavePeers =
    metadataLost && (dir === undefined || existsSync(dir.file("membership.json")));
  if (size <= 1 && !mayHavePeers) return;
  const replace = dir
    ? "remove this machine with 'kubun machines remove' on another, and join it again"
    : "remove this member with 'etcdctl member remove', and add it again with an empty data directory";
  throw new UsageError(
    `${path} ${size > 1 ? `belongs to one of ${size} members` : "may belong to one of several members"}, and was not changed. The others have all the data: ${replace}. ` +
      "If there are no others, or they are lost for good, --force-new-cluster makes this one a cluster of its own",
  );
}

async function repairMember(
  path: string,
  dir: DataDir | undefined,
  { forceNewCluster, walDir }: RepairOptions,
): Promise<RepairResult | undefined> {
  using _lock = lockMembers([path]);
  const salvaged = await salvage(path, walDir);
  if (isIntact(salvaged)) return undefined;
  if (salvaged.state.index === 0)
    throw new Error(`${path} has no readable etcd data, and was not changed: restore a backup`);
  if (!forceNewCluster) checkSingleMember(salvaged, dir, path);
  const [losses, copy] = [describeLosses(salvaged), backUpOriginalFiles(path, walDir)];
  return { ...(await rebuild(path, salvaged, walDir)), losses, backupDirs: [copy] };
}

/**
 * Repairs an etcd cluster whose members are all on this machine. The first member is rebuilt from
 * the most recent data. The other members are wiped, and rejoin at the next start.
 */
async function repairReplicas(
  dir: DataDir,
  paths: readonly string[],
): Promise<RepairResult | undefined> {
  using _locks = lockMembers(paths);
  const members: SalvageResult[] = [];
  for (const path of paths) members.push(await salvage(path));
  // A copy of a member's directory is not another member.
  const byMember = Map.groupBy(members.filter(isIntact), ({ identity }) => identity!.memberId);
  const intact = Array.from(byMember.values(), (copies) => mostRecent(copies)!);
  // After an interrupted repair, intact members can have different etcd cluster IDs.
  const clusterIds = new Set(intact.map(({ identity }) => identity!.clusterId));
  const toJoin = isEtcdScalingUp(dir)
    ? members.filter(({ state, damage }) => state.index === 0 && damage.length === 0)
    : [];
  if (intact.length + toJoin.length === members.length && clusterIds.size === 1) return undefined;
  const hasMajority = intact.length > members.length / 2;
  const best = mostRecent(hasMajority ? intact : members)!;
  if (best.state.index === 0)
    throw new Error(`${dir.path} has no readable etcd data, and was not changed: restore a backup`);
  const losses = hasMajority
    ? []
    : ["most members are damaged, so the latest writes may be lost", ...describeLosses(best)];
  const backupDirs = paths.map((path) => backUpOriginalFiles(path));
  const { keys } = await rebuild(paths[0]!, best);
  markEtcdScalingUp(dir, replicaDir(0));
  for (const path of paths.slice(1)) clearDataDir(path);
  return { keys, losses, backupDirs };
}

/**
 * Repairs the etcd data at `path`. Returns undefined if nothing is damaged.
 *
 * @param path a cluster's data directory, or an etcd member's
 * @throws DirectoryLocked while a member runs
 */
export async function repairStore(
  path: string,
  options: RepairOptions,
): Promise<RepairResult | undefined> {
  const dir = clusterAt(path);
  const etcd = dir?.read()?.etcd;
  if (etcd)
    throw new UsageError(
      `${clusterTitle(dir)} keeps its objects in the etcd at ${etcd.servers.join(",")}: repair that one`,
    );
  const paths = dir
    ? memberDirs(dir)
    : [path].filter(() => ["wal", "snap"].some((name) => existsSync(join(path, name))));
  if (paths.length === 0)
    throw new UsageError(`${path} has no etcd data of kubun's: restore a backup`);
  // After a restore, or before the first start with more control planes, there is still only one
  // etcd member directory.
  if (!dir || paths[0] === dir.file("etcd")) return repairMember(paths[0]!, dir, options);
  const replicas = Array.from({ length: dir.read()?.controlPlanes ?? 1 }, (_, i) =>
    dir.file(replicaDir(i), "etcd"),
  );
  for (const replica of replicas) mkdirSync(replica, { recursive: true, mode: 0o700 });
  return repairReplicas(dir, replicas);
}
