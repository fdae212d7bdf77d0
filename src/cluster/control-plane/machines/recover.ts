// Recovers from a lost quorum: one member's data becomes a new single-member etcd cluster.

import { randomUUID } from "node:crypto";
import { cpSync, existsSync, renameSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { nextGeneration } from "../../../api/rules/generation.ts";
import { syncDirectory } from "../../../platform/files.ts";
import { offlineSnapshot } from "../../../store/backup/offline.ts";
import { restoreSnapshot } from "../../../store/backup/restore.ts";
import { DEFAULT_PEER_URL } from "../../../store/member/cluster-options.ts";
import { Member } from "../../../store/member/member.ts";
import { lockDirectory } from "../../../store/wal/lock.ts";
import type { DataDir } from "../../model/data-dir.ts";
import { readMembership, writeMembership } from "./membership.ts";
import { SERVERS_FILE } from "./server-list.ts";

/**
 * Nodes may have seen revisions that this member never received. Skipping past them makes every
 * watcher relist.
 */
const REVISION_BUMP = 1_000_000_000;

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
    bumpRevision: REVISION_BUMP,
  });
}

function startGeneration(dir: DataDir): void {
  const cluster = dir.read()!;
  const { joining, supersededBy, ...membership } = readMembership(dir)!;
  dir.write({ ...cluster, generation: nextGeneration(cluster.generation ?? 0, Date.now()) });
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
