// The timer that produces Raft's ticks.
import { type Clock, every, type Timer, UNREF } from "../../platform/time/clock.ts";

export class Ticker {
  readonly #clock: Clock;
  readonly #millis: number;
  readonly #tick: (now: number, late: boolean) => void;
  #timer: Timer | undefined;
  #tickedAt = 0;
  #until = Number.POSITIVE_INFINITY;

  /**
   * @param tick receives the time in milliseconds, and whether the tick is late by a whole interval
   */
  constructor(millis: number, tick: (now: number, late: boolean) => void, clock: Clock) {
    this.#clock = clock;
    this.#millis = millis;
    this.#tick = tick;
  }

  /** Idempotent, as stop() is. */
  start(): void {
    this.#until = Number.POSITIVE_INFINITY;
    if (this.#timer) return;
    this.#tickedAt = this.#clock.elapsed();
    this.#timer = every(this.#clock, this.#millis, () => this.#fire(this.#clock.elapsed()), UNREF);
  }

  /** Stops with the first tick after this many milliseconds. */
  stopAfter(millis: number): void {
    this.#until = this.#clock.elapsed() + millis;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #fire(now: number): void {
    const late = now - this.#tickedAt > 2 * this.#millis;
    this.#tickedAt = now;
    if (now > this.#until) this.stop();
    this.#tick(now, late);
  }
}
