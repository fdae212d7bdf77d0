// Polling, retries and timeouts (k8s.io/apimachinery/pkg/util/wait). All times are in milliseconds.
import { type Clock, realClock, wait } from "./clock.ts";

export interface PollOptions {
  /**
   * The delay between attempts, or a function that returns the next delay, such as `Backoff.next`.
   */
  interval: number | (() => number);
  /** Checked after each attempt, so a running attempt is not interrupted. Default: no timeout. */
  timeout?: number;
  /** Ends the polling early. */
  signal?: AbortSignal;
  clock?: Clock;
}

/**
 * Calls `condition` at once, and again until it returns something other than `undefined` or
 * `false`. Resolves with that value, or with undefined after the timeout or an abort. Rejects if
 * the condition throws.
 */
export async function pollUntil<T>(
  condition: () => T | false | undefined | Promise<T | false | undefined>,
  { interval, timeout = Number.POSITIVE_INFINITY, signal, clock = realClock }: PollOptions,
): Promise<T | undefined> {
  const deadline = clock.elapsed() + timeout;
  do {
    const result = await condition();
    if (result !== undefined && result !== false) return result;
    if (clock.elapsed() >= deadline) break;
    await wait(clock, typeof interval === "number" ? interval : interval(), signal);
  } while (!signal?.aborted);
  return undefined;
}

/**
 * Calls `attempt` until it succeeds. Rejects with its last error after the timeout or an abort, or
 * if the error is not retriable.
 */
export async function retry<T>(
  attempt: () => T | Promise<T>,
  options: PollOptions & { isRetriable?: (error: unknown) => boolean },
): Promise<T> {
  let lastError: unknown;
  const success = await pollUntil(async () => {
    try {
      return { value: await attempt() };
    } catch (error) {
      if (options.isRetriable?.(error) === false) throw error;
      lastError = error;
      return undefined;
    }
  }, options);
  if (!success) throw lastError;
  return success.value;
}

/** Settles with `work`, or resolves with undefined after `timeout`. The work is not canceled. */
export function waitAtMost<T>(
  work: T | Promise<T>,
  timeout: number,
  clock: Clock = realClock,
): Promise<T | undefined> {
  const expired = Promise.withResolvers<undefined>();
  const timer = clock.after(timeout, () => expired.resolve(undefined));
  return Promise.race([work, expired.promise]).finally(() => timer.cancel());
}

/** Settles with `work`, or rejects with `error()` after `timeout`. The work is not canceled. */
export async function withTimeout<T>(
  work: Promise<T>,
  timeout: number,
  error: () => Error,
  clock: Clock = realClock,
): Promise<T> {
  const done = await waitAtMost(Promise.all([work]), timeout, clock);
  if (!done) throw error();
  return done[0];
}

/**
 * Settles with `work`, or rejects with the signal's reason once it aborts. The work is not
 * canceled.
 */
export async function unlessAborted<T>(
  work: Promise<T>,
  signal: AbortSignal | null | undefined,
): Promise<T> {
  const aborted = Promise.withResolvers<never>();
  const abort = (): void => aborted.reject(signal?.reason);
  if (signal?.aborted) abort();
  signal?.addEventListener("abort", abort, { once: true });
  return await Promise.race([aborted.promise, work]).finally(() =>
    signal?.removeEventListener("abort", abort),
  );
}
