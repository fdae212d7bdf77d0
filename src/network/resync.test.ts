import { expect, test } from "bun:test";
import { SimulatedClock } from "../platform/time/clock.ts";
import { Resync } from "./resync.ts";

/** Advances the clock in steps, so that each timer fires on time. */
async function pass(clock: SimulatedClock, ms: number): Promise<void> {
  await new Promise(setImmediate);
  for (let left = ms; left > 0; left -= 500) {
    clock.advance(500);
    await new Promise(setImmediate);
  }
}

/** Returns the seconds at which syncs start, if each takes `duration` milliseconds. */
async function syncTimes(
  duration: number,
  script: (clock: SimulatedClock, at: { changed: boolean }, resync: Resync) => Promise<void>,
) {
  const clock = new SimulatedClock();
  const began = clock.elapsed();
  const found: number[] = [];
  const at = { changed: false };
  const stop = new AbortController();
  const changed = () => {
    const before = at.changed;
    at.changed = false;
    return before;
  };
  const check = async () => {
    found.push((clock.elapsed() - began) / 1000);
    if (duration > 0) await new Promise<void>((done) => clock.after(duration, done));
  };
  const resync = new Resync({ clock, changed, period: 60_000 }, check, stop.signal);
  await script(clock, at, resync);
  stop.abort();
  await pass(clock, duration);
  await resync.stopped;
  return found;
}

test("it syncs at the start, within a second of a change, on request, and after its period", async () => {
  const seconds = await syncTimes(0, async (clock, at, resync) => {
    await pass(clock, 10_000);
    at.changed = true;
    await pass(clock, 5000);
    resync.requestSync();
    await pass(clock, 70_000);
  });
  expect(seconds).toEqual([0, 11, 15, 75]);
});

test("a slow sync delays the next one for a change by up to three seconds, but not for a request", async () => {
  const seconds = await syncTimes(1000, async (clock, at, resync) => {
    await pass(clock, 3000);
    at.changed = true;
    await pass(clock, 10_000);
    resync.requestSync();
    resync.requestSync();
    await pass(clock, 3000);
    resync.requestSync();
    await pass(clock, 2000);
  });
  expect(seconds).toEqual([0, 4, 13, 16]);
});
