// CPU rates for /stats/summary. Upstream samples all the time. Here, sampling starts with the first
// request, and ends when no more come.
import { type Clock, type Timer, UNREF, wait } from "../../platform/time/clock.ts";

/** Milliseconds between samples, as cAdvisor's housekeeping. A rate covers one to two of them. */
const PERIOD = 10_000;
/** Milliseconds that the first request waits, so that it has a rate. */
const FIRST_WINDOW = 1000;
/** Milliseconds after the last request at which sampling ends. */
const IDLE_TIMEOUT = 600_000;

/** Seconds of CPU time so far, by a key such as a cgroup's path. */
export type CpuTimes = ReadonlyMap<string, number>;

interface Sample {
  times: CpuTimes;
  /** In the clock's elapsed time. */
  at: number;
}

/**
 * Returns nanocores, or undefined for an unknown key.
 * @param age milliseconds since the start of what the key names, in case that is new
 */
export type RateOf = (key: string, age?: number) => number | undefined;

export class CpuRates {
  readonly #read: () => CpuTimes;
  readonly #clock: Clock;
  /** The last two, oldest first. Empty while no client asks. */
  #samples: Sample[] = [];
  #lastRequestAt = 0;
  #timer: Timer | undefined;

  constructor(read: () => CpuTimes, clock: Clock) {
    this.#read = read;
    this.#clock = clock;
  }

  /** Measures the rates until now. */
  async measure(): Promise<RateOf> {
    this.#lastRequestAt = this.#clock.elapsed();
    if (this.#samples.length === 0) this.#sample();
    const before = this.#samples[0]!;
    const remaining = before.at + FIRST_WINDOW - this.#clock.elapsed();
    if (remaining > 0) await wait(this.#clock, remaining);
    const times = this.#read();
    const window = this.#clock.elapsed() - before.at;
    return (key, age = window) => {
      const seconds = times.get(key);
      if (seconds === undefined) return undefined;
      const earlier = before.times.get(key);
      // A cgroup that is new, or was made again, has counted from 0.
      const isNew = earlier === undefined || earlier > seconds;
      const rate = isNew ? seconds / Math.max(age, 1) : (seconds - earlier) / window;
      return Math.round(rate * 1e12);
    };
  }

  stop(): void {
    this.#timer?.cancel();
    this.#samples = [];
  }

  #sample(): void {
    const sample = { times: this.#read(), at: this.#clock.elapsed() };
    this.#samples = [...this.#samples.slice(-1), sample];
    this.#timer = this.#clock.after(PERIOD, () => this.#tick(), UNREF);
  }

  #tick(): void {
    if (this.#clock.elapsed() - this.#lastRequestAt > IDLE_TIMEOUT) return this.stop();
    try {
      this.#sample();
    } catch {
      // The next request starts again, and reports the error if it remains.
      this.stop();
    }
  }
}
