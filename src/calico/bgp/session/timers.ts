// A connection's timers (RFC 4271 section 10). They only store deadlines, which the caller polls.
import type { TimerName } from "./events.ts";

/** A jittered timer runs for 75 to 100 percent of its duration. */
const JITTER = 0.25;

export class Timers {
  readonly #due = new Map<TimerName, number>();
  readonly #random: () => number;
  /** @param random returns a uniform random number in [0, 1) */
  constructor(random: () => number) {
    this.#random = random;
  }

  /** Starts or restarts a timer. A duration of 0 stops it. */
  start(timer: TimerName, now: number, ms: number, jitter = false): void {
    if (ms === 0) this.#due.delete(timer);
    else this.#due.set(timer, now + (jitter ? ms * (1 - JITTER * this.#random()) : ms));
  }

  stop(timer: TimerName): void {
    this.#due.delete(timer);
  }

  stopAll(): void {
    this.#due.clear();
  }

  isRunning(timer: TimerName): boolean {
    return this.#due.has(timer);
  }

  /** Returns the earliest deadline, or Infinity if no timer is running. */
  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const due of this.#due.values()) if (due < next) next = due;
    return next;
  }

  /** Removes and returns an expired timer, if any. */
  takeDue(now: number): TimerName | undefined {
    for (const [timer, due] of this.#due) {
      if (due > now) continue;
      this.#due.delete(timer);
      return timer;
    }
    return undefined;
  }
}
