// Time that passes by itself, and that a test can turn forward.
import { setImmediate } from "node:timers/promises";
import { type Clock, realClock, type Timer } from "../platform/clock.ts";

interface Waiting {
  readonly due: number;
  readonly run: () => void;
  timer: Timer;
}

/**
 * Turns of the event loop that systems have to do what a timer began, before
 * the next is due: a write through the apiserver, and who hears of it.
 */
const TURNS = 5;
/** Waits for I/O after one timer. A client that never stops writing must not stop the clock. */
const MAX_ROUNDS = 20;

export class TurnableClock implements Clock {
  #turned = 0;
  readonly #waiting = new Set<Waiting>();
  readonly #busy: () => Promise<unknown> | undefined;
  #advancing: Promise<unknown> = Promise.resolve();

  /** @param busy resolves when the I/O in progress is done; undefined if there is none */
  constructor(busy: () => Promise<unknown> | undefined = () => undefined) {
    this.#busy = busy;
  }

  now(): number {
    return Math.round(Date.now() + this.#turned);
  }

  elapsed(): number {
    return performance.now() + this.#turned;
  }

  after(ms: number, run: () => void): Timer {
    const waiting: Waiting = { due: this.elapsed() + Math.max(0, ms), run, timer: realClock.after(ms, () => this.#fire(waiting)) };
    this.#waiting.add(waiting);
    return {
      cancel: () => {
        waiting.timer.cancel();
        this.#waiting.delete(waiting);
      },
    };
  }

  #fire(waiting: Waiting): void {
    waiting.timer.cancel();
    if (this.#waiting.delete(waiting)) waiting.run();
  }

  /** Lets `ms` milliseconds pass: what falls due runs in its order, at its time. Resolves when it has. */
  async advance(ms: number): Promise<void> {
    if (!(ms >= 0)) throw new RangeError(`time only goes forward: got ${ms} ms`);
    // One after the other, so that two callers' steps add up.
    const advanced = this.#advancing.then(() => this.#advance(ms));
    this.#advancing = advanced.catch(() => undefined);
    return advanced;
  }

  async #advance(ms: number): Promise<void> {
    await this.#settle();
    const end = this.elapsed() + ms;
    for (;;) {
      const next = this.#next();
      if (!next || next.due > end) break;
      this.#turned += Math.max(0, next.due - this.elapsed());
      this.#fire(next);
      await this.#settle();
    }
    this.#turned += Math.max(0, end - this.elapsed());
    // The others are due that much earlier.
    for (const waiting of this.#waiting) {
      waiting.timer.cancel();
      waiting.timer = realClock.after(waiting.due - this.elapsed(), () => this.#fire(waiting));
    }
  }

  async #settle(): Promise<void> {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      for (let i = 0; i < TURNS; i++) await setImmediate();
      const busy = this.#busy();
      if (!busy) return;
      await busy;
    }
  }

  #next(): Waiting | undefined {
    let first: Waiting | undefined;
    for (const waiting of this.#waiting) if (!first || waiting.due < first.due) first = waiting;
    return first;
  }
}
