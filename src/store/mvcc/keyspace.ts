// The ordered index: keys in sorted chunks, each key with its versions. Two
// levels are enough: a million keys are some 6 000 chunks.
import type { Span } from "./key.ts";
import type { Version } from "./types.ts";

/** A key's history. No operation walks it, because one key may be written with every revision. */
export class KeyRecord {
  latest: Version;
  /** Versions before the latest, oldest first. The slots before `#first` are pruned. */
  #older: (Version | undefined)[] | undefined;
  #first = 0;

  constructor(latest: Version) {
    this.latest = latest;
  }

  /** Makes a version the latest. */
  push(version: Version): void {
    if (this.#older) this.#older.push(this.latest);
    else this.#older = [this.latest];
    this.latest = version;
  }

  /** Returns the version as of a revision, or undefined if the key did not exist. */
  at(revision: number): Version | undefined {
    const found =
      this.latest.modRevision <= revision
        ? this.latest
        : this.#older?.[this.#positionAfter(revision) - 1];
    return found === undefined || found.version === 0 ? undefined : found;
  }

  /** Drops the versions, other than the latest, that no read at `revision` or later needs. */
  prune(revision: number, free: (version: Version) => void): void {
    const older = this.#older;
    if (!older) return;
    const visible = this.at(revision);
    const end = this.#positionAfter(revision);
    for (; this.#first < end && older[this.#first] !== visible; this.#first++) {
      free(older[this.#first]!);
      older[this.#first] = undefined;
    }
    if (2 * this.#first < older.length) return;
    this.#older = this.#first === older.length ? undefined : older.slice(this.#first);
    this.#first = 0;
  }

  /** The position of the first older version that was written after `revision`. */
  #positionAfter(revision: number): number {
    const older = this.#older!;
    let low = this.#first;
    let high = older.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (older[middle]!.modRevision <= revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const MAX_CHUNK_KEYS = 256;

interface Chunk {
  keys: string[];
  records: KeyRecord[];
  /** The number of keys in the chunk that are not deleted. */
  liveCount: number;
}

/** First position in a sorted array whose key is not below `key`. */
function lowerBound(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class Keyspace {
  readonly #chunks: Chunk[] = [];
  #size = 0;
  #live = 0;

  /** The number of keys that are not deleted. */
  get liveCount(): number {
    return this.#live;
  }

  /**
   * The number of keys in the index, including deleted keys whose tombstones have not been pruned.
   */
  get size(): number {
    return this.#size;
  }

  find(key: string): KeyRecord | undefined {
    const chunk = this.#chunks[this.#chunkFor(key)];
    if (!chunk) return undefined;
    const at = lowerBound(chunk.keys, key);
    return chunk.keys[at] === key ? chunk.records[at] : undefined;
  }

  /** Makes `version` the key's latest version, and returns the previous version. */
  set(key: string, version: Version): Version | undefined {
    const c = this.#chunkFor(key);
    const chunk = this.#chunks[c];
    if (!chunk) {
      this.#chunks.push({ keys: [key], records: [new KeyRecord(version)], liveCount: 0 });
      this.#size++;
      this.#updateLiveCount(this.#chunks[0]!, undefined, version);
      return undefined;
    }
    const at = lowerBound(chunk.keys, key);
    if (chunk.keys[at] === key) {
      const record = chunk.records[at]!;
      const before = record.latest;
      record.push(version);
      this.#updateLiveCount(chunk, before, version);
      return before;
    }
    chunk.keys.splice(at, 0, key);
    chunk.records.splice(at, 0, new KeyRecord(version));
    this.#size++;
    this.#updateLiveCount(chunk, undefined, version);
    if (chunk.keys.length > MAX_CHUNK_KEYS) this.#split(c);
    return undefined;
  }

  /** Adds a key that sorts after all others. */
  append(key: string, version: Version): void {
    let chunk = this.#chunks.at(-1);
    if (!chunk || chunk.keys.length >= MAX_CHUNK_KEYS - 32) {
      chunk = { keys: [], records: [], liveCount: 0 };
      this.#chunks.push(chunk);
    }
    chunk.keys.push(key);
    chunk.records.push(new KeyRecord(version));
    this.#size++;
    this.#updateLiveCount(chunk, undefined, version);
  }

  /** Removes a key whose latest version is a deletion. */
  remove(key: string): void {
    const c = this.#chunkFor(key);
    const chunk = this.#chunks[c];
    if (!chunk) return;
    const at = lowerBound(chunk.keys, key);
    if (chunk.keys[at] !== key) return;
    this.#updateLiveCount(chunk, chunk.records[at]!.latest, undefined);
    chunk.keys.splice(at, 1);
    chunk.records.splice(at, 1);
    this.#size--;
    if (chunk.keys.length === 0) this.#chunks.splice(c, 1);
  }

  /** Visits the keys of a span in order, until `visit` returns false. */
  scan(span: Span, visit: (record: KeyRecord, key: string) => boolean | void): void {
    const { start, end } = span;
    let c = this.#chunkFor(start);
    let at = c < this.#chunks.length ? lowerBound(this.#chunks[c]!.keys, start) : 0;
    for (; c < this.#chunks.length; c++, at = 0) {
      const { keys, records } = this.#chunks[c]!;
      for (; at < keys.length; at++) {
        const key = keys[at]!;
        if (end !== undefined && key >= end) return;
        if (visit(records[at]!, key) === false) return;
      }
    }
  }

  /** Counts the live keys of a span, using per-chunk counts where possible. */
  count(span: Span): number {
    const { start, end } = span;
    let c = this.#chunkFor(start);
    let total = 0;
    for (; c < this.#chunks.length; c++) {
      const { keys, records, liveCount } = this.#chunks[c]!;
      if (end !== undefined && keys[0]! >= end) break;
      if (keys[0]! >= start && (end === undefined || keys.at(-1)! < end)) {
        total += liveCount;
        continue;
      }
      const to = end === undefined ? keys.length : lowerBound(keys, end);
      for (let i = lowerBound(keys, start); i < to; i++)
        if (records[i]!.latest.version !== 0) total++;
    }
    return total;
  }

  #updateLiveCount(chunk: Chunk, before: Version | undefined, after: Version | undefined): void {
    const change =
      (after && after.version !== 0 ? 1 : 0) - (before && before.version !== 0 ? 1 : 0);
    chunk.liveCount += change;
    this.#live += change;
  }

  /** The last chunk that starts at or below the key; the first if none does. */
  #chunkFor(key: string): number {
    let low = 0;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#chunks[middle]!.keys[0]! <= key) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? 0 : low - 1;
  }

  #split(c: number): void {
    const chunk = this.#chunks[c]!;
    // Split the last chunk near its end, or ascending inserts would leave half-empty chunks.
    const at = c === this.#chunks.length - 1 ? MAX_CHUNK_KEYS - 16 : MAX_CHUNK_KEYS >> 1;
    const upper: Chunk = {
      keys: chunk.keys.splice(at),
      records: chunk.records.splice(at),
      liveCount: 0,
    };
    for (const r of upper.records) if (r.latest.version !== 0) upper.liveCount++;
    chunk.liveCount -= upper.liveCount;
    this.#chunks.splice(c + 1, 0, upper);
  }
}
