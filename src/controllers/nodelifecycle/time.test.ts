import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MonitorTime } from "./time.ts";

test("the time in which the caches sync does not count against the nodes' grace period", () => {
  const clock = new SimulatedClock();
  const time = new MonitorTime(clock);
  const createdAt = time.now();
  clock.advance(60_000);
  expect(time.now()).toBe(createdAt);
  const checks: number[] = [];
  time.every(5000, () => checks.push(time.now() - createdAt));
  clock.advance(12_000);
  time.stop();
  expect([checks, time.now() - createdAt]).toEqual([[5000, 10_000], 12_000]);
});
