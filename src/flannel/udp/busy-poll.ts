// Adaptive busy polling. Waking a sleeping thread costs more than forwarding a
// packet, so the worker stays awake for a moment while packets follow each other
// closely. It sleeps when they are rare, during bulk transfers, and when other
// threads need its CPU.

/** How long to poll before sleeping, in ms. Covers a round trip on a LAN. */
const POLL_WINDOW_MS = 0.2;
/**
 * Polling starts after this many waits in a row that ended within the window. An occasional request
 * causes only one or two.
 */
const MIN_STREAK = 3;
/** More bytes than this between two waits are a bulk transfer, which polling does not speed up. */
const BULK_TRANSFER_BYTES = 16_384;
/**
 * A yield that takes longer than this many ms is contended: a CPU-bound thread ran for its whole
 * time slice.
 */
const CONTENDED_YIELD_MS = 0.5;
/**
 * The budget for time lost to contended yields: a fraction of elapsed time, and a burst in ms.
 * Polling pauses above it.
 */
const LOSS_RATE = 0.02;
const LOSS_BURST = 10;

export interface Poller {
  /** Monotonic time in ms. */
  now(): number;
  /** Whether a descriptor is ready. Does not block. */
  ready(): boolean;
  /** Blocks until a descriptor is ready. */
  sleep(): void;
  /** Lets other runnable threads use this CPU first. */
  yield(): void;
}

export class BusyPoll {
  readonly #poller: Poller;
  #streak = 0;
  /**
   * The time at which the delay lost to contended yields falls back within the LOSS_RATE budget.
   */
  #budgetRestoredAt = 0;

  constructor(poller: Poller) {
    this.#poller = poller;
  }

  /**
   * Returns when a descriptor is ready.
   * @param bytes forwarded since the last call
   */
  wait(bytes: number): void {
    if (bytes > BULK_TRANSFER_BYTES) this.#streak = 0;
    const start = this.#poller.now();
    const shouldPoll =
      this.#streak >= MIN_STREAK && (this.#budgetRestoredAt - start) * LOSS_RATE < LOSS_BURST;
    if (!shouldPoll || !this.#poll(start)) this.#poller.sleep();
    this.#streak =
      this.#poller.now() - start <= POLL_WINDOW_MS ? Math.min(this.#streak + 1, MIN_STREAK) : 0;
  }

  /** Returns whether a descriptor became ready within the window. */
  #poll(start: number): boolean {
    for (let before = start; before - start < POLL_WINDOW_MS;) {
      // Yield first, because the process that received the last packet is often waiting in this
      // CPU's run queue.
      this.#poller.yield();
      const after = this.#poller.now();
      // A contended yield adds latency: a sleeping worker would preempt the CPU-bound thread when a
      // packet arrives, but a worker that has yielded must wait. Charge the delay to the budget.
      if (after - before > CONTENDED_YIELD_MS)
        this.#budgetRestoredAt =
          Math.max(this.#budgetRestoredAt, after) +
          Math.min(after - before, LOSS_BURST) / LOSS_RATE;
      if (this.#poller.ready()) return true;
      before = after;
    }
    return false;
  }
}
