/**
 * A rate limit of `burst` events at once, then `rate` per second. Callers pass the time, in
 * milliseconds.
 */
export class TokenBucket {
  readonly #rate: number;
  readonly #burst: number;
  #tokens: number;
  #refilledAt = Number.POSITIVE_INFINITY;

  constructor(rate: number, burst: number) {
    this.#rate = rate;
    this.#burst = burst;
    this.#tokens = burst;
  }

  /** The milliseconds until a token is available. */
  delay(now: number): number {
    this.#refill(now);
    return this.#tokens >= 1 ? 0 : ((1 - this.#tokens) / this.#rate) * 1000;
  }

  /** Takes a token if one is available. */
  tryTake(now: number): boolean {
    return this.delay(now) === 0 && this.reserve(now) === 0;
  }

  /** Takes the next token, and returns the milliseconds until it may be used. */
  reserve(now: number): number {
    const delay = this.delay(now);
    this.#tokens--;
    return delay;
  }

  #refill(now: number): void {
    if (now > this.#refilledAt)
      this.#tokens = Math.min(
        this.#burst,
        this.#tokens + ((now - this.#refilledAt) / 1000) * this.#rate,
      );
    this.#refilledAt = now;
  }
}
