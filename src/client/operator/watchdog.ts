// Names a reconcile that hangs, and gives up on it at its timeout.
import type { Logger } from "../../platform/log.ts";
import { type Clock, type Timer, UNREF } from "../../platform/time/clock.ts";

/** Milliseconds until the first warning. Each further one comes after twice the time. */
const WARN_AFTER = 30_000;

interface WatchdogOptions {
  clock: Clock;
  log: Logger;
  kind: string;
  /** Milliseconds. */
  timeout: number | undefined;
  onTimeout?(): void;
}

export class Watchdog {
  readonly #options: WatchdogOptions;
  readonly #startedAt = new Map<string, number>();

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  /** For how many milliseconds each running call has run. */
  get ages(): number[] {
    const now = this.#options.clock.elapsed();
    return Array.from(this.#startedAt.values(), (at) => now - at);
  }

  /** The keys of the running calls that have had a warning. */
  get hangingKeys(): string[] {
    const now = this.#options.clock.elapsed();
    return [...this.#startedAt].filter(([, at]) => now - at >= WARN_AFTER).map(([key]) => key);
  }

  /** Rejects at the timeout even if `call` ignores its signal, so that other objects get their turn. */
  async run<T>(
    key: string,
    stop: AbortSignal,
    call: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock, log, kind, timeout } = this.#options;
    const warn = (elapsed: number): void => {
      if (stop.aborted) return;
      const hint =
        timeout === undefined ? "; other objects may be waiting: set reconcileTimeout" : "";
      log.warn(`A reconcile has not returned after ${elapsed / 1000} s${hint}`, { kind, key });
      warning = clock.after(elapsed, () => warn(2 * elapsed), UNREF);
    };
    let warning: Timer = clock.after(WARN_AFTER, () => warn(WARN_AFTER), UNREF);
    this.#startedAt.set(key, clock.elapsed());
    try {
      return await (timeout === undefined ? call(stop) : this.#within(timeout, stop, call));
    } finally {
      warning.cancel();
      this.#startedAt.delete(key);
    }
  }

  async #within<T>(
    timeout: number,
    stop: AbortSignal,
    call: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const end = new AbortController();
    const expired = Promise.withResolvers<never>();
    const expire = (): void => {
      const error = new Error(`the reconcile timed out after ${timeout / 1000} s`);
      this.#options.onTimeout?.();
      expired.reject(error);
      end.abort(error);
    };
    const timer = this.#options.clock.after(timeout, expire, UNREF);
    try {
      return await Promise.race([expired.promise, call(AbortSignal.any([stop, end.signal]))]);
    } finally {
      timer.cancel();
    }
  }
}
