import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../api/options/usage-error.ts";
import { StatusError } from "../../api/status.ts";

/**
 * How long a node waits for the API server before it falls back to stored data, in milliseconds.
 */
const OFFLINE_TIMEOUT = 5000;

/**
 * Returns the result of a request, or `stored` if there is one and the API server is unreachable. A
 * rejected request still throws.
 */
export async function withOfflineFallback<T>(
  request: Promise<T>,
  stored: T | undefined,
  timeout = OFFLINE_TIMEOUT,
): Promise<T> {
  if (stored === undefined) return request;
  const resultOrStored = request.catch((error: unknown) => {
    if (error instanceof UsageError || (error instanceof StatusError && error.code < 500))
      throw error;
    return stored;
  });
  return Promise.race([resultOrStored, delay(timeout, stored, { ref: false })]);
}
