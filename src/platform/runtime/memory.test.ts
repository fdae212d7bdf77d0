import { expect, test } from "bun:test";
import { IdleMemory } from "./memory.ts";

const MIB = 2 ** 20;
/** At which of so many looks memory is given back. */
const due = (memory: IdleMemory, looks: number, share: number, mib: number) =>
  Array.from({ length: looks }, (_, i) => i + 1).filter(() => memory.isDue(share, mib * MIB));

test("memory is given back after ten quiet seconds, and again only once the process has grown", () => {
  const memory = new IdleMemory();
  expect(due(memory, 1, 0.01, 140)).toEqual([]);
  expect(due(memory, 1, 0.5, 140)).toEqual([]);
  expect(due(memory, 20, 0.01, 140)).toEqual([2]);
  expect(due(memory, 20, 0.01, 110)).toEqual([]);
  expect(due(memory, 20, 0.01, 125)).toEqual([]);
  expect(due(memory, 20, 0.2, 140)).toEqual([]);
  expect(due(memory, 20, 0.01, 140)).toEqual([2]);
});

test("a large process is not held up for it", () => {
  expect(due(new IdleMemory(), 20, 0, 2000)).toEqual([]);
});
