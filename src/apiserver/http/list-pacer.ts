// Makes long lists give way to short requests. A list keeps the thread, a compressor and its client
// busy, and fills the socket's buffers, so a get beside it would wait at each of them.
import { type Clock, realClock } from "../../platform/time/clock.ts";

/** Short requests count as frequent while two have ended within this many milliseconds. */
const FREQUENT_WITHIN = 10;
/** Bounds of a rest, in milliseconds. Timers have no finer resolution. */
const MIN_REST = 1;
const MAX_REST = 4;

export class ListPacer {
  readonly #clock: Pick<Clock, "elapsed">;
  #last = Number.NEGATIVE_INFINITY;
  #secondLast = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "elapsed"> = realClock) {
    this.#clock = clock;
  }

  recordShortResponse(): void {
    this.#secondLast = this.#last;
    this.#last = this.#clock.elapsed();
  }

  /**
   * The milliseconds that a list rests after a chunk. It keeps about half of its speed.
   * @param worked the milliseconds that the chunk took
   */
  restAfter(worked: number): number {
    if (this.#clock.elapsed() - this.#secondLast > FREQUENT_WITHIN) return 0;
    return Math.min(Math.max(worked, MIN_REST), MAX_REST);
  }
}
