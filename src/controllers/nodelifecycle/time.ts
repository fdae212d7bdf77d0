import type { Clock, Timer, TimerOptions } from "../../platform/time/clock.ts";

/**
 * The time in which heartbeats count as missed. It stands still while a periodic check is late: a
 * process that could not run its timers could not receive heartbeats either. It is monotonic, so
 * neither a suspend nor a change of the clock counts.
 */
export class MonitorTime {
  readonly #clock: Clock;
  #offset: number;
  #checkDueAt = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#offset = clock.now() - clock.elapsed();
  }

  /** Milliseconds, which began at the wall clock's time. */
  now(): number {
    return this.#offset + Math.min(this.#clock.elapsed(), this.#checkDueAt);
  }

  /** Calls `check` every `period` milliseconds. */
  every(period: number, check: () => void, options?: TimerOptions): void {
    this.#checkDueAt = this.#clock.elapsed() + period;
    this.#timer = this.#clock.after(
      period,
      () => {
        this.#offset -= Math.max(0, this.#clock.elapsed() - this.#checkDueAt);
        this.every(period, check, options);
        check();
      },
      options,
    );
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
