// The watch cache of one collection: its indexed objects, and the recent changes that serve watches
// and lists from earlier revisions. It has no I/O or clock. The caller applies changes in revision
// order.

import type { KeyValue } from "../../client/etcd/store-client.ts";
import { ShardedMap, shardByNamespace } from "../../platform/sharded-map.ts";
import { MAX_REPORTED_VALUES, UnreadableError } from "./codec.ts";
import { EncodingBudget } from "./encoding-budget.ts";
import { Entry, type WatchCacheEvent } from "./entry.ts";
import { HistoryBudget } from "./history-budget.ts";
import { Indexer, type IndexFunc, type IndexTerm } from "./indexes.ts";
import { type ChangeFilter, type Listener, Listeners } from "./listeners.ts";
import { type HistoryEvent, type KeySpan, Row, SortedRows } from "./rows.ts";

/** How long changes are kept, so that a disconnected client can resume its watch. */
const HISTORY_RETENTION_MS = 75_000;
const MIN_HISTORY = 100;
const MAX_HISTORY = 50_000;

/** A placeholder for evicted slots of the ring. */
const evictedSlot: HistoryEvent = {
  revision: 0,
  type: "DELETED",
  entry: new Entry("", 0, { metadata: {} }),
  recordTime: 0,
  bytes: 0,
};

/** A key range at a revision, by default the latest. */
export interface CacheRange extends KeySpan {
  readonly revision?: number;
  /** Index values to narrow the scan. The most selective one is used. */
  readonly indexTerms?: readonly IndexTerm[];
}

/** A snapshot that is sorted and indexed as it arrives, so that no step takes long. */
export interface CacheLoad {
  add(entry: Entry): void;
  /** Replaces the cache's contents. Its history starts after `revision`. Call it once, and last. */
  commit(revision: number): void;
}

export const namespaceKeySpan = (namespace: string | undefined): KeySpan =>
  namespace === undefined ? { from: "" } : { from: `${namespace}/`, end: `${namespace}0` };

export class WatchCache {
  readonly prefix: string;
  /**
   * Values that cannot be decrypted or decoded, by key. Their objects exist, and their entries are
   * missing or outdated.
   */
  readonly unreadable = new Map<string, KeyValue>();
  /** The most recently added object. The next one shares equal subtrees with it. */
  lastAddedObject: Entry["object"] | undefined;
  /**
   * The most recently modified object. The next update often adds the same fields, such as a pod's
   * conditions, and shares them.
   */
  lastModifiedObject: Entry["object"] | undefined;
  #rows = new ShardedMap<Row>(shardByNamespace);
  #sorted = new SortedRows();
  /** The rows of deleted objects, which are kept to serve lists at earlier revisions. */
  readonly #deleted = new SortedRows();
  readonly #permanentIndexes: Record<string, IndexFunc>;
  #indexer: Indexer;
  readonly #listeners = new Listeners();
  readonly #historyBudget: HistoryBudget;
  #size = 0;
  #ring: HistoryEvent[] = [];
  #head = 0;
  /** Every change after this revision is in the ring. */
  #oldestRevision = 0;
  #generation = 0;
  #scanned = 0;
  #now = 0;
  readonly #encodings: EncodingBudget;

  /** @param indexes the permanent indexes */
  constructor(
    prefix: string,
    indexes: Record<string, IndexFunc> = {},
    historyBudget: HistoryBudget = new HistoryBudget(),
    encodings: EncodingBudget = new EncodingBudget(),
  ) {
    this.#encodings = encodings;
    this.prefix = prefix;
    this.#historyBudget = historyBudget;
    this.#permanentIndexes = indexes;
    this.#indexer = new Indexer(indexes);
  }

  get size(): number {
    return this.#size;
  }

  /** Increases with every change, to invalidate derived data. */
  get generation(): number {
    return this.#generation;
  }

  /** The number of objects that visit() has scanned. */
  get scannedCount(): number {
    return this.#scanned;
  }

  get(key: string): Entry | undefined {
    return this.#rows.get(key)?.entry;
  }

  /** Throws 500 if a read of these keys would omit an object or show an outdated one. */
  checkReadable({ from, end }: KeySpan = { from: "" }): void {
    if (this.unreadable.size === 0) return;
    const values: KeyValue[] = [];
    for (const [key, kv] of this.unreadable) {
      if (key >= from && (end === undefined || key < end)) values.push(kv);
      if (values.length === MAX_REPORTED_VALUES) break;
    }
    if (values.length > 0) throw new UnreadableError(values);
  }

