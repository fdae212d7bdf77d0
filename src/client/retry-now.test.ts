import { expect, test } from "bun:test";
import { SimulatedClock } from "../platform/time/clock.ts";
import { retryNow, waitToRetry } from "./retry-now.ts";

test("a back-off ends with its time, its signal or retryNow, and leaves no timer", async () => {
  const clock = new SimulatedClock();
  const stop = new AbortController();
  for (const end of [() => clock.advance(30_000), retryNow, () => stop.abort()]) {
    const waiting = waitToRetry(clock, 30_000, stop.signal);
    expect(clock.nextTimerDelay).toBeDefined();
    end();
    await waiting;
    expect(clock.nextTimerDelay).toBeUndefined();
  }
});
