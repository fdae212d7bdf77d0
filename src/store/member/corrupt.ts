// Detects corruption by comparing the members' KV hashes at one revision (etcd's
// server/etcdserver/corrupt.go).
import { logger } from "../../platform/log.ts";
import { every, UNREF } from "../../platform/time/clock.ts";
import { runCooperatively } from "../../platform/time/steps.ts";
import { Code, type RpcError } from "../../rpc/model/types.ts";
import { hashKv } from "../backend/hash.ts";
import type { Member } from "./member.ts";

/** Milliseconds that another member has to compute its hash. */
const TIMEOUT = 30_000;

interface Hash {
  hash: number;
  compactRevision: number;
}

async function localHash(member: Member, revision: number): Promise<Hash> {
  using _hold = await member.holdHistory();
  return runCooperatively(hashKv(member.state.mvcc, revision));
}

/**
 * Fetches a peer's hash at this revision, or at its latest if that is lower. Returns undefined on
 * failure.
 */
async function hashOf(
  member: Member,
  id: bigint,
  revision: number,
): Promise<(Hash & { revision: number }) | undefined> {
  const fetchHash = async (at: number) => {
    const found = await member.transport
      .peer(id)!
      .hashKV({ revision: BigInt(at) }, { timeout: TIMEOUT });
    return {
      hash: found.hash,
      compactRevision: Number(found.compactRevision),
      revision: Number(found.revision),
    };
  };
  try {
    return await fetchHash(revision).catch((error: RpcError) => {
      // The peer does not have this revision.
      if (error.code !== Code.OutOfRange) throw error;
      return fetchHash(0);
    });
  } catch (error) {
    logger("etcd").info(
      "Failed to fetch the KV hash of a member",
      { member: id.toString(16), error: String(error) },
      1,
    );
    return undefined;
  }
}

/** Returns the IDs of the peers whose hash differs. */
export async function findInconsistentPeers(member: Member): Promise<bigint[]> {
  const { mvcc, membership } = member.state;
  const { revision } = mvcc;
  const others = membership.members.filter((m) => m.id !== member.identity.memberId);
  const inconsistent: bigint[] = [];
  for (const { id } of others) {
    const found = await hashOf(member, id, revision);
    if (!found || found.revision > revision || found.compactRevision > found.revision) continue;
    if (found.revision < mvcc.compactRevision) continue;
    const local = await localHash(member, found.revision);
    // Hashes with different compact revisions are not comparable.
    if (found.compactRevision === local.compactRevision && found.hash !== local.hash)
      inconsistent.push(id);
  }
  return inconsistent;
}

/** Throws etcd's error if a peer has different data. */
export async function checkCorruptionAtStartup(member: Member): Promise<void> {
  const found = await findInconsistentPeers(member);
  if (found.length > 0)
    throw new Error(`${member.identity.memberId.toString(16)} found data inconsistency with peers`);
}

/**
 * Runs the check periodically on the leader, and raises CORRUPT alarms. Returns a function that
 * stops it.
 */
export function startPeriodicCorruptionCheck(member: Member, interval: number): () => void {
  const check = async () => {
    if (!member.consensus.isLeader) return;
    try {
      await member.consensus.readBarrier();
      for (const memberId of await findInconsistentPeers(member)) {
        const raised = await member.alarm(true, { memberId, kind: "corrupt" });
        if (raised)
          logger("etcd").error(
            "Data corruption detected: the member's KV hash differs from the leader's",
            undefined,
            {
              member: memberId.toString(16),
            },
          );
      }
    } catch (error) {
      logger("etcd").warn("Failed to run the corruption check", { error: String(error) });
    }
  };
  const timer = every(member.clock, interval, check, UNREF);
  return () => timer.cancel();
}
