// Recovers from a lost quorum: one member's data becomes a new single-member etcd cluster.

import { randomUUID } from "node:crypto";
import { cpSync, existsSync, renameSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { UsageError } from "../../../api/options/usage-error.ts";
import { nextGeneration } from "../../../api/rules/generation.ts";
import { syncDirectory } from "../../../platform/files.ts";
import { REVISION_BUMP } from "../../../store/backup/create.ts";
import { offlineSnapshot } from "../../../store/backup/offline.ts";
import { restoreSnapshot } from "../../../store/backup/restore.ts";
import { DEFAULT_PEER_URL } from "../../../store/member/cluster-options.ts";
import { Member } from "../../../store/member/member.ts";
import { lockDirectory } from "../../../store/wal/lock.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import type { DataDir } from "../../model/data-dir.ts";
import { remedy } from "../../model/remedy.ts";
import { checkMayChange } from "../../model/sudo.ts";
import { clusterTitle } from "../../model/title.ts";
import { terminateGroup } from "../../processes/process-group.ts";
import { terminateMainProcess } from "../../processes/supervisor.ts";
import { hasQuorum, storedPeers } from "./admin.ts";
import { readMembership, writeMembership } from "./membership.ts";
import { SERVERS_FILE } from "./server-list.ts";

export const PRE_RECOVERY_DIR = "etcd.before-recovery";

async function buildStore(from: string, workDir: string, to: string): Promise<void> {
  const [copy, snapshot] = [join(workDir, "copy"), join(workDir, "snapshot.db")];
  rmSync(workDir, { recursive: true, force: true });
  cpSync(from, copy, { recursive: true });
  const member = new Member({ dataDir: copy, forceNewCluster: true });
  await member.open();
  await member.stop();
  await writeFile(snapshot, offlineSnapshot(copy), { mode: 0o600 });
  // A new cluster ID, so that the former members are refused if they come back.
  await restoreSnapshot(snapshot, {
    dataDir: to,
    name: "kubun",
    initialCluster: `kubun=${DEFAULT_PEER_URL}`,
    initialClusterToken: randomUUID(),
    initialAdvertisePeerUrls: [DEFAULT_PEER_URL],
    skipHashCheck: false,
    // Nodes may have seen revisions that this member never received.
    bumpRevision: REVISION_BUMP,
  });
}

/** Makes this the only control plane machine. The others stop once they see it. */
export function startGeneration(dir: DataDir): void {
  const { joining, supersededBy, ...membership } = readMembership(dir)!;
  dir.update((cluster) => ({
    ...cluster,
    generation: nextGeneration(cluster.generation ?? 0, Date.now()),
  }));
  writeMembership(dir, { ...membership, peers: {}, joiningPeers: [] });
  rmSync(dir.file(SERVERS_FILE), { force: true });
}

/**
 * Rebuilds the store as a single-member cluster, and keeps the old data in
 * {@link PRE_RECOVERY_DIR}. It is safe to rerun if interrupted.
 * @throws DirectoryLocked while the member runs
 */
export async function recoverStore(dir: DataDir): Promise<void> {
  const [store, workDir, previousStore] = [
    dir.file("etcd"),
    dir.file("etcd.recovering"),
    dir.file(PRE_RECOVERY_DIR),
  ];
  const rebuilt = join(workDir, "etcd");
  if (existsSync(store) || !existsSync(rebuilt)) {
    if (!existsSync(join(store, "wal")))
      throw new Error(
        `${store} has no data to recover from; use another machine, or 'kubun restore'`,
      );
    const lock = lockDirectory(store);
    try {
      await buildStore(store, workDir, rebuilt);
      rmSync(previousStore, { recursive: true, force: true });
      renameSync(store, previousStore);
    } finally {
      lock.release();
    }
  }
  // Change the generation while the etcd directory is absent, so that a crash cannot leave the data
  // paired with the wrong generation.
  startGeneration(dir);
  renameSync(rebuilt, store);
  syncDirectory(dir.path);
  rmSync(workDir, { recursive: true, force: true });
}

/** Stops this machine, and makes it the only etcd member. Returns the dropped machines. */
export async function recoverMachine(
  dir: DataDir,
  cluster: ClusterFile,
  force: boolean,
): Promise<string[]> {
  checkMayChange(cluster);
  if (cluster.etcd)
    throw new UsageError(
      "this cluster uses an external etcd: restore its quorum with etcd's own tools",
    );
  if (!readMembership(dir)?.ports)
    throw new UsageError(`${clusterTitle(dir)} does not have several control plane machines`);
  if (await hasQuorum(dir, cluster))
    throw new UsageError(
      `etcd has a quorum, so there is nothing to recover: remove dead machines with ${remedy("machines remove MACHINE")}`,
    );
  if (!force) {
    throw new UsageError(
      "this drops all other control plane machines from the cluster, and loses the writes that this machine did not receive; if they are lost for good, run it again with --force",
    );
  }
  const lost = Object.keys(storedPeers(dir));
  await terminateMainProcess(dir, cluster);
  // Recovery starts a new cluster generation, and a node process must restart to switch
  // generations.
  await terminateGroup(dir, "node");
  await recoverStore(dir);
  return lost;
}
