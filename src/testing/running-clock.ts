// Simulated time for tests whose components talk over real sockets in one process.
import { every, realClock, SimulatedClock, type Timer } from "../platform/time/clock.ts";

/** Simulated milliseconds. A message on loopback takes one or two steps. */
const STEP = 10;

/**
 * A simulated clock that advances by itself, at most one step per turn of the event loop. A process
 * that gets no CPU loses no simulated time, so a timeout expires only if the awaited event does not
 * come.
 */
export class RunningClock extends SimulatedClock implements Disposable {
  readonly #timer: Timer;

  /**
   * @param isPaused whether work outside the event loop, such as a write to the disk, is in
   *   progress
   */
  constructor(isPaused: () => boolean = () => false) {
    super();
    this.#timer = every(realClock, 1, () => {
      if (!isPaused()) this.advance(STEP);
    });
  }

  [Symbol.dispose](): void {
    this.#timer.cancel();
  }
}
