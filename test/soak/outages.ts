// Measures outage durations from periodic probes.

export class Outages {
  /** The start of each current outage, in milliseconds. */
  readonly #since = new Map<string, number>();
  /** Seconds. */
  longest = 0;

  /** Records a probe's result, and returns the length of the current outage in seconds. */
  record(key: string, isFailing: boolean, now: number): number {
    if (!isFailing) this.#since.delete(key);
    else if (!this.#since.has(key)) this.#since.set(key, now);
    const seconds = (now - (this.#since.get(key) ?? now)) / 1000;
    this.longest = Math.max(this.longest, seconds);
    return seconds;
  }

  /** Call when probing was impossible, because an outage may have ended unobserved. */
  reset(): void {
    this.#since.clear();
  }
}
