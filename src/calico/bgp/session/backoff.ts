// The IdleHoldTime after a failure (DampPeerOscillations, RFC 4271 section 8.1.1). It doubles each
// time, until a session is stable.

import { backoffDelay } from "../../../platform/time/backoff.ts";

export class Backoff {
  readonly #first: number;
  readonly #max: number;
  #failures = 0;

  /** Takes the initial and the maximum idle time, in milliseconds. */
  constructor([first, max]: readonly [first: number, max: number]) {
    this.#first = first;
    this.#max = max;
  }

  reset(): void {
    this.#failures = 0;
  }

  /**
   * Returns the next idle time. `uptime` is how long the session was established. Both are in
   * milliseconds.
   */
  nextIdleHoldTime(uptime: number): number {
    if (uptime > this.#max) this.#failures = 0;
    return backoffDelay({ initial: this.#first, max: this.#max }, this.#failures++);
  }
}
