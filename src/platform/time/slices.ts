import { type Clock, realClock } from "./clock.ts";
import { nextTurn } from "./timers.ts";

/** The most milliseconds that the slices of all loops take in one turn of the event loop. */
const MAX_SLICES = 50;

/** How many loops wait for their next slice. */
let pausedLoops = 0;

export interface SliceOptions {
  /** The shortest slice, in milliseconds. Default 1. */
  minimum?: number;
  /** With a clock that stands still, the loop never pauses. */
  clock?: Pick<Clock, "elapsed">;
  /** Called after each pause. */
  onResume?: (() => void) | undefined;
}

/**
 * Times the slices of a long loop. All loops together get as much time as the thread's other work,
 * so that a busy thread does not starve them.
 */
export class Slices {
  readonly #minimum: number;
  readonly #clock: Pick<Clock, "elapsed">;
  readonly #onResume: (() => void) | undefined;
  #end: number;

  constructor({ minimum = 1, clock = realClock, onResume }: SliceOptions = {}) {
    this.#minimum = minimum;
    this.#clock = clock;
    this.#onResume = onResume;
    this.#end = clock.elapsed() + minimum;
  }

  get isOver(): boolean {
    return this.#clock.elapsed() >= this.#end;
  }

  /** Lets the event loop run, and starts the next slice. */
  async pause(): Promise<void> {
    const pausedAt = this.#clock.elapsed();
    pausedLoops++;
    await nextTurn();
    const loops = pausedLoops--;
    this.#onResume?.();
    const now = this.#clock.elapsed();
    this.#end = now + Math.max(this.#minimum, Math.min(now - pausedAt, MAX_SLICES) / loops);
  }

  /** Runs a generator, which yields wherever it may be paused. */
  run(steps: Iterable<void>): Promise<void> | undefined {
    return this.forEach(steps, () => {});
  }

  /** Visits each item. Returns a promise only if it had to pause. */
  forEach<T>(items: Iterable<T>, visit: (item: T) => void): Promise<void> | undefined {
    const iterator = items[Symbol.iterator]();
    const runSlice = (): boolean => {
      for (let next = iterator.next(); !next.done; next = iterator.next()) {
        visit(next.value);
        if (this.isOver) return false;
      }
      return true;
    };
    const runRest = async (): Promise<void> => {
      do await this.pause();
      while (!runSlice());
    };
    return runSlice() ? undefined : runRest();
  }
}

/** Visits each item, and lets the event loop run in between. */
export async function forEachInSlices<T>(
  items: Iterable<T>,
  visit: (item: T) => void,
  onResume?: () => void,
): Promise<void> {
  await new Slices({ onResume }).forEach(items, visit);
}
