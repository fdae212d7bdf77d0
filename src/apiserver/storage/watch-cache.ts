// The watch cache of one collection: its indexed objects, and the recent changes that serve watches and
// lists from earlier revisions. It has no I/O or clock. The caller applies changes in revision order.

import { internalError } from "../../api/status.ts";
import type { KeyValue } from "../../client/etcd.ts";
import { decryptionErrorOf } from "./codec.ts";
import { type Change, Entry } from "./entry.ts";
import { type Index, Indexer, type IndexTerm } from "./indexes.ts";
import { type ChangeFilter, type Listener, Listeners } from "./listeners.ts";
import { type Recorded, Row, Rows, type Span } from "./rows.ts";

/** How long changes are kept, so that a disconnected client can resume its watch. */
const KEEP_MILLISECONDS = 75_000;
const MIN_HISTORY = 100;
const MAX_HISTORY = 50_000;
/** The interval between sweeps that drop cached encodings not read since the last sweep. They are several times an object's size. */
const UNREAD_MILLISECONDS = 120_000;

/** A placeholder for evicted slots of the ring. */
const evictedSlot: Recorded = { revision: 0, type: "DELETED", entry: new Entry("", 0, { metadata: {} }), at: 0 };

/** A key range at a revision, by default the latest. */
export interface CacheRange extends Span {
  readonly revision?: number;
  /** Index values to narrow the scan. The most selective one is used. */
  readonly indexTerms?: readonly IndexTerm[];
}

export const spanOf = (namespace: string | undefined): Span =>
  namespace === undefined ? { from: "" } : { from: `${namespace}/`, end: `${namespace}0` };

export class WatchCache {
  readonly prefix: string;
  /** Keys whose values could not be decoded, and that lists therefore lack. */
  readonly unreadable = new Set<string>();
  /** Values that cannot be decrypted at the moment, by key. Their entries are missing or outdated. */
  readonly undecrypted = new Map<string, KeyValue>();
  /** The most recently added object. The next one shares equal subtrees with it. */
  newest: Entry["object"] | undefined;
  readonly #rows = new Map<string, Row>();
  readonly #sorted = new Rows();
  /** The rows of deleted objects, which are kept to serve lists at earlier revisions. */
  readonly #deleted = new Rows();
  readonly #indexer: Indexer;
  readonly #listeners = new Listeners();
  #size = 0;
  #ring: Recorded[] = [];
  #head = 0;
  /** Every change after this revision is in the ring. */
  #since = 0;
  #generation = 0;
  #scanned = 0;
  #now = 0;
  #lastEncodingSweep = 0;

  /** @param indexes the permanent indexes */
  constructor(prefix: string, indexes: Record<string, Index> = {}) {
    this.prefix = prefix;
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
  get scanned(): number {
    return this.#scanned;
  }

  get(key: string): Entry | undefined {
    return this.#rows.get(key)?.entry;
  }

  /** Throws 500 if a read of these keys would omit an object or show an outdated one. */
  checkDecrypted({ from, end }: Span = { from: "" }): void {
    if (this.undecrypted.size === 0) return;
    for (const [key, kv] of this.undecrypted)
      if (key >= from && (end === undefined || key < end))
        throw internalError(`unable to transform key ${JSON.stringify(Buffer.from(kv.key).toString())}: ${decryptionErrorOf(kv)}`);
  }

  /** All entries, ordered by key. */
  all(): Entry[] {
    return this.#entries(this.#sorted, { from: "" });
  }

  /** The entries of a namespace, ordered by key. */
  inNamespace(namespace: string): Entry[] {
    return this.#entries(this.#sorted, spanOf(namespace));
  }

  /** Returns the entries that have `value` in a permanent index, such as the pods with a given spec.nodeName, ordered by key. */
  byIndex(index: string, value: string): Entry[] {
    const { rows, of } = this.#indexer.byIndex(index, value);
    return this.#entries(rows, { from: "" }).filter((e) => of(e) === value);
  }

  #entries(rows: Rows, span: Span): Entry[] {
    const found: Entry[] = [];
    rows.visit(span, ({ entry }) => {
      if (entry) found.push(entry);
    });
    return found;
  }

