// The one way in which tests wait: poll until something holds, or until the deadline.
import { isNotFound } from "../api/status.ts";
import { type Clock, realClock, wait } from "../platform/time/clock.ts";

type Condition<T> = () => T | undefined | false | Promise<T | undefined | false>;

/**
 * In milliseconds. It only ends a wait that would never end, so it is far above what a busy machine
 * needs.
 */
export const DEADLINE = 100_000;

const MAX_INTERVAL = 750;

export interface WaitOptions {
  /**
   * Milliseconds that the product itself waits by design, such as a grace period. They are added to
   * the deadline.
   */
  productDelay?: number;
  /** What to print if the deadline passes, such as a log. */
  details?: () => unknown;
  /** Whether to poll again after this error. */
  isRetriable?: (error: unknown) => boolean;
  clock?: Clock;
}

function describe(value: unknown): string {
  if (value instanceof Error) return value.message;
  return typeof value === "string" ? value : Bun.inspect(value, { depth: 8 });
}

/**
 * Polls until `condition` returns a truthy value, and returns it. By default, NotFound is retried
 * and other errors propagate.
 */
export async function until<T>(
  description: string,
  condition: Condition<T>,
  options: WaitOptions = {},
): Promise<T> {
  const { productDelay = 0, details, isRetriable = isNotFound, clock = realClock } = options;
  const startedAt = clock.elapsed();
  for (;;) {
    const polledAt = clock.elapsed();
    let cause: unknown;
    try {
      const found = await condition();
      if (found) return found;
    } catch (error) {
      if (!isRetriable(error)) throw error;
      cause = error;
    }
    const waited = polledAt - startedAt;
    if (waited > DEADLINE + productDelay) {
      const lines = [`timed out waiting for: ${description}`, cause, await details?.()].filter(
        (line) => line !== undefined,
      );
      throw new Error(lines.map(describe).join("\n"), { cause });
    }
    // A costly poll, such as one that starts kubectl, must leave the CPU to what it waits for.
    const cost = clock.elapsed() - polledAt;
    await wait(clock, Math.min(1 + cost + waited / 10, MAX_INTERVAL));
  }
}

/** Like `until`, with the condition's source text as its description. */
export const untilTrue = (condition: Condition<boolean>): Promise<boolean> =>
  until(String(condition), condition);

/**
 * Repeats an assertion until it no longer throws, and returns its result. Prefer this to waiting
 * for one thing and then asserting another, which fails when the two do not change together.
 *
 * @example await eventually(async () => expect(await podNames()).toEqual(["web-0"]));
 */
export async function eventually<T>(
  assertion: () => T | Promise<T>,
  options: WaitOptions = {},
): Promise<T> {
  const attempt = async (): Promise<{ result: T }> => ({ result: await assertion() });
  const { result } = await until("an assertion to pass", attempt, {
    isRetriable: () => true,
    ...options,
  });
  return result;
}
