// Creates the data directory of a new member from a state in memory.
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { syncDirectory } from "../../platform/files.ts";
import { DEFAULT_PEER_URL } from "../member/cluster-options.ts";
import { type NewCluster, newCluster } from "../membership/bootstrap.ts";
import { snapshotOf } from "../snapshot/content.ts";
import { writeSnapshot } from "../snapshot/file.ts";
import type { StateMachine } from "../state/machine.ts";
import type { Identity } from "../wal/format.ts";
import { Wal } from "../wal/wal.ts";

/**
 * Added to the revision when a store is rolled back. The result exceeds any revision that clients
 * have seen, and they must relist.
 */
export const REVISION_BUMP = 1_000_000_000;

/** The random cluster ID keeps members of the original cluster from connecting. */
export const singleMemberCluster = (
  name: string,
  peerUrls: readonly string[] = [DEFAULT_PEER_URL],
): NewCluster => newCluster(name, new Map([[name, peerUrls]]), randomUUID());

export async function writeStateSnapshot(dataDir: string, state: StateMachine): Promise<void> {
  const snapDir = join(dataDir, "snap");
  mkdirSync(snapDir, { recursive: true, mode: 0o700 });
  const { id, chunks } = snapshotOf(state);
  await writeSnapshot(snapDir, id, chunks);
}

/** Writes an empty WAL that continues from the snapshot of this state. */
export function writeEmptyLog(
  walDir: string,
  { index, term }: StateMachine,
  { clusterId, memberId }: Identity,
): void {
  const visit = { entry() {}, truncate() {}, hardState() {} };
  const hardState = { term, vote: 0n, commit: index };
  Wal.open(walDir, {
    create: () => ({ clusterId, memberId, hardState }),
    snapshotIndex: index,
    visit,
  }).close();
}

/**
 * @param dataDir must be absent or empty. It is filled atomically, so that no member starts from a
 *   partial directory.
 */
export async function createStore(
  dataDir: string,
  state: StateMachine,
  cluster: NewCluster,
): Promise<void> {
  state.membership.restore(cluster.membership);
  // Start at the index that the log would have after one entry for each member.
  state.advance(cluster.membership.members.length, 1);
  mkdirSync(dirname(dataDir), { recursive: true, mode: 0o700 });
  const tempDir = mkdtempSync(`${dataDir}.restoring-`);
  try {
    await writeStateSnapshot(tempDir, state);
    writeEmptyLog(join(tempDir, "wal"), state, cluster);
    syncDirectory(tempDir);
    if (existsSync(dataDir)) rmdirSync(dataDir);
    renameSync(tempDir, dataDir);
    syncDirectory(dirname(dataDir));
  } catch (error) {
    rmSync(tempDir, { recursive: true, force: true });
    throw error;
  }
}
