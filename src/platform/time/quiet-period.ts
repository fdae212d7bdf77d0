// Waits for the end of a user's change. A file or a script is applied one object at a time, and a
// choice that cannot be undone must not be made between two of them.
import type { Clock, Timer } from "./clock.ts";

/** Milliseconds without a change. Two kubectl commands of a script are closer, on a busy machine too. */
export const QUIET_PERIOD = 2000;
/** Milliseconds after which changes no longer put the work off. Upstream's binder waits up to 15 s. */
export const MAX_WAIT = 10_000;

/** A quiet period for each key, such as a namespace, so that unrelated changes extend none. */
export class QuietPeriods {
  readonly #clock: Clock;
  readonly #onQuiet: (key: string) => void;
  readonly #pending = new Map<string, { timer: Timer; deadline: number }>();

  constructor(clock: Clock, onQuiet: (key: string) => void) {
    this.#clock = clock;
    this.#onQuiet = onQuiet;
  }

  /** Starts the key's period, or extends it. */
  changed(key: string): void {
    const now = this.#clock.elapsed();
    const pending = this.#pending.get(key);
    pending?.timer.cancel();
    const deadline = pending?.deadline ?? now + MAX_WAIT;
    const timer = this.#clock.after(Math.min(QUIET_PERIOD, deadline - now), () => {
      this.#pending.delete(key);
      this.#onQuiet(key);
    });
    this.#pending.set(key, { timer, deadline });
  }

  isPending(key: string): boolean {
    return this.#pending.has(key);
  }

  stop(): void {
    for (const { timer } of this.#pending.values()) timer.cancel();
    this.#pending.clear();
  }
}
