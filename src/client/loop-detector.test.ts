// The work queue's handling of keys that wake themselves.
import { expect, test } from "bun:test";
import { SimulatedClock } from "../platform/time/clock.ts";
import { type LoopOptions, WorkQueue } from "./workqueue.ts";

/** Starts a queue whose key wakes itself until it has had `limit` reconciles. */
async function startLoop(limit: number, loops?: LoopOptions) {
  const clock = new SimulatedClock();
  const counts = { reconciles: 0, warnings: 0 };
  const log = { info() {}, error() {}, warn: () => void counts.warnings++ };
  const reconcile = (key: string): void => {
    if (++counts.reconciles < limit) queue.add(key);
  };
  const queue: WorkQueue = new WorkQueue("test", reconcile, { clock, log, loops });
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 5) {
      clock.advance(5);
      await queue.idle();
    }
  };
  const wake = (): Promise<void> => {
    queue.add("a");
    return queue.idle();
  };
  queue.start();
  await wake();
  return { counts, pass, wake };
}

test("a controller's loop is limited to twice upstream's request rate, and logged once", async () => {
  const { counts, pass } = await startLoop(1e6);
  expect(counts.reconciles).toBe(1000);
  await pass(10_000);
  expect(counts).toEqual({ reconciles: 1400, warnings: 1 });
});

test("without a pause, a loop needs no time, and is logged once", async () => {
  const { counts } = await startLoop(2000, { length: 50, pause: 0, echoTime: 0 });
  expect(counts).toEqual({ reconciles: 2000, warnings: 1 });
});

test("a key that settles after each change is never paused", async () => {
  const { counts, wake } = await startLoop(0);
  for (let i = 0; i < 1500; i++) await wake();
  expect(counts).toEqual({ reconciles: 1501, warnings: 0 });
});

test.each([
  [0, 1],
  [300, 0],
])("with echoTime, changes %d ms after each reconcile cause %d warnings", async (gap, warnings) => {
  const { counts, pass, wake } = await startLoop(0, { length: 50, pause: 0, echoTime: 250 });
  for (let i = 0; i < 200; i++) {
    await pass(gap);
    await wake();
  }
  expect(counts).toEqual({ reconciles: 201, warnings });
});
