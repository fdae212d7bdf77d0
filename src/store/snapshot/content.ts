// A snapshot contains the pairs as of the compacted revision and every change since, so a restored
// store keeps its history.
import type { AuthDump } from "../auth/types.ts";
import { deserializeMembership, serializeMembership } from "../membership/members.ts";
import type { Alarm } from "../model/command.ts";
import type { KeyRecord } from "../mvcc/keyspace.ts";
import type { Version } from "../mvcc/types.ts";
import type { StateMachine } from "../state/machine.ts";
import type { SnapshotId } from "./file.ts";
import { visitFlat } from "./flat.ts";
import { type PackedVersions, Packer, unpack } from "./packed.ts";

/**
 * The maximum number of keys scanned per chunk, including keys that did not exist at the compacted
 * revision.
 */
const CHUNK_KEYS = 2048;

interface Head {
  head: {
    compactRevision: number;
    revision: number;
    leases: [id: bigint | number, ttl: number][];
    alarms: { memberId: bigint | number; kind: Alarm["kind"] }[];
    /** Absent in older snapshots. */
    auth?: AuthDump;
    membership?: ReturnType<typeof serializeMembership>;
    downgradeTarget?: string;
  };
}

/**
 * In snapshot formats 1 and 2, `pairs` and `changes` are flat arrays (flat.ts) instead of
 * `PackedVersions`.
 */
type Chunk = Head | { pairs: PackedVersions } | { changes: PackedVersions };

/**
 * Returns the chunks of a snapshot of the current state. Entries may be applied while the chunks
 * are read, but nothing may be pruned. The chunks share their buffers, so each must be encoded or
 * copied before the next one is read.
 */
export function snapshotOf(state: StateMachine): { id: SnapshotId; chunks: Iterable<Chunk> } {
  const { mvcc, lessor } = state;
  const head: Head = {
    head: {
      compactRevision: mvcc.compactRevision,
      revision: mvcc.revision,
      leases: [...lessor.all()].map((l) => [l.id, l.ttl]),
      alarms: state.alarms.map((a) => ({ ...a })),
      auth: state.auth.dump(),
      membership: serializeMembership(state.membership.state()),
      downgradeTarget: state.downgradeTarget,
    },
  };
  return { id: { index: state.index, term: state.term }, chunks: chunksOf(state, head) };
}

function* chunksOf(state: StateMachine, head: Head): Generator<Chunk> {
  yield head;
  const { compactRevision, revision } = head.head;
  const packer = new Packer();
  for (let start: string | undefined = ""; start !== undefined && compactRevision > 0;) {
    let next: string | undefined;
    let seen = 0;
    state.mvcc.keys.scan({ start, end: undefined }, (record: KeyRecord, key) => {
      if (packer.full || seen++ >= CHUNK_KEYS) {
        next = key;
        return false;
      }
      const v = record.at(compactRevision);
      if (v) packer.add(v);
      return true;
    });
    start = next;
    if (!packer.empty) yield { pairs: packer.finishChunk() };
  }
  const change = ({ kv }: { kv: Version }) => packer.add(kv);
  for (let r = Math.max(state.mvcc.log.firstRevision, compactRevision); r <= revision; r++) {
    state.mvcc.log.visit(r, change);
    if (packer.full) yield { changes: packer.finishChunk() };
  }
  if (!packer.empty) yield { changes: packer.finishChunk() };
}

/** Collects the chunks of a snapshot and sets up a state machine from them. */
export class SnapshotLoader {
  readonly #state: StateMachine;
  readonly #id: SnapshotId;
  #head: Head["head"] | undefined;
  /** Changes of a revision that the next chunk may continue. */
  #pendingChanges: Version[] = [];
  #restored = false;

  constructor(state: StateMachine, id: SnapshotId) {
    this.#state = state;
    this.#id = id;
  }

  /** @param now the time in milliseconds at which the leases' TTLs start */
  add(chunk: unknown, now: number): void {
    const c = chunk as Partial<
      Head & { pairs: PackedVersions | unknown[]; changes: PackedVersions | unknown[] }
    >;
    if (c.head) {
      this.#head = c.head;
      this.#state.mvcc.beginRestore(c.head.compactRevision);
      for (const [id, ttl] of c.head.leases) this.#state.lessor.grant(BigInt(id), ttl, now);
      this.#state.restoreAlarms(
        c.head.alarms.map((a) => ({
          memberId: BigInt.asUintN(64, BigInt(a.memberId)),
          kind: a.kind,
        })),
      );
      if (c.head.auth) this.#state.auth.restore(c.head.auth);
      this.#state.downgradeTarget = c.head.downgradeTarget ?? "";
      if (c.head.membership)
        this.#state.membership.restore(deserializeMembership(c.head.membership));
    } else if (c.pairs) visitVersions(c.pairs, (v) => this.#state.mvcc.restorePair(v));
    else if (c.changes) visitVersions(c.changes, (v) => this.#change(v));
    else throw new Error("a snapshot has a chunk of a kind that this version doesn't know");
  }

  finish(): void {
    if (!this.#head) throw new Error("a snapshot has no header");
    this.#flush();
    this.#restore([]);
    this.#state.index = this.#id.index;
    this.#state.term = this.#id.term;
    const { revision } = this.#state.mvcc;
    if (revision !== this.#head.revision)
      throw new Error(
        `a snapshot ends at revision ${revision}, not ${this.#head.revision} as it says`,
      );
  }

  #change(v: Version): void {
    const firstPending = this.#pendingChanges[0];
    if (firstPending && firstPending.modRevision !== v.modRevision) this.#flush();
    this.#pendingChanges.push(v);
  }

  #flush(): void {
    const changes = this.#pendingChanges;
    this.#pendingChanges = [];
    if (changes.length === 0) return;
    if (changes[0]!.modRevision === this.#head?.compactRevision) this.#restore(changes);
    else {
      this.#restore([]);
      this.#state.mvcc.replay(changes);
    }
  }

  #restore(changesAtCompaction: readonly Version[]): void {
    if (this.#restored) return;
    this.#restored = true;
    this.#state.mvcc.restoreChanges(changesAtCompaction);
  }
}

const visitVersions = (
  versions: PackedVersions | readonly unknown[],
  visit: (version: Version) => void,
) =>
  Array.isArray(versions) ? visitFlat(versions, visit) : unpack(versions as PackedVersions, visit);

/** Visits the pairs or changes of a chunk, if it has any. */
export function visitChunkVersions(chunk: object, visit: (version: Version) => void): void {
  const { pairs, changes } = chunk as Partial<
    Record<"pairs" | "changes", PackedVersions | unknown[]>
  >;
  visitVersions(pairs ?? changes ?? [], visit);
}
