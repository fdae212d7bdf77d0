import { expect, test } from "bun:test";
import { SnapshotTrigger } from "./trigger.ts";

const MIB = 1024 * 1024;

test("64 MiB of entries make a snapshot due before --snapshot-count, unless the data is much larger", () => {
  const trigger = new SnapshotTrigger(10_000);
  trigger.recordEntry(63 * MIB);
  expect(trigger.isDue(1, MIB)).toBe(false);
  trigger.recordEntry(MIB);
  expect([trigger.isDue(2, MIB), trigger.isDue(2, 200 * MIB)]).toEqual([true, false]);
});

test("large values that all stay in the state need no snapshot until a compaction frees a third", () => {
  const trigger = new SnapshotTrigger(10);
  trigger.recordSnapshot(200 * MIB);
  for (let i = 0; i < 1000; i++) trigger.recordEntry(MIB);
  expect([1200, 810, 790].map((size) => trigger.isDue(1000, size * MIB))).toEqual([
    false,
    false,
    true,
  ]);
});

test("small entries make a snapshot due without a compaction, because they are slow to replay", () => {
  const trigger = new SnapshotTrigger(1000);
  for (let i = 0; i < 1000; i++) trigger.recordEntry(100);
  expect([trigger.isDue(999, 150_000), trigger.isDue(1000, 150_000)]).toEqual([false, true]);
});

test("a snapshot waits for a log of half the state's size, whatever it would save", () => {
  const trigger = new SnapshotTrigger(1);
  trigger.recordSnapshot(100 * MIB);
  trigger.recordEntry(MIB);
  expect([trigger.isDue(1, 3 * MIB), trigger.isDue(1, 2 * MIB)]).toEqual([false, true]);
});

test("a failed snapshot is due again after the interval, and one that succeeded is not", () => {
  const trigger = new SnapshotTrigger(10);
  trigger.recordEntry(100 * MIB);
  trigger.reset(5);
  trigger.recordEntry(MIB);
  expect([trigger.isDue(14, MIB), trigger.isDue(15, MIB)]).toEqual([false, true]);
  trigger.recordSnapshot(MIB);
  expect(trigger.isDue(15, MIB)).toBe(false);
});
