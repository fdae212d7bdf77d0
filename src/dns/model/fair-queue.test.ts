import { expect, test } from "bun:test";
import { setImmediate as turn } from "node:timers/promises";
import { BATCH_SIZE, FairQueue, FairScheduler } from "./fair-queue.ts";

test("a source that fills the queue loses its own items, and others do not wait behind it", () => {
  const queue = new FairQueue<string>(4);
  const dropped = ["a1", "a2", "a3", "a4", "a5", "b1", "c1", "a6"].map((item) =>
    queue.push(item[0]!, item),
  );
  expect(dropped.filter((item) => item !== undefined)).toEqual(["a5", "a4", "a3", "a6"]);
  expect([queue.dequeue(2), queue.dequeue(9), queue.size]).toEqual([["a1", "b1"], ["c1", "a2"], 0]);
});

test("the queue stays bounded when every item has another source", () => {
  const queue = new FairQueue<number>(4);
  for (let i = 0; i < 100; i++) queue.push(String(i), i);
  expect(queue.dequeue(100)).toEqual([0, 1, 2, 3]);
});

test("a burst is handled over several turns of the event loop", async () => {
  const handled: string[] = [];
  const scheduler = new FairScheduler<string>((item) => handled.push(item));
  for (let i = 0; i < 10 * BATCH_SIZE; i++) scheduler.submit("flood", "flood");
  scheduler.submit("other", "other");
  expect(handled).toHaveLength(BATCH_SIZE);
  while (handled.length <= 10 * BATCH_SIZE) await turn();
  expect(handled.indexOf("other")).toBe(BATCH_SIZE + 1);
});
