// An injectable clock, so that tests can control time.

export interface Timer {
  cancel(): void;
}

export interface TimerOptions {
  /** Whether the pending timer keeps the process alive. Default true. */
  readonly ref?: boolean;
  /**
   * Whether something is due then, such as a CronJob, as opposed to a retry or a periodic check. A
   * cluster that sleeps wakes for it.
   */
  readonly isDeadline?: boolean;
  /**
   * The work that the timer continues, if that never settles. Pass the same object each time. A
   * test clock runs such timers less and less often while it advances.
   */
  readonly loop?: { readonly name: string };
  /**
   * For a periodic check: whether running it now would change nothing. A test clock then skips to
   * the end of an advance, and runs it there.
   * @param since the clock's `now()` when the advance began
   */
  readonly isIdle?: ((since: number) => boolean) | undefined;
}

/** For background work, which must not keep the process alive. */
export const UNREF: TimerOptions = { ref: false };

export interface Clock {
  /** Milliseconds since the epoch, which jump when the machine's clock is set. */
  now(): number;
  /**
   * Monotonic milliseconds, for measuring durations. They do not advance while the machine is
   * suspended.
   */
  elapsed(): number;
  /** Calls `fn` once, `ms` milliseconds from now at the earliest. */
  after(ms: number, fn: () => void, options?: TimerOptions): Timer;
  /** Only on a clock that must not advance while a queue has work. The queue passes its question. */
  holdWhile?(isBusy: () => boolean): void;
}

/** setTimeout fires at once past this many milliseconds (about 24.8 days). */
export const MAX_TIMER_DELAY = 2 ** 31 - 1;

export const realClock: Clock = {
  now: () => Date.now(),
  elapsed: () => performance.now(),
  after(ms, fn, options) {
    let handle: ReturnType<typeof setTimeout>;
    const arm = (left: number): void => {
      handle =
        left > MAX_TIMER_DELAY
          ? setTimeout(() => arm(left - MAX_TIMER_DELAY), MAX_TIMER_DELAY)
          : setTimeout(fn, Math.max(0, left));
      // A browser's timer is a number.
      if (options?.ref === false) handle.unref?.();
    };
    arm(ms);
    return { cancel: () => clearTimeout(handle) };
  },
};

/** A clock that only a test advances. */
export class SimulatedClock implements Clock {
  #now: number;
  /** The offset of the wall clock. */
  #wallOffset = 0;
  #sequence = 0;
  #timers: { due: number; sequence: number; fn: () => void }[] = [];

  constructor(start = Date.UTC(2026, 0, 1)) {
    this.#now = start;
  }

  now(): number {
    return this.#now + this.#wallOffset;
  }

  elapsed(): number {
    return this.#now;
  }

  /**
   * Steps the wall clock by `ms`, as an administrator or NTP would. Monotonic time is unaffected.
   */
  stepWallClock(ms: number): void {
    this.#wallOffset += ms;
  }

  after(ms: number, fn: () => void): Timer {
    const timer = { due: this.#now + Math.max(0, ms), sequence: this.#sequence++, fn };
    this.#timers.push(timer);
    return {
      cancel: () => {
        const at = this.#timers.indexOf(timer);
        if (at >= 0) this.#timers.splice(at, 1);
      },
    };
  }

  /** Milliseconds until the next timer is due; undefined without one. */
  get nextTimerDelay(): number | undefined {
    const due = Math.min(...this.#timers.map((t) => t.due));
    return Number.isFinite(due) ? due - this.#now : undefined;
  }

  /** Advances by `ms`, firing each due timer in order at its own time. */
  advance(ms: number): void {
    const end = this.#now + ms;
    for (;;) {
      let first = this.#timers[0];
      for (const t of this.#timers)
        if (first && (t.due < first.due || (t.due === first.due && t.sequence < first.sequence)))
          first = t;
      if (!first || first.due > end) break;
      this.#timers.splice(this.#timers.indexOf(first), 1);
      this.#now = Math.max(this.#now, first.due);
      first.fn();
    }
    this.#now = end;
  }
}

/**
 * Calls `work` every `ms` milliseconds (at least 1) until the timer is canceled. If it returns a
 * promise, no call is made until that has settled, so slow work does not pile up.
 */
export function every(
  clock: Clock,
  ms: number,
  work: () => unknown,
  options?: TimerOptions,
): Timer {
  const period = Math.max(1, ms);
  let isRunning = false;
  const tick = (): void => {
    // Before the work, which may cancel the timer.
    timer = clock.after(period, tick, options);
    if (isRunning) return;
    const result = work();
    if (!(result instanceof Promise)) return;
    isRunning = true;
    void result.finally(() => {
      isRunning = false;
    });
  };
  let timer = clock.after(period, tick, options);
  return { cancel: () => timer.cancel() };
}

/** Resolves after `ms`, or at once when the signal aborts. */
export function wait(
  clock: Clock,
  ms: number,
  signal?: AbortSignal,
  options?: TimerOptions,
): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const done = () => {
      timer.cancel();
      signal?.removeEventListener("abort", done);
      resolve();
    };
    const timer = clock.after(ms, done, options);
    signal?.addEventListener("abort", done, { once: true });
  });
}

/** Runs `work` with a signal that aborts after `ms`. */
export async function withDeadline<T>(
  clock: Clock,
  ms: number,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const timeout = new AbortController();
  const timer = clock.after(ms, () => timeout.abort(new Error(`timed out after ${ms / 1000}s`)));
  try {
    return await work(timeout.signal);
  } finally {
    timer.cancel();
  }
}
