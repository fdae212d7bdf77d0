import { expect, spyOn, test } from "bun:test";
import { collectSmallHeap } from "./memory.ts";
import { runtime } from "./runtime.ts";

test.each([
  [50, 1],
  [1000, 0],
])("a heap of %d MiB is collected synchronously %d times", (mebibytes, collections) => {
  const usage = { ...process.memoryUsage(), heapUsed: mebibytes * 2 ** 20 };
  using _ = spyOn(process, "memoryUsage").mockReturnValue(usage);
  using collect = spyOn(runtime, "collectGarbage").mockImplementation(() => {});
  collectSmallHeap();
  expect(collect).toHaveBeenCalledTimes(collections);
});
