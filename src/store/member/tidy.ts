// Gives back the memory that a burst of writes leaves, and the history of one
// once it is compacted. The engine collects when something is allocated, so a
// store that has become quiet would keep what the last requests took: 85 of 255
// MiB after 100 000 pairs of 1 KB.
import { collectGarbage } from "../../platform/runtime/memory.ts";

export interface TidyOptions {
  /** Bytes that were written or freed since the start. */
  used(): number;
  collect?(): void;
  /** Milliseconds without either after which it is quiet. Default 1000. */
  quiet?: number;
  /** Bytes of it that are worth a collection. Default 16 MiB. */
  worth?: number;
  /** Milliseconds that a collection may take, or the next has to be worth twice as much, up to sixteen times. Default 100. */
  longest?: number;
  /** A monotonic clock in milliseconds. */
  now?(): number;
}

export class Tidy {
  readonly #used: () => number;
  readonly #collect: () => void;
  readonly #quiet: number;
  readonly #longest: number;
  readonly #now: () => number;
  readonly #worth: number;
  /** How many times `worth` the next one has to be. */
  #factor = 1;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #seen = 0;
  #collected = 0;

  constructor(options: TidyOptions) {
    const { used, collect = collectGarbage, quiet = 1000, worth = 16 * 1024 * 1024, longest = 100 } = options;
    this.#used = used;
    this.#collect = collect;
    this.#quiet = quiet;
    this.#worth = worth;
    this.#longest = longest;
    this.#now = options.now ?? (() => performance.now());
  }

  /** Something was written or freed. */
  wake(): void {
    this.#timer ??= setTimeout(() => this.#look(), this.#quiet).unref();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #look(): void {
    this.#timer = undefined;
    const used = this.#used();
    const busy = used !== this.#seen;
    this.#seen = used;
    if (busy) return this.wake();
    if (used - this.#collected < this.#worth * this.#factor) return;
    this.#collected = used;
    const began = this.#now();
    this.#collect();
    // One that took long may have waited for a busy machine: later ones are tried as before.
    this.#factor = this.#now() - began > this.#longest ? Math.min(16, this.#factor * 2) : Math.max(1, this.#factor / 2);
  }
}
