// Delays the events of a watch, preserving their order.
import type { Clock } from "../../platform/time/clock.ts";

/**
 * The maximum number of buffered items. At this limit the watch is closed, just like a watch whose
 * client reads too slowly.
 */
const MAX_PENDING = 10_000;

export class DelayedReader<T> {
  readonly #read: () => Promise<T | undefined>;
  readonly #lag: () => number;
  readonly #clock: Clock;
  readonly #pending: { item: T; arrived: number }[] = [];
  #isReading = false;
  #end: Promise<undefined> | undefined;
  #wake: (() => void) | undefined;

  /**
   * @param read resolves with the next item, or with undefined at the end
   * @param lag returns the current delay in milliseconds. Infinity holds back all items until the
   *   delay changes.
   */
  constructor(read: () => Promise<T | undefined>, lag: () => number, clock: Clock) {
    this.#read = read;
    this.#lag = lag;
    this.#clock = clock;
  }

  /**
   * Resolves with the next item once its delay has passed. The end of the watch is not delayed: the
   * client gets the missed events when it resumes.
   */
  async next(): Promise<T | undefined> {
    for (;;) {
      const [first] = this.#pending;
      const wait = first
        ? first.arrived + this.#lag() - this.#clock.elapsed()
        : Number.POSITIVE_INFINITY;
      if (wait <= 0) return this.#pending.shift()!.item;
      if (this.#end || this.#pending.length >= MAX_PENDING) return this.#end;
      this.#readAhead();
      const timer = Number.isFinite(wait) ? this.#clock.after(wait, () => this.wake()) : undefined;
      await new Promise<void>((resolve) => (this.#wake = resolve));
      timer?.cancel();
    }
  }

  /** Must be called when the lag changes. */
  wake(): void {
    this.#wake?.();
  }

  discard(): void {
    this.#pending.length = 0;
  }

  #readAhead(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    const reading = this.#read();
    const settle = (item?: T) => {
      this.#isReading = false;
      if (item === undefined) this.#end = reading as Promise<undefined>;
      else this.#pending.push({ item, arrived: this.#clock.elapsed() });
      this.wake();
    };
    reading.then(settle, () => settle());
  }
}
