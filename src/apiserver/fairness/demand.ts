// Tracks a priority level's seat demand over time.

/** The smoothing factor per period. */
const DECAY = 0.977;

export interface DemandStats {
  readonly highWatermark: number;
  readonly average: number;
  readonly deviation: number;
  readonly smoothed: number;
}

export class SeatDemand {
  stats: DemandStats = { highWatermark: 0, average: 0, deviation: 0, smoothed: 0 };
  #value = 0;
  #highest = 0;
  #updatedAt = 0;
  #seconds = 0;
  #sum = 0;
  #squares = 0;

  /** Records the number of executing and waiting seats. */
  set(value: number, now: number): void {
    this.#accumulate(now);
    this.#value = value;
    if (value > this.#highest) this.#highest = value;
  }

  /** Ends a period. Smoothed demand rises immediately and decays slowly. */
  endPeriod(now: number): DemandStats {
    this.#accumulate(now);
    const average = this.#seconds ? this.#sum / this.#seconds : this.#value;
    const deviation = this.#seconds
      ? Math.sqrt(Math.max(0, this.#squares / this.#seconds - average ** 2))
      : 0;
    const envelope = average + deviation;
    const smoothed = Math.max(envelope, DECAY * this.stats.smoothed + (1 - DECAY) * envelope);
    this.stats = { highWatermark: this.#highest, average, deviation, smoothed };
    this.#highest = this.#value;
    this.#seconds = 0;
    this.#sum = 0;
    this.#squares = 0;
    return this.stats;
  }

  #accumulate(now: number): void {
    const seconds = this.#updatedAt ? (now - this.#updatedAt) / 1000 : 0;
    this.#updatedAt = now;
    this.#seconds += seconds;
    this.#sum += seconds * this.#value;
    this.#squares += seconds * this.#value ** 2;
  }
}
