// A clock for a whole cluster that stands still between steps.
import { Heap } from "../platform/heap.ts";
import type { Clock, Timer } from "../platform/time/clock.ts";

interface PendingTimer {
  readonly due: number;
  readonly sequence: number;
  readonly run: () => void;
}

/**
 * Unlike a SimulatedClock, it starts at the real time, takes thousands of timers, and fires a timer
 * without a delay by itself.
 */
export class SteppedClock implements Clock {
  /** A whole second, because timestamps in objects have no fraction. */
  #now = Math.floor(Date.now() / 1000) * 1000;
  #sequence = 0;
  readonly #timers = new Heap<PendingTimer>(
    (a, b) => a.due < b.due || (a.due === b.due && a.sequence < b.sequence),
  );

  readonly #immediates = new Set<unknown>();
  readonly #holds: (() => boolean)[] = [];

  /** Whether a queue on this clock has work, or a timer without a delay has yet to fire. */
  get isHeld(): boolean {
    return this.#immediates.size > 0 || this.#holds.some((isBusy) => isBusy());
  }

  holdWhile(isBusy: () => boolean): void {
    this.#holds.push(isBusy);
  }

  now(): number {
    return this.#now;
  }

  elapsed(): number {
    return this.#now;
  }

  after(ms: number, run: () => void): Timer {
    if (ms <= 0) {
      const immediate = setImmediate(() => {
        if (this.#immediates.delete(immediate)) run();
      });
      this.#immediates.add(immediate);
      return { cancel: () => void this.#immediates.delete(immediate) };
    }
    const timer = { due: this.#now + ms, sequence: this.#sequence++, run };
    this.#timers.push(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  }

  /** Jumps ahead, and then fires the timers that are due, in order. */
  advance(ms: number): void {
    this.#now += ms;
    while ((this.#timers.peek()?.due ?? Number.POSITIVE_INFINITY) <= this.#now)
      this.#timers.pop()!.run();
  }
}
