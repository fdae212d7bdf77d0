// Lets tests wait for a condition, with a timeout.
import { isNotFound } from "../api/status.ts";

type Condition<T> = () => T | undefined | false | Promise<T | undefined | false>;

/** The maximum poll interval in milliseconds. The first polls are faster. */
const MAX_INTERVAL = 10;

/**
 * Polls until `condition` returns a truthy value, and returns it. NotFound is retried; other errors propagate.
 *
 * @param limit the timeout in milliseconds
 */
export async function until<T>(description: string, condition: Condition<T>, limit = 30_000): Promise<T> {
  const startedAt = performance.now();
  for (;;) {
    let cause: unknown;
    try {
      const found = await condition();
      if (found) return found;
    } catch (error) {
      if (!isNotFound(error)) throw error;
      cause = error;
    }
    const waited = performance.now() - startedAt;
    if (waited > limit) throw new Error(`not within ${limit} ms: ${description}`, { cause });
    await new Promise((resolve) => setTimeout(resolve, Math.min(MAX_INTERVAL, 1 + waited / 50)));
  }
}

/** Like `until`, with the condition's source text as its description. */
export const untilTrue = (condition: Condition<boolean>): Promise<boolean> => until(String(condition), condition);
