// Reads an etcd backend into a state machine.
import { LeaseSchema } from "../../rpc/gen/etcd/lease_pb.ts";
import { fromBinary } from "../../rpc/model/protobuf.ts";
import { decodeKeyValue, decodeRevision } from "../backend/record.ts";
import type { BoltReader } from "../bolt/reader.ts";
import type { Version } from "../mvcc/types.ts";
import type { StateMachine } from "../state/machine.ts";
import { readAuth } from "./auth.ts";

const text = (b: Uint8Array) => new TextDecoder().decode(b);

/**
 * Fills an empty state machine from a backend. Alarms are dropped, because they name members of the
 * old cluster.
 *
 * @param now the time in milliseconds at which the leases' TTLs start
 * @param bump is added to the revision. Everything before it then counts as compacted.
 * @throws CorruptFile, or an Error for an invalid pair
 */
export function loadBackend(db: BoltReader, state: StateMachine, now: number, bump = 0): void {
  for (const { key, value } of db.pairs("lease")) {
    const { ID, TTL } = fromBinary(LeaseSchema, value);
    if (key.length !== 8) throw new Error("the lease bucket has a key that is not an ID");
    state.lessor.grant(ID, Number(TTL), now);
  }
  loadVersions(db, state, compactRevisionOf(db), bump);
  state.auth.restore(readAuth(db));
}

/**
 * Returns the newest compaction, finished or scheduled. etcd resumes a scheduled one at startup.
 */
function compactRevisionOf(db: BoltReader): number {
  let newest = 0;
  for (const { key, value } of db.pairs("meta")) {
    if (text(key) !== "scheduledCompactRev" && text(key) !== "finishedCompactRev") continue;
    const revision = decodeRevision(value);
    if (!revision) throw new Error(`${text(key)} is not a revision`);
    newest = Math.max(newest, revision.main);
  }
  return newest;
}

/** Yields a backend's versions in revision order. Throws for an invalid key or value. */
export function* versionsOf(db: BoltReader): Generator<Version> {
  for (const { key, value } of db.pairs("key")) {
    const revision = decodeRevision(key);
    if (!revision) throw new Error("the key bucket has a key that is not a revision");
    // A restore that bumps the revision writes a marker without a key-value pair.
    if (value.length > 0) yield decodeKeyValue(revision, value);
  }
}

function loadVersions(db: BoltReader, state: StateMachine, scheduled: number, bump: number): void {
  // A gap between revisions comes from a restore that bumped them, so no client can have watched
  // across it.
  let compacted = scheduled;
  let lastRevision = 0;
  for (const { modRevision } of versionsOf(db)) {
    if (modRevision > Math.max(lastRevision, compacted, 1) + 1) compacted = modRevision - 1;
    lastRevision = modRevision;
  }
  if (bump > 0) compacted = Math.max(lastRevision, compacted, 1) + bump;

  const pairs = new Map<string, Version>();
  let changesAtCompaction: Version[] = [];
  let pendingChanges: Version[] = [];
  let restored = false;
  const restore = () => {
    if (restored) return;
    restored = true;
    const live = [...pairs].filter(([, v]) => v.version !== 0).sort(([a], [b]) => (a < b ? -1 : 1));
    state.mvcc.restore(
      compacted,
      live.map(([, v]) => v),
      changesAtCompaction,
    );
    pairs.clear();
    changesAtCompaction = [];
  };
  const flush = () => {
    if (pendingChanges.length > 0) state.mvcc.replay(pendingChanges);
    pendingChanges = [];
  };
  for (const v of versionsOf(db)) {
    if (v.modRevision <= compacted) {
      pairs.set(v.keyString, v);
      if (v.modRevision === compacted) changesAtCompaction.push(v);
      continue;
    }
    restore();
    if (pendingChanges[0] && pendingChanges[0].modRevision !== v.modRevision) flush();
    pendingChanges.push(v);
  }
  restore();
  flush();
  const { revision } = state.mvcc;
  if (revision !== Math.max(1, lastRevision, compacted))
    throw new Error(`revisions end at ${lastRevision}, but ${revision} of them are there`);
}