  /** All entries, ordered by key. */
  all(): Entry[] {
    return this.#entries(this.#sorted, { from: "" });
  }

  /** The entries of a namespace, ordered by key. */
  inNamespace(namespace: string): Entry[] {
    return this.#entries(this.#sorted, namespaceKeySpan(namespace));
  }

  /**
   * Returns the entries that have `value` in a permanent index, such as the pods with a given
   * spec.nodeName, ordered by key.
   */
  byIndex(index: string, value: string): Entry[] {
    const { rows, indexFunc } = this.#indexer.byIndex(index, value);
    return this.#entries(rows, { from: "" }).filter((e) => indexFunc(e) === value);
  }

  #entries(rows: SortedRows, span: KeySpan): Entry[] {
    const found: Entry[] = [];
    rows.visit(span, ({ entry }) => {
      if (entry) found.push(entry);
    });
    return found;
  }

  /**
   * Visits entries in key order until `visit` returns false. The revision must be within the
   * history.
   */
  visit(
    { indexTerms = [], revision, ...span }: CacheRange,
    visit: (entry: Entry) => boolean | void,
  ): void {
    let rows = this.#sorted;
    let fewest = indexTerms.length > 0 ? rows.count(span) : 0;
    for (const term of indexTerms) {
      const found = this.#indexer.find(term, this.#rows, this.#now);
      if (!found) continue;
      const count = found.count(span);
      if (count >= fewest) continue;
      rows = found;
      fewest = count;
    }
    rows.visit(span, (row) => {
      this.#scanned++;
      const entry = revision === undefined ? row.entry : row.at(revision);
      return entry ? visit(entry) : true;
    });
  }

  /** The number of entries in the range, ignoring `indexTerms`. */
  count({ revision = Number.POSITIVE_INFINITY, ...span }: CacheRange): number {
    const { from, end } = span;
    let count = this.#sorted.count(span) - this.#deleted.count(span);
    for (
      let i = this.#ring.length - 1;
      i >= this.#head && this.#ring[i]!.revision > revision;
      i--
    ) {
      const { type, entry } = this.#ring[i]!;
      if (type !== "MODIFIED" && entry.key >= from && (end === undefined || entry.key < end))
        count += type === "ADDED" ? -1 : 1;
    }
    return count;
  }

  /** Starts to load a snapshot. Readers see the present contents until it is committed. */
  startLoad(): CacheLoad {
    const next = new WatchCache(this.prefix, this.#permanentIndexes, undefined, this.#encodings);
    return {
      add: (entry) => void next.#put(entry),
      commit: (revision) => this.#replaceWith(next, revision),
    };
  }

  #replaceWith(next: WatchCache, revision: number): void {
    this.#generation++;
    this.unreadable.clear();
    this.#rows = next.#rows;
    this.#sorted = next.#sorted;
    this.#indexer = next.#indexer;
    this.#size = next.#size;
    this.#deleted.clear();
    this.#ring = [];
    this.#historyBudget.remove(this);
    this.#head = 0;
    this.#oldestRevision = revision;
  }

  /** Puts a key, or deletes it if there is no object, and notifies the matching listeners. */
  apply(
    key: string,
    revision: number,
    object: Entry["object"] | undefined,
    recordTime: number,
    storedBytes = 0,
  ): WatchCacheEvent | undefined {
    const row = this.#rows.get(key);
    const before = row?.entry;
    // A change keeps the version before it in memory, also if it deletes or shrinks the object.
    const bytes = Math.max(storedBytes, before?.storedBytes ?? 0);
    let change: HistoryEvent;
    if (object) {
      // All revisions of an object share one key string.
      const entry = new Entry(row?.key ?? key, revision, object);
      entry.storedBytes = storedBytes;
      change = {
        revision,
        type: before ? "MODIFIED" : "ADDED",
        entry,
        before,
        recordTime,
        bytes,
        older: undefined,
        newer: undefined,
      };
      this.#record(this.#put(entry), change);
    } else {
      if (!row || !before) return undefined;
      this.#generation++;
      const last = {
        ...before.object,
        metadata: Object.freeze({ ...before.object.metadata, resourceVersion: String(revision) }),
      };
      const entry = new Entry(key, revision, Object.freeze(last));
      change = {
        revision,
        type: "DELETED",
        entry,
        before,
        recordTime,
        bytes,
        older: undefined,
        newer: undefined,
      };
      before.cacheIn(this.#encodings.old);
      entry.cacheIn(this.#encodings.old);
      row.entry = undefined;
      this.#size--;
      this.#deleted.add(row);
      this.#record(row, change);
    }
    this.expire(recordTime);
    this.#historyBudget.enforce(this, bytes);
    this.#listeners.dispatch(change);
    return change;
  }

  /** The oldest revision that is available to watches and lists. */
  get oldestRevision(): number {
    return this.#oldestRevision;
  }

  /**
   * Returns the changes after a revision, or undefined if some of them have been evicted from the
   * history.
   */
  changesAfter(revision: number): WatchCacheEvent[] | undefined {
    if (revision < this.#oldestRevision) return undefined;
    let low = this.#head;
    let high = this.#ring.length;
    while (low < high) {
      const mid = (low + high) >> 1;
      if (this.#ring[mid]!.revision <= revision) low = mid + 1;
      else high = mid;
    }
    return this.#ring.slice(low);
  }

  /** Subscribes to matching changes. Returns a function that unsubscribes. */
  listen(listener: Listener, filter: ChangeFilter = {}): () => void {
    return this.#listeners.add(listener, filter);
  }

  #put(entry: Entry): Row {
    this.#generation++;
    let row = this.#rows.get(entry.key);
    const before = row?.entry;
    before?.cacheIn(this.#encodings.old);
    entry.cacheIn(this.#encodings.current);
    if (!before) this.#size++;
    if (row) {
      if (!before) this.#deleted.delete(row.key);
      row.entry = entry;
    } else {
      row = new Row(entry.key, entry);
      this.#rows.set(row.key, row);
      this.#sorted.add(row);
    }
    this.#indexer.onChange(row, entry, before);
    return row;
  }

  #record(row: Row, change: HistoryEvent): void {
    change.older = row.lastChange;
    if (row.lastChange) row.lastChange.newer = change;
    row.lastChange = change;
    this.#ring.push(change);
    this.#historyBudget.add(this, change.bytes);
  }

  /** Evicts old changes from the history. */
  expire(now: number): void {
    this.#now = now;
    for (;;) {
      const changes = this.#ring.length - this.#head;
      if (changes <= MIN_HISTORY) return;
      const age = now - this.#ring[this.#head]!.recordTime;
      if (age <= HISTORY_RETENTION_MS && changes <= MAX_HISTORY) return;
      this.evictOldestChange();
    }
  }

  /** The history must not be empty. */
  evictOldestChange(): void {
    const oldest = this.#ring[this.#head]!;
    this.#oldestRevision = oldest.revision;
    this.#evictChange(oldest);
    // The array is only compacted occasionally, so overwrite the slot now to let its objects be
    // garbage collected.
    this.#ring[this.#head++] = evictedSlot;
    if (this.#head <= 1024 || this.#head * 2 <= this.#ring.length) return;
    this.#ring = this.#ring.slice(this.#head);
    this.#head = 0;
  }

  /**
   * Discards the whole history after a change was missed. Clients that watch from before `revision`
   * have to relist.
   */
  dropHistory(revision: number): void {
    while (this.#head < this.#ring.length) this.evictOldestChange();
    this.#oldestRevision = Math.max(this.#oldestRevision, revision);
  }

  /** Takes the oldest change out of the history of its key. */
  #evictChange(change: HistoryEvent): void {
    this.#historyBudget.add(this, -change.bytes);
    const row = this.#rows.get(change.entry.key)!;
    if (change.newer) change.newer.older = undefined;
    else row.lastChange = undefined;
    change.newer = undefined;
    if (change.before) this.#indexer.onEvict(row, change.before);
    if (row.entry || row.lastChange) return;
    this.#rows.delete(row.key);
    this.#sorted.delete(row.key);
    this.#deleted.delete(row.key);
  }

  /** Frees unused indexes, and the encodings of old revisions, which can be rebuilt. */
  dropCaches(now: number): void {
    this.#indexer.expire(now);
    for (let i = this.#head; i < this.#ring.length; i++) {
      const { recordTime, entry, before } = this.#ring[i]!;
      if (now - recordTime <= HISTORY_RETENTION_MS) break;
      if (this.get(entry.key) !== entry) entry.dropCaches();
      before?.dropCaches();
    }
  }
}
