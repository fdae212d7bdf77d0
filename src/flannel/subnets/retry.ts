// Retries an operation with backoff, for example while etcd is down or a node has no podCIDR. The
// current reason is exposed for readiness, and logged when it changes.

import { errorMessage } from "../../platform/errors.ts";
import type { Logger } from "../../platform/log.ts";
import { Backoff } from "../../platform/time/backoff.ts";
import { type Clock, wait } from "../../platform/time/clock.ts";

/** An attempt throws this to be retried, whatever `isRetryable` says. */
export class RetryableError extends Error {
  override name = "NotYet";
}

export class Retrier {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #isRetryable: (error: unknown) => boolean;
  #waitingFor: string | undefined;

  constructor(clock: Clock, log: Logger, isRetryable: (error: unknown) => boolean) {
    this.#clock = clock;
    this.#log = log;
    this.#isRetryable = isRetryable;
  }

  get waitingFor(): string | undefined {
    return this.#waitingFor;
  }

  set waitingFor(what: string | undefined) {
    if (what === this.#waitingFor) return;
    if (what === undefined) this.#log.info("Finished waiting", { for: this.#waitingFor });
    else this.#log.warn(`Waiting: ${what}`);
    this.#waitingFor = what;
  }

  /**
   * Returns the result of the first successful attempt. Throws the signal's reason when it aborts.
   */
  async retry<T>(what: string, signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
    const backoff = new Backoff({ initial: 200, max: 5000, factor: 2, jitter: 0.2 });
    for (;;) {
      signal.throwIfAborted();
      try {
        const result = await attempt();
        this.waitingFor = undefined;
        return result;
      } catch (error) {
        signal.throwIfAborted();
        if (!(error instanceof RetryableError) && !this.#isRetryable(error)) throw error;
        const message = errorMessage(error);
        this.waitingFor = error instanceof RetryableError ? message : `${what}: ${message}`;
      }
      await wait(this.#clock, backoff.next(), signal);
    }
  }
}
