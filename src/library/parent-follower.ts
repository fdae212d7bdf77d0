// Includes the parent process in an advance of a cluster's clock, as if its operators ran here.
// The clock stands still until the parent has nothing left to do, and stops at its next timer.
import type { Follower, OffsetClock } from "../client/offset-clock.ts";
import type { Timer } from "../platform/time/clock.ts";
import type { ClockStep } from "./child-protocol.ts";

/** Work that takes this many turns in a row is taken to be endless. */
const MAX_TURNS = 2000;

export class ParentFollower implements Follower, Disposable {
  readonly #clock: OffsetClock;
  readonly #send: (step: ClockStep) => void;
  #sentOffset: number | undefined;
  /** Whether the parent has got a message, or has a timer that is due. */
  #hasWork = true;
  #hasSeenEnd = false;
  #turns = 0;
  #maxTurns = MAX_TURNS;
  #turn = Promise.withResolvers<number | undefined>();
  #timer: Timer | undefined;

  constructor(clock: OffsetClock, send: (step: ClockStep) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** The parent must have the cluster's time before it sees what happens then. */
  beforeMessage(): void {
    this.#hasWork = true;
    if (this.#sentOffset !== this.#clock.offset) this.#sendStep();
  }

  async catchUp(remaining: number): Promise<boolean> {
    if (remaining === 0 && !this.#hasSeenEnd) {
      this.#hasSeenEnd = true;
      this.#hasWork = true;
    }
    // Endless work is waited for only once in each advance.
    if (this.#turns >= MAX_TURNS) this.#maxTurns = 1;
    if (!this.#hasWork || this.#turns >= this.#maxTurns) {
      this.#turns = 0;
      return false;
    }
    this.#turns++;
    this.#hasWork = false;
    this.#turn = Promise.withResolvers();
    this.#sendStep(remaining);
    const delay = await this.#turn.promise;
    const wake = (): void => {
      this.#hasWork = true;
    };
    this.#timer?.cancel();
    if (delay === undefined) return true;
    if (delay <= 0) wake();
    this.#timer = this.#clock.after(delay, wake);
    return true;
  }

  /** @param delay the milliseconds until the parent's next timer */
  endTurn(delay: number | undefined): void {
    this.#turn.resolve(delay);
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel();
    this.#sendStep();
  }

  #sendStep(remaining?: number): void {
    this.#sentOffset = this.#clock.offset;
    this.#send({ offset: this.#sentOffset, remaining });
  }
}
