// Limits the bytes of the changes that all watch caches keep.
import { MAX_HISTORY_BYTES } from "../../platform/history-limit.ts";

/** The part of a `WatchCache` that the budget manages. */
export interface History {
  /** Must call the budget's `add`. */
  evictOldestChange(): void;
}

export class HistoryBudget {
  readonly #limit: number;
  readonly #sizes = new Map<History, number>();
  #size = 0;

  constructor(bytes: number = MAX_HISTORY_BYTES) {
    this.#limit = bytes;
  }

  /** @param bytes negative for a change that was evicted */
  add(history: History, bytes: number): void {
    const size = (this.#sizes.get(history) ?? 0) + bytes;
    if (size > 0) this.#sizes.set(history, size);
    else this.#sizes.delete(history);
    this.#size += bytes;
  }

  remove(history: History): void {
    this.add(history, -(this.#sizes.get(history) ?? 0));
  }

  /**
   * Evicts from the largest history, so that a busy collection does not expire the watches of the
   * others.
   * @param writer keeps its newest change, of `newestBytes`, even if that alone is over the limit
   */
  enforce(writer: History, newestBytes: number): void {
    while (this.#size > this.#limit) {
      let largest: History | undefined;
      let largestSize = 0;
      for (const [history, size] of this.#sizes) {
        if (size <= largestSize || (history === writer && size === newestBytes)) continue;
        largest = history;
        largestSize = size;
      }
      if (!largest) return;
      largest.evictOldestChange();
    }
  }
}
