// Runs the garbage collector when the store becomes idle. The engine only collects on allocation,
// so an idle store would keep the garbage of its last requests: 85 of 255 MiB after 100 000 pairs
// of 1 KB.
import { collectSmallHeap } from "../../platform/runtime/memory.ts";
import { type Clock, type Timer, UNREF } from "../../platform/time/clock.ts";

/** Milliseconds without activity after which the store is idle. */
const IDLE_DELAY = 1000;
/** A check that is this many milliseconds late follows a long turn, and requests may be unread. */
const MAX_LATENESS = 100;

export interface IdleGcOptions {
  /** Bytes that were written or freed since the start. */
  churnBytes(): number;
  /** Whether writes are waiting, as they do for a slow disk. */
  hasWork(): boolean;
  collect?(): void;
  /** The growth of `churnBytes` that justifies a collection. Default 16 MiB. */
  thresholdBytes?: number;
  /**
   * A collection that takes longer than this many milliseconds doubles the threshold, up to 16 ×
   * `thresholdBytes`. Default 100.
   */
  maxPause?: number;
  clock: Clock;
}

export class IdleGc {
  readonly #churnBytes: () => number;
  readonly #hasWork: () => boolean;
  readonly #collect: () => void;
  readonly #maxPause: number;
  readonly #clock: Clock;
  readonly #thresholdBytes: number;
  /** The multiplier of the threshold. */
  #factor = 1;
  #timer: Timer | undefined;
  #churnAtCheck = 0;
  #churnAtCollection = 0;

  constructor(options: IdleGcOptions) {
    const {
      churnBytes,
      collect = collectSmallHeap,
      thresholdBytes = 16 * 1024 * 1024,
      maxPause = 100,
    } = options;
    this.#churnBytes = churnBytes;
    this.#hasWork = options.hasWork;
    this.#collect = collect;
    this.#thresholdBytes = thresholdBytes;
    this.#maxPause = maxPause;
    this.#clock = options.clock;
  }

  /** Called after data was written or freed. */
  scheduleCheck(): void {
    if (this.#timer) return;
    const dueAt = this.#clock.elapsed() + IDLE_DELAY;
    this.#timer = this.#clock.after(IDLE_DELAY, () => this.#check(dueAt), UNREF);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #check(dueAt: number): void {
    this.#timer = undefined;
    const churnBytes = this.#churnBytes();
    const isLate = this.#clock.elapsed() > dueAt + MAX_LATENESS;
    const busy = churnBytes !== this.#churnAtCheck || isLate || this.#hasWork();
    this.#churnAtCheck = churnBytes;
    if (busy) return this.scheduleCheck();
    if (churnBytes - this.#churnAtCollection < this.#thresholdBytes * this.#factor) return;
    this.#churnAtCollection = churnBytes;
    const startedAt = this.#clock.elapsed();
    this.#collect();
    // A slow collection may be due to a busy machine, so fast ones lower the threshold again.
    this.#factor =
      this.#clock.elapsed() - startedAt > this.#maxPause
        ? Math.min(16, this.#factor * 2)
        : Math.max(1, this.#factor / 2);
  }
}
