// The timer that produces Raft's ticks.

export class Ticker {
  readonly #millis: number;
  readonly #tick: (now: number, late: boolean) => void;
  #timer: ReturnType<typeof setInterval> | undefined;
  #tickedAt = 0;
  #until = Number.POSITIVE_INFINITY;

  /** @param tick receives the time in milliseconds, and whether the tick is late by a whole interval */
  constructor(millis: number, tick: (now: number, late: boolean) => void) {
    this.#millis = millis;
    this.#tick = tick;
  }

  /** Idempotent, as stop() is. */
  start(): void {
    this.#until = Number.POSITIVE_INFINITY;
    if (this.#timer) return;
    this.#tickedAt = performance.now();
    this.#timer = setInterval(() => this.#fire(performance.now()), this.#millis).unref();
  }

  /** Stops with the first tick after this many milliseconds. */
  stopAfter(millis: number): void {
    this.#until = performance.now() + millis;
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #fire(now: number): void {
    const late = now - this.#tickedAt > 2 * this.#millis;
    this.#tickedAt = now;
    if (now > this.#until) this.stop();
    this.#tick(now, late);
  }
}
