import { expect, test } from "bun:test";
import { MemoryReleasePolicy, proportionalSetSize } from "./memory.ts";

const MIB = 2 ** 20;
/** Returns the numbers of the samples at which memory is released. */
const due = (memory: MemoryReleasePolicy, samples: number, share: number, mib: number) =>
  Array.from({ length: samples }, (_, i) => i + 1).filter(() =>
    memory.shouldRelease(share, mib * MIB),
  );

test("memory is released after ten idle seconds, and again only after the process has grown", () => {
  const memory = new MemoryReleasePolicy();
  expect(due(memory, 1, 0.01, 140)).toEqual([]);
  expect(due(memory, 1, 0.5, 140)).toEqual([]);
  expect(due(memory, 20, 0.01, 140)).toEqual([2]);
  expect(due(memory, 20, 0.01, 110)).toEqual([]);
  expect(due(memory, 20, 0.01, 125)).toEqual([]);
  expect(due(memory, 20, 0.2, 140)).toEqual([]);
  expect(due(memory, 20, 0.01, 140)).toEqual([2]);
});

test("a large process is not paused to release memory", () => {
  expect(due(new MemoryReleasePolicy(), 20, 0, 2000)).toEqual([]);
});

test("a large process does not read its PSS, for which the kernel walks all its pages", () => {
  expect(proportionalSetSize(4096 * MIB)).toBeUndefined();
  expect(proportionalSetSize(100 * MIB) !== undefined).toBe(process.platform === "linux");
});
