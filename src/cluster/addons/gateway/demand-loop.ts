// Keeps something running while it is needed, and a while longer. A failed start or stop is retried.
import { ExponentialLimiter, type Outcome, WorkQueue } from "../../../client/workqueue.ts";
import type { Logger } from "../../../platform/log.ts";
import { type Clock, realClock } from "../../../platform/time/clock.ts";

/** Milliseconds that an unused gateway stays, for its last requests and for a replaced Ingress. */
export const LINGER_TIME = 30_000;
const RETRY_DELAYS = [250, 10_000] as const;
const KEY = "process";

export interface DemandOptions {
  isNeeded(): boolean;
  /** Both must be safe to repeat after a failure of either. */
  start(): Promise<void>;
  stop(): Promise<void>;
  log: Logger;
  clock?: Clock;
}

export class DemandLoop {
  readonly #options: DemandOptions;
  readonly #clock: Clock;
  readonly #queue: WorkQueue;
  /** In the time of `Clock.elapsed`. Infinite while it is needed. */
  #wantedUntil = Number.NEGATIVE_INFINITY;
  /** Undefined at first, and after a failure. */
  #isRunning: boolean | undefined;
  #problem: string | undefined;

  constructor(options: DemandOptions) {
    this.#options = options;
    this.#clock = options.clock ?? realClock;
    this.#queue = new WorkQueue("gateway-process", () => this.#sync(), {
      limiter: new ExponentialLimiter(...RETRY_DELAYS),
      clock: this.#clock,
      log: options.log,
      activity: "Starting or stopping the gateway",
    });
  }

  /** Why the last start or stop failed, until one succeeds. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /**
   * Resolves after the first attempt.
   * @param wasRunning whether an earlier process left it running, so that it lingers
   */
  async start(wasRunning: boolean): Promise<void> {
    if (wasRunning) this.#wantedUntil = Number.POSITIVE_INFINITY;
    this.demandChanged();
    this.#queue.start();
    await this.#queue.idle();
  }

  demandChanged(): void {
    this.#queue.add(KEY);
  }

  /** Waits for the attempt in progress, and leaves things as they then are. */
  stop(): Promise<void> {
    return this.#queue.stop();
  }

  async #sync(): Promise<Outcome> {
    const now = this.#clock.elapsed();
    if (this.#options.isNeeded()) this.#wantedUntil = Number.POSITIVE_INFINITY;
    else this.#wantedUntil = Math.min(this.#wantedUntil, this.#problem ? now : now + LINGER_TIME);
    const timeLeft = this.#wantedUntil - now;
    const isWanted = timeLeft > 0;
    if (isWanted !== this.#isRunning) await this.#change(isWanted);
    return isWanted && Number.isFinite(timeLeft) ? { requeueAfter: timeLeft } : {};
  }

  async #change(isWanted: boolean): Promise<void> {
    this.#isRunning = undefined;
    try {
      await (isWanted ? this.#options.start() : this.#options.stop());
    } catch (error) {
      this.#problem = `failed to ${isWanted ? "start" : "stop"}, and will retry: ${(error as Error).message}`;
      throw error;
    }
    this.#isRunning = isWanted;
    this.#problem = undefined;
  }
}
