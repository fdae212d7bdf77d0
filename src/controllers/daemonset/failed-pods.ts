// Delays the replacement of a DaemonSet's pod that keeps failing on a node.
import { backoffDelay } from "../../platform/time/backoff.ts";

/** In milliseconds. */
const delays = { initial: 1000, max: 900_000 };
/** Milliseconds without a failure after which the earlier ones are forgotten. */
const MEMORY: number = 2 * delays.max;

/** Times are the clock's elapsed milliseconds. */
export class FailedPodsBackoff {
  /** In the order of their last failure. */
  readonly #records = new Map<string, { failures: number; lastAt: number }>();

  recordFailure(key: string, now: number): void {
    for (const [other, { lastAt }] of this.#records) {
      if (now - lastAt <= MEMORY) break;
      this.#records.delete(other);
    }
    const failures = (this.#records.get(key)?.failures ?? 0) + 1;
    this.#records.delete(key);
    this.#records.set(key, { failures, lastAt: now });
  }

  /** Not positive if the pod may be replaced now. */
  remaining(key: string, now: number): number {
    const record = this.#records.get(key);
    return record ? record.lastAt + backoffDelay(delays, record.failures - 1) - now : 0;
  }
}
