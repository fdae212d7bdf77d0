import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { IdleGc } from "./idle-gc.ts";

/**
 * Returns a function that writes bytes, lets the store become idle, and returns the number of
 * collections.
 */
function store(collectFor: number, thresholdBytes: number, quickFrom = Number.POSITIVE_INFINITY) {
  let written = 0;
  let collected = 0;
  const clock = new SimulatedClock();
  const idleGc = new IdleGc({
    churnBytes: () => written,
    hasWork: () => false,
    collect: () => {
      if (collected++ < quickFrom) clock.advance(collectFor);
    },
    clock,
    thresholdBytes,
    maxPause: collectFor > 0 ? collectFor / 2 : Number.POSITIVE_INFINITY,
  });
  const write = (bytes: number) => {
    written += bytes;
    idleGc.scheduleCheck();
    // The first check sees the write, and the second sees that the store is idle.
    clock.advance(3000);
    return collected;
  };
  return { write, tidy: idleGc };
}

test("an idle store is collected each time it has written enough", () => {
  const { write } = store(0, 100);
  expect([write(60), write(60), write(60), write(60)]).toEqual([0, 1, 1, 2]);
});

test("slow collections run less often", () => {
  const { write } = store(25, 100);
  expect([write(100), write(100), write(100), write(200), write(200)]).toEqual([1, 1, 2, 2, 3]);
});

test("collections resume after the machine was busy", () => {
  const { write } = store(25, 100, 3);
  const counts: number[] = [];
  for (const bytes of [100, 200, 400, 800, 400, 200, 100]) counts.push(write(bytes));
  expect(counts).toEqual([1, 2, 3, 4, 5, 6, 7]);
});

test.each(["waits for its disk", "had a long turn"])("a store that %s is not idle", (cause) => {
  const timers = new SimulatedClock();
  let lateness = 0;
  let isBusy = true;
  let collected = 0;
  const idleGc = new IdleGc({
    churnBytes: () => 100,
    hasWork: () => isBusy && cause === "waits for its disk",
    collect: () => void collected++,
    thresholdBytes: 1,
    clock: {
      now: () => timers.now(),
      elapsed: () => timers.elapsed() + lateness,
      after: (delay, callback) =>
        timers.after(delay, () => {
          if (isBusy && cause === "had a long turn") lateness += 800;
          callback();
        }),
    },
  });
  idleGc.scheduleCheck();
  timers.advance(10_000);
  expect(collected).toBe(0);
  isBusy = false;
  timers.advance(1000);
  expect(collected).toBe(1);
});
