// Schedules the syncs that repair drift in the kernel.
import { type Clock, wait } from "../platform/time/clock.ts";

export interface ResyncOptions {
  clock: Clock;
  /** Whether something has changed since the last call. Polled every second. */
  changed: () => boolean;
  /** Whether the last sync failed, and has to be repeated. */
  failed?: () => boolean;
  /** The maximum number of milliseconds between syncs. */
  period: number;
}

const POLL_INTERVAL = 1000;
/**
 * Automatic syncs are spaced by at least this multiple of the last sync's duration, because syncing
 * thousands of routes is slow.
 */
const DELAY_FACTOR = 9;
/**
 * Caps the DELAY_FACTOR delay, and is the retry delay after a failure, in milliseconds. Drift has
 * to be repaired within five seconds.
 */
const MAX_DELAY = 3000;

/**
 * Calls `sync` at the start, after each `requestSync()`, and after possible changes, one call at a
 * time, until the signal aborts.
 */
export class Resync {
  readonly stopped: Promise<void>;
  #requested = true;
  #wake = () => {};

  constructor(
    { clock, changed, failed, period }: ResyncOptions,
    sync: () => Promise<void>,
    signal: AbortSignal,
  ) {
    this.stopped = (async () => {
      while (!signal.aborted) {
        this.#requested = false;
        const began = clock.elapsed();
        await sync();
        const ended = clock.elapsed();
        const notBefore = ended + Math.min(MAX_DELAY, DELAY_FACTOR * (ended - began));
        const notAfter = ended + (failed?.() ? MAX_DELAY : period);
        const isDue = () =>
          clock.elapsed() >= notBefore && (changed() || clock.elapsed() >= notAfter);
        while (!signal.aborted && !this.#requested && !isDue()) {
          const woken = new AbortController();
          this.#wake = () => woken.abort();
          await wait(clock, POLL_INTERVAL, AbortSignal.any([signal, woken.signal]));
        }
      }
    })();
  }

  /** Requests a sync that starts after this call. */
  requestSync(): void {
    this.#requested = true;
    this.#wake();
  }
}
