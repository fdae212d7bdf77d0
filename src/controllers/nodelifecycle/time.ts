import type { Clock, Timer, TimerOptions } from "../../platform/time/clock.ts";

/**
 * The time in which heartbeats count as missed. It stands still while a periodic check is late: a
 * process that could not run its timers could not receive heartbeats either. It is monotonic, so
 * neither a suspend nor a change of the clock counts. It also stands still until the checks begin,
 * because the caches of a large cluster take much of the grace period to sync.
 */
export class MonitorTime {
  readonly #clock: Clock;
  #offset: number;
  #checkDueAt: number;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#checkDueAt = clock.elapsed();
    this.#offset = clock.now() - this.#checkDueAt;
  }

  /** Milliseconds, which began at the wall clock's time. */
  now(): number {
    return this.#offset + Math.min(this.#clock.elapsed(), this.#checkDueAt);
  }

  /** Calls `check` every `period` milliseconds. */
  every(period: number, check: () => void, options?: TimerOptions): void {
    const elapsed = this.#clock.elapsed();
    this.#offset -= Math.max(0, elapsed - this.#checkDueAt);
    this.#checkDueAt = elapsed + period;
    this.#timer = this.#clock.after(
      period,
      () => {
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
