// Limits the bytes of the encodings that the entries of all watch caches keep.
import { forgetUnusedParts } from "../../api/known-parts.ts";
import { MAX_ENCODING_BYTES } from "../../platform/history-limit.ts";

/** The part of an `Entry` that a pool manages. */
export interface Encoded {
  /** Whether an encoding was read again since the pool last cleared this. */
  wasRead: boolean;
  /** Must call the pool's `remove`. */
  dropEncodings(): void;
}

/** The interval between sweeps that drop the encodings not read since the last sweep. */
const SWEEP_INTERVAL_MS = 120_000;
/** A full pool frees this fraction at once, because finding a Map's oldest entry is slow. */
const EVICTED_FRACTION = 1 / 8;
/** An estimate of what an encoding takes besides its bytes. */
const OVERHEAD_BYTES = 200;

/** Entries whose encodings share a limit. The oldest are dropped first, unless they were read. */
export class EncodingPool {
  readonly #limit: number;
  readonly #sizes = new Map<Encoded, number>();
  #size = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#size;
  }

  /** Counts another encoding of an entry, and may drop any, also that one. */
  add(entry: Encoded, bytes: number): void {
    const size = bytes + OVERHEAD_BYTES;
    this.#sizes.set(entry, (this.#sizes.get(entry) ?? 0) + size);
    this.#size += size;
    if (this.#size > this.#limit) this.#evict();
  }

  /** Returns what was counted for the entry. */
  remove(entry: Encoded): number {
    const size = this.#sizes.get(entry) ?? 0;
    this.#sizes.delete(entry);
    this.#size -= size;
    return size;
  }

  dropUnread(): void {
    for (const entry of this.#sizes.keys()) {
      if (entry.wasRead) entry.wasRead = false;
      else entry.dropEncodings();
    }
  }

  #evict(): void {
    const target = this.#limit * (1 - EVICTED_FRACTION);
    for (const [entry, size] of this.#sizes) {
      if (this.#size <= target) return;
      if (entry.wasRead) {
        entry.wasRead = false;
        this.#sizes.delete(entry);
        this.#sizes.set(entry, size);
      } else entry.dropEncodings();
    }
  }
}

export class EncodingBudget {
  /** For the current revisions of objects. */
  readonly current: EncodingPool;
  /**
   * For earlier revisions. Only watchers that lag read them, and frequent changes must not push out
   * what lists and gets need.
   */
  readonly old: EncodingPool;
  #lastSweep = 0;

  constructor(bytes: number = MAX_ENCODING_BYTES) {
    this.old = new EncodingPool(bytes / 16);
    this.current = new EncodingPool(bytes - bytes / 16);
  }

  get size(): number {
    return this.current.size + this.old.size;
  }

  /** Lets an idle server return the memory. `now` is in milliseconds. */
  sweep(now: number): void {
    if (now - this.#lastSweep < SWEEP_INTERVAL_MS) return;
    this.#lastSweep = now;
    this.current.dropUnread();
    this.old.dropUnread();
    forgetUnusedParts();
  }
}
