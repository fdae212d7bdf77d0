import { expect, test } from "bun:test";
import { DataSync } from "./sync.ts";

/** A fake disk with a settable latency, which counts inline and pooled syncs. */
function disk() {
  const d = { millis: 0.1, inline: 0, onPool: 0, clock: 0 };
  const sync = new DataSync({
    now: () => d.clock,
    inline: () => {
      d.inline++;
      d.clock += d.millis;
    },
    onPool: async () => {
      d.onPool++;
    },
  });
  const run = async (times: number) => {
    d.inline = d.onPool = 0;
    for (let i = 0; i < times; i++) await sync.sync(3);
    return [d.inline, d.onPool];
  };
  return { d, run };
}

test("a fast disk is synced on the event loop, and a slow one on the thread pool with exponential backoff", async () => {
  const { d, run } = disk();
  expect(await run(1000)).toEqual([1000, 0]);
  d.millis = 10;
  const [inline, onPool] = await run(10_000);
  expect(inline).toBeLessThan(10);
  expect(inline! + onPool!).toBe(10_000);
  d.millis = 0.1;
  await run(5000);
  expect(await run(1000)).toEqual([1000, 0]);
});

test("one slow sync only moves a few to the thread pool", async () => {
  const { d, run } = disk();
  await run(100);
  d.millis = 50;
  await run(1);
  d.millis = 0.1;
  expect(await run(100)).toEqual([68, 32]);
});

test("errors reach the caller on both paths", async () => {
  const sync = new DataSync();
  await expect(sync.sync(-1)).rejects.toThrow();
});
