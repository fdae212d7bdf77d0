// Limits the number of requests in flight, so that a burst stays on one connection. If the
// in-flight requests hang, the queued requests are sent anyway.
import { type Clock, realClock, type Timer } from "../platform/time/clock.ts";

/**
 * After this many milliseconds without a response, in-flight requests stop counting against the
 * limit and all queued requests start.
 */
export const STALL_TIMEOUT = 500;

export class InFlightLimiter {
  readonly #size: number;
  readonly #clock: Clock;
  readonly #inFlight = new Set<object>();
  readonly #waiting = new Set<() => void>();
  #stall: Timer | undefined;

  constructor(size: number, clock: Clock = realClock) {
    this.#size = size;
    this.#clock = clock;
  }

  async run<T>(request: () => Promise<T>): Promise<T> {
    const { promise: admitted, resolve: admit } = Promise.withResolvers<void>();
    if (this.#inFlight.size < this.#size) this.#inFlight.add(admit);
    else {
      this.#waiting.add(admit);
      if (this.#waiting.size === 1) this.#restartTimer();
      await admitted;
    }
    try {
      return await request();
    } finally {
      if (this.#inFlight.delete(admit)) this.#admitNext();
    }
  }

  #admitNext(): void {
    const [next] = this.#waiting;
    if (!next) return;
    this.#waiting.delete(next);
    this.#inFlight.add(next);
    this.#restartTimer();
    next();
  }

  #restartTimer(): void {
    this.#stall?.cancel();
    if (this.#waiting.size === 0) return;
    this.#stall = this.#clock.after(STALL_TIMEOUT, () => {
      for (const admit of this.#waiting) admit();
      this.#waiting.clear();
      this.#inFlight.clear();
    });
  }
}
