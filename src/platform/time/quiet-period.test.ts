import { expect, test } from "bun:test";
import { SimulatedClock } from "./clock.ts";
import { MAX_WAIT, QUIET_PERIOD, QuietPeriods } from "./quiet-period.ts";

/** When the work runs, after this many changes that are 500 ms apart. */
function callsAfter(changes: number): number[] {
  const clock = new SimulatedClock(0);
  const calls: number[] = [];
  const quiet = new QuietPeriods(clock, () => calls.push(clock.elapsed()));
  for (let i = 0; i < changes; i++) {
    quiet.changed("a");
    clock.advance(500);
  }
  clock.advance(60_000);
  return calls;
}

test("the work runs once, after the last change", () => {
  expect(callsAfter(5)).toEqual([2000 + QUIET_PERIOD]);
});

test("endless changes do not put the work off", () => {
  expect(callsAfter(40)).toEqual([MAX_WAIT, 2 * MAX_WAIT]);
});
