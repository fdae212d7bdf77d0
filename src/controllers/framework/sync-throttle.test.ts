import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { SyncThrottle } from "./sync-throttle.ts";

test("only keys with slow syncs are throttled", () => {
  const clock = new SimulatedClock();
  const throttle = new SyncThrottle(clock);
  expect(throttle.run("large", () => clock.advance(50))).toBeUndefined();
  throttle.run("small", () => undefined);
  expect([
    throttle.remainingDelay("large"),
    throttle.remainingDelay("small"),
    throttle.remainingDelay("new"),
  ]).toEqual([250, undefined, undefined]);
  clock.advance(250);
  expect(throttle.remainingDelay("large")).toBeUndefined();
  throttle.run("large", () => clock.advance(2));
  expect(throttle.remainingDelay("large")).toBe(38);
});
