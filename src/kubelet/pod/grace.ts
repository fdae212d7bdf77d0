import type { Clock, Timer } from "../../platform/time/clock.ts";

/**
 * A termination grace period. It starts on construction and can only be shortened, for example by a
 * second deletion (upstream's calculateEffectiveGracePeriod).
 */
export class GracePeriod {
  readonly #clock: Clock;
  #end: number;
  readonly #listeners = new Set<() => void>();

  constructor(seconds: number, clock: Clock) {
    this.#clock = clock;
    this.#end = this.#clock.elapsed() + seconds * 1000;
  }

  /** The remaining seconds, or 0 if the period has expired. */
  get remainingSeconds(): number {
    return Math.max(0, this.#end - this.#clock.elapsed()) / 1000;
  }

  shorten(seconds: number): void {
    const end = this.#clock.elapsed() + seconds * 1000;
    if (end >= this.#end) return;
    this.#end = end;
    for (const listener of this.#listeners) listener();
  }

  /** Calls the listener when the period is shortened. Returns an unsubscribe function. */
  onShortened(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Awaits `work`, or returns false when the period expires. The work is not canceled. */
  async waitFor(work: Promise<unknown>): Promise<boolean> {
    const expired = Promise.withResolvers<false>();
    let timer: Timer | undefined;
    const arm = () => {
      timer?.cancel();
      timer = this.#clock.after(this.remainingSeconds * 1000, () => expired.resolve(false));
    };
    arm();
    const unsubscribe = this.onShortened(arm);
    try {
      return await Promise.race([work.then(() => true), expired.promise]);
    } finally {
      timer?.cancel();
      unsubscribe();
    }
  }
}