  /** Visits entries in key order until `visit` returns false. The revision must be within the history. */
  visit({ indexTerms = [], revision, ...span }: CacheRange, visit: (entry: Entry) => boolean | void): void {
    let rows = this.#sorted;
    let fewest = indexTerms.length > 0 ? rows.count(span) : 0;
    for (const term of indexTerms) {
      const found = this.#indexer.find(term, this.#rows.values(), this.#now);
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
    for (let i = this.#ring.length - 1; i >= this.#head && this.#ring[i]!.revision > revision; i--) {
      const { type, entry } = this.#ring[i]!;
      if (type !== "MODIFIED" && entry.key >= from && (end === undefined || entry.key < end)) count += type === "ADDED" ? -1 : 1;
    }
    return count;
  }

  /** Replaces the contents with a snapshot. The history starts after its revision. */
  reset(entries: Iterable<Entry>, revision: number): void {
    this.#generation++;
    this.undecrypted.clear();
    this.#rows.clear();
    this.#sorted.clear();
    this.#deleted.clear();
    this.#indexer.clear();
    this.#ring = [];
    this.#head = 0;
    this.#since = revision;
    this.#size = 0;
    for (const entry of entries) this.#put(entry);
  }

  /** Puts a key, or deletes it if there is no object, and notifies the matching listeners. */
  apply(key: string, revision: number, object: Entry["object"] | undefined, at: number): Change | undefined {
    const row = this.#rows.get(key);
    const before = row?.entry;
    let change: Recorded;
    if (object) {
      const entry = new Entry(key, revision, object);
      change = { revision, type: before ? "MODIFIED" : "ADDED", entry, before, at, older: undefined, newer: undefined };
      this.#record(this.#put(entry), change);
    } else {
      if (!row || !before) return undefined;
      this.#generation++;
      const last = { ...before.object, metadata: Object.freeze({ ...before.object.metadata, resourceVersion: String(revision) }) };
      const entry = new Entry(key, revision, Object.freeze(last));
      change = { revision, type: "DELETED", entry, before, at, older: undefined, newer: undefined };
      row.entry = undefined;
      this.#size--;
      this.#deleted.add(row);
      this.#record(row, change);
    }
    this.expire(at);
    this.#listeners.dispatch(change);
    return change;
  }

  /** The oldest revision that is available to watches and lists. */
  get since(): number {
    return this.#since;
  }

  /** Returns the changes after a revision, or undefined if some of them have been evicted from the history. */
  changesAfter(revision: number): Change[] | undefined {
    if (revision < this.#since) return undefined;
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
    if (!before) this.#size++;
    if (row) {
      if (!before) this.#deleted.delete(row.key);
      row.entry = entry;
    } else {
      row = new Row(entry.key, entry);
      this.#rows.set(row.key, row);
      this.#sorted.add(row);
    }
    this.#indexer.changed(row, entry, before);
    return row;
  }

  #record(row: Row, change: Recorded): void {
    change.older = row.last;
    if (row.last) row.last.newer = change;
    row.last = change;
    this.#ring.push(change);
  }

  /** Evicts old changes from the history. */
  expire(now: number): void {
    this.#now = now;
    const ring = this.#ring;
    let head = this.#head;
    while (ring.length - head > MIN_HISTORY && (now - ring[head]!.at > KEEP_MILLISECONDS || ring.length - head > MAX_HISTORY)) {
      this.#since = ring[head]!.revision;
      this.#forget(ring[head]!);
      // The array is only compacted occasionally, so overwrite the slot now to let its objects be garbage collected.
      ring[head++] = evictedSlot;
    }
    if (head > 1024 && head * 2 > ring.length) {
      this.#ring = ring.slice(head);
      head = 0;
    }
    this.#head = head;
  }

  /** Discards the whole history after a change was missed. Clients that watch from before `revision` have to relist. */
  dropHistory(revision: number): void {
    for (const change of this.#ring.slice(this.#head)) this.#forget(change);
    this.#ring = [];
    this.#head = 0;
    this.#since = Math.max(this.#since, revision);
  }

  /** Takes the oldest change out of the history of its key. */
  #forget(change: Recorded): void {
    const row = this.#rows.get(change.entry.key)!;
    if (change.newer) change.newer.older = undefined;
    else row.last = undefined;
    change.newer = undefined;
    if (change.before) this.#indexer.evicted(row, change.before);
    if (row.entry || row.last) return;
    this.#rows.delete(row.key);
    this.#sorted.delete(row.key);
    this.#deleted.delete(row.key);
  }

  /** Frees unused encodings and indexes, which can be rebuilt. */
  dropCaches(now: number): void {
    this.#indexer.expire(now);
    for (let i = this.#head; i < this.#ring.length; i++) {
      const { at, entry, before } = this.#ring[i]!;
      if (now - at <= KEEP_MILLISECONDS) break;
      if (this.get(entry.key) !== entry) entry.dropCaches();
      before?.dropCaches();
    }
    if (now - this.#lastEncodingSweep < UNREAD_MILLISECONDS) return;
    this.#lastEncodingSweep = now;
    for (const { entry } of this.#rows.values()) entry?.dropUnreadEncodings();
  }
}
