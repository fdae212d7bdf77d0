// The multi-version store: keys, their versions, and the event log. It is deterministic and does no
// I/O.
import type { ValueCompressor } from "./compressor.ts";
import { Refused } from "./errors.ts";
import { inSpan, keyText, type Span, spanOf } from "./key.ts";
import { type KeyRecord, Keyspace } from "./keyspace.ts";
import { EventLog } from "./log.ts";
import { rangeOver } from "./range.ts";
import {
  type Event,
  type MvccRangeResult,
  NO_LEASE,
  type RangeRequest,
  tombstone,
  Version,
} from "./types.ts";

/** Called whenever a key's lease changes. */
export type LeaseChange = (key: string, before: bigint, after: bigint) => void;

/** The per-version overhead in bytes, for the quota. */
const OVERHEAD = 64;
const sizeOf = (v: Version) => v.keyString.length + v.valueLength + OVERHEAD;

export class Mvcc {
  keys = new Keyspace();
  log = new EventLog(2);
  /**
   * Compresses the values that are added after it is set. Without one, values stay uncompressed.
   */
  compressor: ValueCompressor | undefined;
  /** Counters for metrics. `pruned` counts freed versions. */
  readonly counts = {
    puts: 0,
    putBytes: 0,
    deletes: 0,
    ranges: 0,
    txns: 0,
    pruned: 0,
    prunedBytes: 0,
  };
  #revision = 1;
  #compacted = 0;
  #size = 0;
  /** The part of #size for the latest versions of the keys that exist. */
  #liveSize = 0;
  /** The peak of #size as of the last prune(). */
  #peak = 0;
  /** The revision up to which superseded versions have been freed. It trails #compacted. */
  #pruned = 0;
  readonly #leaseChanged: LeaseChange;
  /** Events of the revision being written. */
  #pendingEvents: Event[] | undefined;

  constructor(leaseChanged: LeaseChange = () => {}) {
    this.#leaseChanged = leaseChanged;
  }

  /** The newest revision. An empty store is at 1. */
  get revision(): number {
    return this.#revision;
  }

  /** The newest revision, including the write in progress if it has changed something. */
  get pendingRevision(): number {
    return this.#revision + (this.#pendingEvents?.length ? 1 : 0);
  }

  /** The revision last compacted at, or 0: older ones can't be read any more. */
  get compactRevision(): number {
    return this.#compacted;
  }

  /** The uncompressed size of all versions in bytes, including the estimated overhead. */
  get size(): number {
    return this.#size;
  }

  /** The part of `size` that a compaction would free. */
  historySize(): number {
    return this.#size - this.#liveSize;
  }

