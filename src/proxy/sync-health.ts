// Whether the node's rules keep up with the changes that kube-proxy has seen, as in upstream's
// pkg/proxy/healthcheck. The API server plays no part: without it, the last rules keep working.
import type { Clock } from "../platform/time/clock.ts";

export class SyncHealth {
  readonly #clock: Clock;
  readonly #timeout: number;
  /** When the oldest change that no sync has taken was queued, in monotonic time. */
  #queuedAt: number | undefined;
  /** The same for the changes of the running sync, and of those that have failed. */
  #unappliedSince: number | undefined;
  #lastUpdated: number | undefined;

  /** @param timeout milliseconds for which a change may stay unapplied */
  constructor(clock: Clock, timeout: number) {
    this.#clock = clock;
    this.#timeout = timeout;
  }

  /** When the last successful sync ended, in milliseconds since the epoch. */
  get lastUpdated(): number | undefined {
    return this.#lastUpdated;
  }

  get isStuck(): boolean {
    const since = this.#unappliedSince ?? this.#queuedAt;
    return since !== undefined && this.#clock.elapsed() - since >= this.#timeout;
  }

  changeQueued(): void {
    this.#queuedAt ??= this.#clock.elapsed();
  }

  syncStarted(): void {
    this.#unappliedSince ??= this.#queuedAt ?? this.#clock.elapsed();
    this.#queuedAt = undefined;
  }

  syncSucceeded(): void {
    this.#unappliedSince = undefined;
    this.#lastUpdated = this.#clock.now();
  }
}
