// Makes image pulls wait for their turn, by --serialize-image-pulls and --registry-qps.
import { type Clock, wait } from "../../platform/time/clock.ts";
import { TokenBucket } from "../../platform/time/token-bucket.ts";
import type { PullSettings } from "./settings.ts";

export class PullQueue {
  readonly #clock: Clock;
  readonly #bucket: TokenBucket | undefined;
  readonly #waiting: (() => void)[] = [];
  /** How many more pulls may run. */
  #free: number;

  constructor(settings: PullSettings, clock: Clock) {
    const { registryPullQPS: qps, registryBurst: burst } = settings;
    const limit = settings.serializeImagePulls ? 1 : settings.maxParallelImagePulls;
    this.#clock = clock;
    this.#free = limit || Number.POSITIVE_INFINITY;
    this.#bucket = qps > 0 ? new TokenBucket(qps, Math.max(1, burst)) : undefined;
  }

  /**
   * Runs `pull` when it is its turn. Over the rate limit it waits, where upstream fails it.
   * @param signal drops the pull of a pod that was deleted while it waited
   */
  async run<T>(pull: () => Promise<T>, signal: AbortSignal): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      signal.throwIfAborted();
      const delay = this.#bucket?.reserve(this.#clock.elapsed()) ?? 0;
      if (delay > 0) await wait(this.#clock, delay, signal);
      signal.throwIfAborted();
      return await pull();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free++;
    }
  }
}