  /** The peak of `size` since defragment(). It behaves like etcd's file size. */
  get allocated(): number {
    return Math.max(this.#peak, this.#size);
  }

  defragment(): void {
    this.#peak = 0;
  }

  /** @throws Refused "compacted" or "future-revision" */
  range(request: RangeRequest): MvccRangeResult {
    this.counts.ranges++;
    this.checkRevision(request.revision);
    return rangeOver(this.keys, request, this.pendingRevision);
  }

  /** Wait for this before `range`, so that old values are not read from the disk on this thread. */
  preload(request: RangeRequest): Promise<void> | undefined {
    const { revision = 0, keysOnly, countOnly, sort } = request;
    if (revision < Math.max(this.#compacted, 1) || revision >= this.#revision) return undefined;
    if (keysOnly || countOnly || sort?.target === "value") return undefined;
    const { kvs } = rangeOver(this.keys, { ...request, skipCount: true }, this.#revision);
    return this.compressor?.preload(kvs);
  }

  /** @throws Refused "compacted" or "future-revision" */
  checkRevision(revision: number | undefined): void {
    if (revision === undefined || revision <= 0) return;
    if (revision > this.#revision) throw new Refused("future-revision");
    if (revision < this.#compacted) throw new Refused("compacted");
  }

  get(key: string): Version | undefined {
    const latest = this.keys.find(key)?.latest;
    return latest && latest.version !== 0 ? latest : undefined;
  }

  /** Returns this store's value for a version of another store with the same history. */
  findValue({ keyString, modRevision, subRevision, valueLength }: Version): Uint8Array | undefined {
    const found = this.keys.find(keyString)?.at(modRevision);
    const isSame =
      found?.modRevision === modRevision &&
      found.subRevision === subRevision &&
      found.valueLength === valueLength;
    return isSame ? found.valueBytes() : undefined;
  }

  /** Runs writes as one revision. If nothing is written, the revision does not increase. */
  write<T>(run: () => T): T {
    this.#begin();
    try {
      return run();
    } finally {
      this.#end();
    }
  }

  /** Runs one put as one revision. */
  writePut(
    key: string,
    bytes: Uint8Array,
    valueStart: number,
    valueEnd: number,
    lease: bigint,
  ): Version | undefined {
    this.#begin();
    const before = this.put(key, bytes, lease, valueStart, valueEnd);
    this.#end();
    return before;
  }

  #begin(): void {
    this.#pendingEvents = [];
  }

  #end(): void {
    const events = this.#pendingEvents!;
    this.#pendingEvents = undefined;
    if (events.length === 0) return;
    this.#revision++;
    this.log.push(events);
  }

  /** Must be called inside write(). It retains `bytes`, and returns the previous version. */
  put(
    key: Uint8Array | string,
    bytes: Uint8Array,
    lease: bigint,
    valueStart = 0,
    valueEnd = bytes.length,
  ): Version | undefined {
    const keyString = typeof key === "string" ? key : keyText(key);
    this.counts.puts++;
    this.counts.putBytes += keyString.length + valueEnd - valueStart;
    const record = this.keys.find(keyString);
    const latest = record?.latest;
    const before = latest && latest.version !== 0 ? latest : undefined;
    const revision = this.#revision + 1;
    const version = new Version(
      // All versions of a key share one string.
      latest ? latest.keyString : key,
      bytes,
      before ? before.createRevision : revision,
      revision,
      before ? before.version + 1 : 1,
      lease,
      this.#pendingEvents!.length,
      valueStart,
      valueEnd,
    );
    this.#addVersion(record, latest ? version.withKeyOf(latest) : version, before);
    return before;
  }

  /** Must be called inside write(). Returns the deleted versions in key order. */
  delete(key: Uint8Array, end?: Uint8Array): Version[] {
    this.counts.deletes++;
    const span = spanOf(key, end);
    const found: Version[] = [];
    const collect = (record: KeyRecord) => {
      if (record.latest.version !== 0) found.push(record.latest);
    };
    if (span.single) {
      const record = this.keys.find(span.start);
      if (record) collect(record);
    } else this.keys.scan(span, collect);
    for (const before of found) {
      this.#addVersion(
        undefined,
        tombstone(before, this.#revision + 1, this.#pendingEvents!.length),
        before,
      );
    }
    return found;
  }

  /**
   * Makes revisions before this one unreadable. prune() frees their memory later.
   *
   * @throws Refused "compacted" or "future-revision"
   */
  compact(revision: number): void {
    if (revision <= this.#compacted) throw new Refused("compacted");
    if (revision > this.#revision) throw new Refused("future-revision");
    this.#compacted = revision;
  }

  /** Frees up to this many compacted revisions. Returns true when none remain. */
  prune(revisions = Number.POSITIVE_INFINITY): boolean {
    this.#peak = this.allocated;
    const from = Math.max(this.#pruned + 1, this.log.firstRevision);
    const to = Math.min(this.#compacted, from + revisions - 1);
    for (let r = from; r <= to; r++) {
      if (r === this.#compacted) this.log.visit(r, (event) => this.#retainPrevious(event));
      this.log.visit(r, (event) => this.#pruneKey(event.kv.keyString, r));
    }
    this.#pruned = to;
    // The compacted revision itself can still be watched from.
    this.log.trim(this.#pruned);
    return to === this.#compacted;
  }

  /** Visits the events for keys in `span`, in revisions `from` through `to` inclusive. */
  visitEvents(from: number, to: number, span: Span, visit: (event: Event) => void): void {
    for (let r = from; r <= to; r++) {
      this.log.visit(r, (event) => {
        if (inSpan(event.kv.keyString, span)) visit(event);
      });
    }
  }

  /**
   * Initializes the store from a snapshot. `pairs` has the key-value pairs at revision `compacted`
   * (0 if never compacted), in key order. `changesAtCompaction` has the changes made by that
   * revision. Call replay() to add later revisions.
   */
  restore(
    compacted: number,
    pairs: Iterable<Version>,
    changesAtCompaction: readonly Version[],
  ): void {
    this.beginRestore(compacted);
    for (const v of pairs) this.restorePair(v);
    this.restoreChanges(changesAtCompaction);
  }

  /** The first step of restore(). */
  beginRestore(compacted: number): void {
    this.#compacted = this.#pruned = compacted;
    this.#revision = Math.max(1, compacted);
    this.log = new EventLog(Math.max(2, compacted));
  }

  /** The second step of restore(), called for each pair. */
  restorePair(v: Version): void {
    this.keys.append(v.keyString, v);
    this.#size += sizeOf(v);
    this.#liveSize += sizeOf(v);
    this.compressor?.add(v, this.#size);
    if (v.lease !== NO_LEASE) this.#leaseChanged(v.keyString, NO_LEASE, v.lease);
  }

  /** The last step of restore(). */
  restoreChanges(changesAtCompaction: readonly Version[]): void {
    if (this.#compacted >= 2)
      this.log.push(
        changesAtCompaction.map((v) => ({ type: v.version === 0 ? "delete" : "put", kv: v })),
      );
  }

  /** Replaces this state with that of `other`, which must not be used afterwards. */
  replaceWith(other: Mvcc): void {
    this.compressor?.close();
    this.compressor = other.compressor;
    this.keys = other.keys;
    this.log = other.log;
    this.#revision = other.#revision;
    this.#compacted = other.#compacted;
    this.#pruned = other.#pruned;
    this.#size = other.#size;
    this.#liveSize = other.#liveSize;
    this.#peak = other.#peak;
  }

  /** Applies the next revision's changes from a snapshot. */
  replay(versions: readonly Version[]): void {
    this.write(() => {
      for (const v of versions) {
        const record = this.keys.find(v.keyString);
        this.#addVersion(
          record,
          v,
          record && record.latest.version !== 0 ? record.latest : undefined,
        );
      }
    });
  }

  /** @param record the key's record, if the caller has it */
  #addVersion(record: KeyRecord | undefined, version: Version, before: Version | undefined): void {
    const { keyString } = version;
    // The live key counts only need updating if the key is created or deleted.
    if (record && (before === undefined) === (version.version === 0)) record.push(version);
    else this.keys.set(keyString, version);
    this.#size += sizeOf(version);
    if (version.version !== 0) this.#liveSize += sizeOf(version);
    if (before) this.#liveSize -= sizeOf(before);
    if (before) this.compressor?.supersede(before, this.#size);
    this.compressor?.add(version, this.#size);
    const lease = before?.lease ?? NO_LEASE;
    if (lease !== version.lease) this.#leaseChanged(keyString, lease, version.lease);
    this.#pendingEvents!.push({
      type: version.version === 0 ? "delete" : "put",
      kv: version,
      prevKv: before,
    });
  }

  /** A watch from the compacted revision gets its previous values, although they are pruned. */
  #retainPrevious(event: Event): void {
    // As etcd always does, leave out one that cannot be read.
    if (event.prevKv && this.compressor?.retain(event.prevKv) === false) event.prevKv = undefined;
  }

  #pruneKey(key: string, revision: number): void {
    const record = this.keys.find(key);
    if (!record) return;
    record.prune(revision, this.#free);
    const { latest } = record;
    if (latest.version !== 0 || latest.modRevision > revision) return;
    this.#free(latest);
    this.keys.remove(key);
  }

  readonly #free = (v: Version): void => {
    const bytes = sizeOf(v);
    this.#size -= bytes;
    this.compressor?.release(v);
    this.counts.pruned++;
    this.counts.prunedBytes += bytes;
  };
}
