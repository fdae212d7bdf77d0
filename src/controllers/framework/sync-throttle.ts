// Throttles the keys whose syncs are slow. A Service or ReplicaSet with thousands of pods that
// start one by one would otherwise use all of the process's CPU time.
import type { Clock } from "../../platform/time/clock.ts";

/** Waiting 19 times as long as a sync took limits a key to 5% of the time. */
const DELAY_FACTOR = 19;
/** Syncs shorter than this many milliseconds are not throttled. */
const MIN_SYNC_DURATION = 0.1;
/** Caps the delay, in milliseconds: on a busy machine even a cheap sync can be slow. */
const MAX_DELAY = 250;

export class SyncThrottle {
  readonly #clock: Clock;
  readonly #next = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Milliseconds until the key may be synced, or undefined if it may be now. */
  remainingDelay(key: string): number | undefined {
    const left = (this.#next.get(key) ?? 0) - this.#clock.elapsed();
    return left > 0 ? left : undefined;
  }

  /** Runs `work`, and delays the key's next sync in proportion to its duration. */
  run<T>(key: string, work: () => T): T {
    const startedAt = this.#clock.elapsed();
    try {
      return work();
    } finally {
      const ended = this.#clock.elapsed();
      if (ended - startedAt > MIN_SYNC_DURATION)
        this.#next.set(key, ended + Math.min(MAX_DELAY, DELAY_FACTOR * (ended - startedAt)));
    }
  }

  forget(key: string): void {
    this.#next.delete(key);
  }
}
