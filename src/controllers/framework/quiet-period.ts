// Waits for the end of a user's change. A file or a script is applied one object at a time, and a
// choice that cannot be undone must not be made between two of them.
import type { Clock, Timer } from "../../platform/time/clock.ts";

/** Milliseconds without a change. Two kubectl commands of a script are closer, on a busy machine too. */
export const QUIET_PERIOD = 2000;
/** Milliseconds after which changes no longer put the work off. Upstream's binder waits up to 15 s. */
export const MAX_WAIT = 10_000;

export class QuietPeriod {
  readonly #clock: Clock;
  readonly #onQuiet: () => void;
  #pending: { timer: Timer; deadline: number } | undefined;

  constructor(clock: Clock, onQuiet: () => void) {
    this.#clock = clock;
    this.#onQuiet = onQuiet;
  }

  /** Starts the period, or extends it. */
  changed(): void {
    const now = this.#clock.elapsed();
    const deadline = this.#pending?.deadline ?? now + MAX_WAIT;
    this.#pending?.timer.cancel();
    const timer = this.#clock.after(Math.min(QUIET_PERIOD, deadline - now), () => {
      this.#pending = undefined;
      this.#onQuiet();
    });
    this.#pending = { timer, deadline };
  }

  cancel(): void {
    this.#pending?.timer.cancel();
    this.#pending = undefined;
  }
}
