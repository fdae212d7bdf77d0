// Takes a snapshot of a stopped store from its data directory.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { Member } from "../member/member.ts";
import { DirectoryLocked } from "../wal/lock.ts";
import { backupOf } from "./backup.ts";

/**
 * Accepts an etcd data directory, or that of a cluster with one control plane. Throws for anything
 * else.
 */
function findDataDir(dir: string): string {
  const found = [dir, join(dir, "etcd")].find(
    (d) => existsSync(join(d, "wal")) || existsSync(join(d, "member")),
  );
  if (found) return found;
  throw new Error(
    `${dir} contains no etcd data${existsSync(join(dir, "control-plane1")) ? ` of a single member; ${ENDPOINTS_HINT}` : ""}`,
  );
}

const ENDPOINTS_HINT = "take the snapshot from a running member with --endpoints";

/**
 * Yields the same file as Maintenance.Snapshot, followed by its SHA-256. A member of a multi-member
 * cluster is rejected, because it may lack writes that the others acknowledged.
 *
 * @throws DirectoryLocked if the directory is in use, CorruptFile, or another Error
 */
export async function* offlineSnapshot(dir: string): AsyncGenerator<Uint8Array> {
  const dataDir = findDataDir(dir);
  const member = new Member({ dataDir });
  try {
    await member.open();
  } catch (error) {
    if (error instanceof DirectoryLocked)
      throw new Error(`${error.message}: stop it first, or ${ENDPOINTS_HINT}`, { cause: error });
    throw error;
  }
  try {
    const { members } = member.state.membership;
    if (members.length > 1)
      throw new Error(`${dataDir} belongs to one of ${members.length} members; ${ENDPOINTS_HINT}`);
    // For a single voter, entries beyond the stored commit index are committed too.
    await member.consensus.readBarrier();
    const self = {
      id: member.identity.memberId,
      name: "default",
      peerUrls: [],
      clientUrls: [],
      isLearner: false,
    };
    const hash = createHash("sha256");
    for (const chunk of (await backupOf(member, self)).chunks()) {
      hash.update(chunk);
      yield chunk;
    }
    yield hash.digest();
  } finally {
    await member.stop();
  }
}
