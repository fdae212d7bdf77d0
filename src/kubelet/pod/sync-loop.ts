import { Backoff } from "../../platform/time/backoff.ts";
import type { Clock, Timer } from "../../platform/time/clock.ts";

/**
 * The retry backoff after a failed sync, in milliseconds. There is no periodic sync that would
 * retry it.
 */
export const retryBackoff = { initial: 500, max: 10_000 };

export interface SyncLoopOptions {
  clock: Clock;
  sync(): Promise<void>;
  onError(error: unknown): void;
}

/** Runs one sync at a time: on request, after a delay, and with a backoff after a failure. */
export class SyncLoop {
  readonly #o: SyncLoopOptions;
  readonly #retry = new Backoff(retryBackoff);
  #isRequested = false;
  #isPaused = false;
  #isStopped = false;
  #running: Promise<void> | undefined;
  #timer: Timer | undefined;
  #nextSyncAt = Number.POSITIVE_INFINITY;

  constructor(options: SyncLoopOptions) {
    this.#o = options;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Requests a sync, now or after the current one. */
  request(): void {
    if (this.#isStopped || this.#isPaused) return;
    this.#isRequested = true;
    this.#running ??= this.#run();
  }

  /** Requests a sync in `ms` of the monotonic clock, unless an earlier one is due. */
  schedule(ms: number): void {
    const due = this.#o.clock.elapsed() + ms;
    if (due >= this.#nextSyncAt) return;
    this.#nextSyncAt = due;
    this.#timer?.cancel();
    this.#timer = this.#o.clock.after(ms, () => this.request());
  }

  cancelTimer(): void {
    this.#timer?.cancel();
  }

  resetBackoff(): void {
    this.#retry.reset();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.request();
  }

  /** Returns the sync that is still running, if any. */
  stop(): Promise<void> | undefined {
    this.#isStopped = true;
    this.#timer?.cancel();
    return this.#running;
  }

  async #run(): Promise<void> {
    // Yield once to coalesce updates that arrive together.
    await Promise.resolve();
    try {
      while (this.#isRequested && !this.#isStopped) {
        this.#isRequested = false;
        this.#nextSyncAt = Number.POSITIVE_INFINITY;
        try {
          await this.#o.sync();
          this.#retry.reset();
        } catch (error) {
          if (this.#isStopped) return;
          this.#o.onError(error);
          this.schedule(this.#retry.next());
        }
      }
    } finally {
      this.#running = undefined;
    }
  }
}
