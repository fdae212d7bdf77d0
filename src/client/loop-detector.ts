// Counts how often in a row a key of a work queue has woken itself. That does not tell a loop from
// long work. It has no clock: callers pass the time in milliseconds.

/** The warning about a loop. Tests fail on it. */
export const WAKE_LOOP = "Reconcile keeps waking itself; limiting its rate";

/** Reconciles of one key, each woken by the one before. */
interface Streak {
  length: number;
  endedAt: number;
}

export class LoopDetector {
  readonly #echoTime: number;
  readonly #streaks = new Map<string, Streak>();
  /** The streaks that go on only if an echo still comes, oldest first. */
  readonly #ending = new Map<string, Streak>();

  /**
   * @param echoTime milliseconds after a reconcile in which a change counts as its echo. With 0,
   *   only a change during the reconcile does.
   */
  constructor(echoTime: number) {
    this.#echoTime = echoTime;
  }

  /** @param isWoken whether the key was added during the reconcile */
  reconciled(key: string, isWoken: boolean, now: number): void {
    if (!isWoken && this.#echoTime === 0) {
      this.#streaks.delete(key);
      return;
    }
    const streak = { length: (this.#streaks.get(key)?.length ?? 0) + 1, endedAt: now };
    this.#streaks.set(key, streak);
    if (!isWoken) this.#ending.set(key, streak);
  }

  /** Returns the length of the streak that a woken key continues. */
  woken(key: string, now: number): number {
    if (this.#ending.size > 0) this.#expire(now);
    this.#ending.delete(key);
    return this.#streaks.get(key)?.length ?? 0;
  }

  /** Ends a streak that waits for its echo. */
  wokenByTimer(key: string): void {
    if (this.#ending.delete(key)) this.#streaks.delete(key);
  }

  #expire(now: number): void {
    for (const [key, { endedAt }] of this.#ending) {
      if (now - endedAt < this.#echoTime) return;
      this.#ending.delete(key);
      this.#streaks.delete(key);
    }
  }
}
