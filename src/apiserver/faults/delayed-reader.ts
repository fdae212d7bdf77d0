// Delays the events of a watch, preserving their order.
import type { Clock } from "../../platform/time/clock.ts";
import { MAX_QUEUED_BYTES } from "../registry/watch.ts";

/**
 * The maximum number of buffered items. At this limit or at MAX_QUEUED_BYTES, the watch is closed,
 * just like a watch whose client reads too slowly.
 */
const MAX_PENDING = 10_000;

export interface WatchSource<T> {
  /** Resolves with the next item, or with undefined at the end. */
  next(): Promise<T | undefined>;
  /** The bytes of the item that `next` has just returned. Called only if it is delayed. */
  sizeOf(item: T): number;
}

export class DelayedReader<T> {
  readonly #source: WatchSource<T>;
  readonly #lag: () => number;
  readonly #clock: Clock;
  readonly #pending: { item: T; arrived: number; bytes: number }[] = [];
  #pendingBytes = 0;
  #isReading = false;
  #end: Promise<undefined> | undefined;
  #wake: (() => void) | undefined;

  /**
   * @param lag returns the current delay in milliseconds. Infinity holds back all items until the
   *   delay changes.
   */
  constructor(source: WatchSource<T>, lag: () => number, clock: Clock) {
    this.#source = source;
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
      if (wait <= 0) {
        this.#pendingBytes -= first!.bytes;
        return this.#pending.shift()!.item;
      }
      const isFull = this.#pending.length >= MAX_PENDING || this.#pendingBytes >= MAX_QUEUED_BYTES;
      if (this.#end || isFull) return this.#end;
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
    this.#pendingBytes = 0;
  }

  #add(item: T): void {
    const bytes = this.#lag() > 0 ? this.#source.sizeOf(item) : 0;
    this.#pending.push({ item, arrived: this.#clock.elapsed(), bytes });
    this.#pendingBytes += bytes;
  }

  #readAhead(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    const reading = this.#source.next();
    const settle = (item?: T) => {
      this.#isReading = false;
      if (item === undefined) this.#end = reading as Promise<undefined>;
      else this.#add(item);
      this.wake();
    };
    reading.then(settle, () => settle());
  }
}
