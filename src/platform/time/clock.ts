// An injectable clock, so that tests can control time.

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Milliseconds since the epoch, which jump when the machine's clock is set. */
  now(): number;
  /** Monotonic milliseconds, for measuring durations. They do not advance while the machine is suspended. */
  elapsed(): number;
  /** Calls `fn` once, `ms` milliseconds from now at the earliest. */
  after(ms: number, fn: () => void): Timer;
}

/** setTimeout fires at once past this many milliseconds (about 24.8 days). */
export const MAX_TIMER_DELAY = 2 ** 31 - 1;

export const realClock: Clock = {
  now: () => Date.now(),
  elapsed: () => performance.now(),
  after(ms, fn) {
    let handle: ReturnType<typeof setTimeout>;
    const due = performance.now() + ms;
    const arm = (left: number) => {
      handle = left > MAX_TIMER_DELAY ? setTimeout(() => arm(due - performance.now()), MAX_TIMER_DELAY) : setTimeout(fn, Math.max(0, left));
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

  /** Steps the wall clock by `ms`, as an administrator or NTP would. Monotonic time is unaffected. */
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
      for (const t of this.#timers) if (first && (t.due < first.due || (t.due === first.due && t.sequence < first.sequence))) first = t;
      if (!first || first.due > end) break;
      this.#timers.splice(this.#timers.indexOf(first), 1);
      this.#now = Math.max(this.#now, first.due);
      first.fn();
    }
    this.#now = end;
  }
}

/** Resolves after `ms`, or at once when the signal aborts. */
export function wait(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const done = () => {
      timer.cancel();
      signal?.removeEventListener("abort", done);
      resolve();
    };
    const timer = clock.after(ms, done);
    signal?.addEventListener("abort", done, { once: true });
  });
}

/** Runs `work` with a signal that aborts after `ms`. */
export async function withDeadline<T>(clock: Clock, ms: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const timeout = new AbortController();
  const timer = clock.after(ms, () => timeout.abort(new Error(`timed out after ${ms / 1000}s`)));
  try {
    return await work(timeout.signal);
  } finally {
    timer.cancel();
  }
}
