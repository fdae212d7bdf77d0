// When the changes of a running pod's ConfigMaps and Secrets are due in its volumes.
import type { Clock, Timer } from "../../platform/time/clock.ts";
import { QuietPeriods } from "../../platform/time/quiet-period.ts";

/** Upstream lengthens each period between a pod's syncs by up to this fraction. */
const SYNC_JITTER = 0.5;
const KEY = "";

export class RefreshTimer {
  readonly #clock: Clock;
  readonly #syncFrequency: number;
  readonly #onDue: () => void;
  #quiet: QuietPeriods | undefined;
  #nextSync: Timer | undefined;
  #refreshedAt: number;

  /** @param syncFrequency milliseconds between periodic refreshes, or 0 for a quiet period */
  constructor(clock: Clock, syncFrequency: number, onDue: () => void) {
    this.#clock = clock;
    this.#syncFrequency = syncFrequency;
    this.#onDue = onDue;
    this.#refreshedAt = clock.elapsed();
  }

  /** Whether the user may be in the middle of a change. */
  get isInQuietPeriod(): boolean {
    return this.#quiet?.isPending(KEY) ?? false;
  }

  /** Whether a change waits for its time. */
  get isPending(): boolean {
    return this.isInQuietPeriod || this.#nextSync !== undefined;
  }

  changed(): void {
    if (this.#syncFrequency === 0) {
      this.#quiet ??= new QuietPeriods(this.#clock, this.#onDue);
      this.#quiet.changed(KEY);
      return;
    }
    // The periods without a change need no timer, but they decide when this one ends.
    const period = this.#syncFrequency * (1 + SYNC_JITTER * Math.random());
    const left = period - ((this.#clock.elapsed() - this.#refreshedAt) % period);
    this.#nextSync ??= this.#clock.after(left, () => {
      this.#nextSync = undefined;
      this.#onDue();
    });
  }

  /** Forgets the changes so far, and starts a new period. */
  reset(): void {
    this.#quiet?.stop();
    this.#nextSync?.cancel();
    this.#nextSync = undefined;
    this.#refreshedAt = this.#clock.elapsed();
  }
}
