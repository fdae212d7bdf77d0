import { expect, test } from "bun:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { SimulatedClock } from "./clock.ts";
import { pollUntil, retry, unlessAborted, waitAtMost, withTimeout } from "./wait.ts";

const never = new Promise<never>(() => {});

/**
 * Fires timers until none is left. Returns the result or the error's message, and the time that has
 * passed.
 */
async function simulate(
  work: (clock: SimulatedClock) => Promise<unknown>,
): Promise<[unknown, number]> {
  const clock = new SimulatedClock(0);
  const result = work(clock).catch((error: Error) => `error: ${error.message}`);
  for (await nextTurn(); clock.nextTimerDelay !== undefined; await nextTurn())
    clock.advance(clock.nextTimerDelay);
  return [await result, clock.elapsed()];
}

test("pollUntil returns the first result, and checks once more at the timeout", async () => {
  const readyAt = (time: number) =>
    simulate((clock) =>
      pollUntil(() => clock.elapsed() >= time && 0, { interval: 10, timeout: 50, clock }),
    );
  expect(await readyAt(0)).toEqual([0, 0]);
  expect(await readyAt(50)).toEqual([0, 50]);
  expect(await readyAt(51)).toEqual([undefined, 50]);
});

test("pollUntil ignores changes of the wall clock, and stops at an abort", async () => {
  const stop = new AbortController();
  const outcome = await simulate((clock) => {
    clock.after(5, () => clock.stepWallClock(1000));
    clock.after(25, () => stop.abort());
    return pollUntil(() => false, { interval: 10, timeout: 50, clock, signal: stop.signal });
  });
  expect(outcome).toEqual([undefined, 25]);
});

test("retry rejects with the last error, or with the first that is not retriable", async () => {
  const failUntil = (time: number, isRetriable?: () => boolean) =>
    simulate((clock) =>
      retry(
        () => (clock.elapsed() < time ? Promise.reject(new Error(`at ${clock.elapsed()}`)) : false),
        {
          interval: 10,
          timeout: 50,
          clock,
          isRetriable,
        },
      ),
    );
  expect(await failUntil(20)).toEqual([false, 20]);
  expect(await failUntil(99)).toEqual(["error: at 50", 50]);
  expect(await failUntil(20, () => false)).toEqual(["error: at 0", 0]);
});

test("a timeout ends the wait, and leaves no timer if the work ends first", async () => {
  const late = () => new Error("late");
  expect(await simulate((clock) => waitAtMost(never, 30, clock))).toEqual([undefined, 30]);
  expect(await simulate((clock) => withTimeout(never, 30, late, clock))).toEqual([
    "error: late",
    30,
  ]);
  expect(await simulate((clock) => withTimeout(Promise.resolve(), 30, late, clock))).toEqual([
    undefined,
    0,
  ]);
});

test("unlessAborted prefers an earlier abort to a result", async () => {
  await expect(
    unlessAborted(Promise.resolve(1), AbortSignal.abort(new Error("stopped"))),
  ).rejects.toThrow("stopped");
  expect(await unlessAborted(Promise.resolve(1), undefined)).toBe(1);
});
