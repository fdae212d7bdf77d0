// Logs the failures of something that is retried, at a limited rate, and then its recovery.
import { errorMessage } from "./errors.ts";
import type { Fields, Logger } from "./log.ts";
import { type Clock, realClock } from "./time/clock.ts";

/** The least number of milliseconds between two lines. */
const minInterval = { sameCause: 30_000, newCause: 2000 };
/** The verbosity that shows every failure. */
const EVERY_FAILURE = 4;

export interface FailureLogOptions {
  log: Logger;
  /** The message for the first success after a logged failure. */
  recovery: string;
  /** Added to every line, to name the object or the server. */
  fields?: Fields;
  /** The default is "warning". */
  severity?: "warning" | "error";
  /** Milliseconds for which failures are routine, as while the server starts. The default is 0. */
  quietPeriod?: number;
  clock?: Clock;
}

/**
 * The log of one retried operation. The first failure is logged at once, and the same one again
 * every 30 seconds. It has no timer, so it needs no cleanup.
 */
export class FailureLog {
  readonly #options: FailureLogOptions;
  /** Failures since the last success. */
  #failures = 0;
  #failingSince = 0;
  #isReported = false;
  /** Outlasts a success, so that an operation that fails every other time is limited too. */
  #lastLineAt = Number.NEGATIVE_INFINITY;
  #lastCause: string | undefined;

  constructor(options: FailureLogOptions) {
    this.#options = options;
  }

  failed(message: string, error: unknown, extraFields?: Fields): void {
    const { log, severity, quietPeriod = 0, clock = realClock } = this.#options;
    const cause = errorMessage(error);
    this.#failures++;
    const fields = { ...this.#options.fields, ...extraFields, failures: this.#failures };
    const now = clock.elapsed();
    if (this.#failures === 1) this.#failingSince = now;
    const isRepeated = this.#isReported && cause === this.#lastCause;
    const interval = isRepeated ? minInterval.sameCause : minInterval.newCause;
    if (now - this.#failingSince < quietPeriod || now - this.#lastLineAt < interval) {
      log.info(message, { err: cause, ...fields }, EVERY_FAILURE);
      return;
    }
    this.#isReported = true;
    this.#lastLineAt = now;
    this.#lastCause = cause;
    if (severity === "error") log.error(message, error, fields);
    else log.warn(message, { err: cause, ...fields });
  }

  succeeded(): void {
    const { log, recovery, fields } = this.#options;
    if (this.#isReported) log.info(recovery, { ...fields, failures: this.#failures });
    this.#isReported = false;
    this.#failures = 0;
  }
}
