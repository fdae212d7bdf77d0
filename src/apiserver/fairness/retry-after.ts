// The Retry-After of a priority level, which grows while its clients keep it overloaded
// (k8s.io/apiserver/pkg/util/flowcontrol/dropped_requests_tracker.go).

const MAX_SECONDS = 32;
/** Rejections per second at which the delay doubles. Below one per second, it shrinks. */
const OVERLOAD_RATE = 3;

export class RetryAfter {
  #seconds = 1;
  #raisedAt = Number.NEGATIVE_INFINITY;
  /** The number of rejections in each recent second. */
  readonly #rejections = new Map<number, number>();

  /**
   * Records a rejection, and returns the seconds that its client should wait.
   * @param now milliseconds
   */
  reject(now: number): number {
    const second = Math.floor(now / 1000);
    if (!this.#rejections.has(second)) this.#adjust(second);
    this.#rejections.set(second, (this.#rejections.get(second) ?? 0) + 1);
    return this.#seconds;
  }

  #adjust(now: number): void {
    let recent = 0;
    for (const [second, count] of this.#rejections) {
      if (now - second <= this.#seconds) recent += count;
      if (now - second > MAX_SECONDS) this.#rejections.delete(second);
    }
    // Clients get a whole delay to react to the last increase.
    if (recent >= OVERLOAD_RATE * this.#seconds && now - this.#raisedAt >= this.#seconds) {
      this.#seconds = Math.min(2 * this.#seconds, MAX_SECONDS);
      this.#raisedAt = now;
    } else if (recent < this.#seconds && this.#seconds > 1) this.#seconds--;
  }
}
