// The retry policy for registry requests.

import { backoffDelay } from "../../platform/time/backoff.ts";
import { type Clock, wait } from "../../platform/time/clock.ts";
import { ConnectionError, UnexpectedStatus } from "./errors.ts";

/** Consecutive attempts without progress, as in containerd. */
const MAX_ATTEMPTS = 5;
/** Milliseconds before the second attempt. Each further delay is twice as long. */
const FIRST_DELAY = 100;
/**
 * The longest Retry-After that is honored, in milliseconds. The kubelet pulls one image at a time,
 * so longer waits are left to its back-off.
 */
const MAX_RETRY_AFTER = 30_000;

const throttled = new Set([408, 429]);
const unavailable = new Set([500, 502, 503, 504]);

/**
 * Whether an HTTP status indicates throttling or a temporary server error, so that a retry may
 * succeed.
 */
export const isTransientStatus = (status: number): boolean =>
  throttled.has(status) || unavailable.has(status);

/**
 * The milliseconds that a Retry-After header asks for (RFC 9110, section 10.2.3); 0 if it is absent
 * or invalid.
 */
function retryAfter(header: string, now: number): number {
  const delay = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - now;
  return Number.isNaN(delay) ? 0 : delay;
}

/**
 * The minimum delay before a retry, in milliseconds; undefined if the error should not be retried.
 */
function minimumDelay(error: unknown, isLastHost: boolean, now: number): number | undefined {
  if (error instanceof ConnectionError) return isLastHost && error.isTransient ? 0 : undefined;
  if (error instanceof UnexpectedStatus) {
    const isRetried = isLastHost ? isTransientStatus(error.status) : throttled.has(error.status);
    const requested = retryAfter(error.headers.get("retry-after") ?? "", now);
    if (!isRetried || requested > MAX_RETRY_AFTER) return undefined;
    // A mirror gets only the usual backoff, because the next host may answer at once.
    return isLastHost ? requested : 0;
  }
  return error instanceof Error ? minimumDelay(error.cause, isLastHost, now) : undefined;
}

export interface RetryOptions {
  readonly clock: Clock;
  /** An unavailable mirror is not retried. The next host is tried instead. */
  readonly isLastHost: boolean;
  readonly signal?: AbortSignal | undefined;
  /**
   * Returns the bytes received so far. If an attempt receives data before its connection breaks,
   * the failure count is reset.
   */
  readonly progress?: (() => number) | undefined;
}

/**
 * Calls `attempt` until it succeeds, fails permanently or has failed too often. Rejects with its
 * last error.
 */
export async function withRetries<T>(
  attempt: () => Promise<T>,
  { clock, isLastHost, signal, progress }: RetryOptions,
): Promise<T> {
  for (let failures = 0; ;) {
    const before = progress?.();
    try {
      return await attempt();
    } catch (error) {
      signal?.throwIfAborted();
      if (error instanceof ConnectionError && progress?.() !== before) {
        failures = 0;
        continue;
      }
      const minimum = minimumDelay(error, isLastHost, clock.now());
      if (minimum === undefined || ++failures === MAX_ATTEMPTS) throw error;
      await wait(
        clock,
        Math.max(
          minimum,
          backoffDelay({ initial: FIRST_DELAY, max: MAX_RETRY_AFTER }, failures - 1),
        ),
        signal,
      );
    }
  }
}
