// How the log takes disk space and gives it back.
//
// @needs linux
import { afterEach, beforeEach, expect, test } from "bun:test";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { TestDisk } from "../testing/disk.ts";
import {
  entry,
  filled,
  KIB,
  MIB,
  open,
  segmentPaths,
  storedIndexes,
  writeBatches,
} from "./testing.ts";
import type { Wal } from "./wal.ts";

let disk: TestDisk;
let dir: string;
beforeEach(() => {
  disk = new TestDisk();
  dir = join(disk.dir, "wal");
});
afterEach(() => disk[Symbol.dispose]());

/** A new segment's header and first frame. */
const EMPTY = 128;
const hardState = { term: 1, vote: 0n, commit: 0 };

const sizes = (): number[] => segmentPaths(dir).map((path) => statSync(path).size);
const hasSpare = (): boolean => disk.list(dir).includes("spare.tmp");

/** Appends a frame of this size, for which the log wants 8 bytes more. */
const grow = (wal: Wal, bytes: number): Promise<void> =>
  wal.append([entry(wal.lastIndex + 1, filled(bytes - 56))]);

test.each([
  [3064, ["1-1.wal"]],
  [3072, ["1-1.wal", "2-2.wal"]],
])("after 1024 bytes of 4096, a frame of %d bytes leaves the segments %p", async (bytes, names) => {
  const { wal } = open(dir, { segmentBytes: 4096 });
  await grow(wal, 1024 - EMPTY);
  await grow(wal, bytes);
  expect(disk.list(dir)).toEqual(names);
});

test("a hard state counts towards the size of a segment", async () => {
  const { wal } = open(dir, { segmentBytes: 4096 });
  await grow(wal, 4096 - 56 - EMPTY);
  await wal.append([], hardState);
  expect(sizes()).toEqual([4096 - 56, 4096]);
});

test.each([
  [64, ["1-1.wal"]],
  [72, ["1-1.wal", "2-2.wal"]],
])("after a frame of %d bytes, one above the segment size leaves %p", async (bytes, names) => {
  const { wal } = open(dir, { segmentBytes: 4096 });
  await grow(wal, bytes);
  await grow(wal, 8192);
  expect([disk.list(dir), storedIndexes(dir)]).toEqual([names, [1, 2]]);
});

test.each([
  [2, ["1-1.wal", "2-4.wal", "3-7.wal"]],
  [3, ["2-4.wal", "3-7.wal"]],
  [5, ["2-4.wal", "3-7.wal"]],
  [6, ["3-7.wal"]],
  [99, ["3-7.wal"]],
])("a snapshot at %d keeps the segments %p", async (index, names) => {
  await writeBatches(dir, [3, 3, 3], { segmentBytes: 4096 });
  await open(dir).wal.removeSegmentsUpTo(index);
  expect(disk.list(dir)).toEqual(names);
});

test("the hard state outlives the segment in which it was written", async () => {
  const { wal } = open(dir, { segmentBytes: 4096 });
  const voted = { term: 3, vote: 22n, commit: 1 };
  await wal.append([entry(1, filled(3000))], voted);
  await grow(wal, 3000);
  await wal.removeSegmentsUpTo(1);
  wal.close();
  expect(disk.list(dir)).toEqual(["2-2.wal"]);
  expect(open(dir, { snapshotIndex: 1 }).wal.hardState).toEqual(voted);
});

test("the reserved space doubles when it is used up, and ends at the segment size", async () => {
  const { wal } = open(dir, { segmentBytes: 900 * KIB });
  disk.takeCalls();
  await grow(wal, 256 * KIB - EMPTY - 8);
  expect([sizes(), disk.takeCalls(["preallocate"])]).toEqual([[256 * KIB], []]);
  await grow(wal, 128 * KIB + 8);
  expect(sizes()).toEqual([512 * KIB - 8]);
  disk.takeCalls();
  await grow(wal, 64 * KIB);
  expect(disk.takeCalls(["preallocate"])).toEqual([]);
  await grow(wal, 64 * KIB);
  expect(sizes()).toEqual([896 * KIB]);
  await grow(wal, 384 * KIB);
  expect(sizes()).toEqual([900 * KIB]);
});

test("no more than 8 MiB are reserved ahead", async () => {
  const { wal } = open(dir, { segmentBytes: 32 * MIB, unsafeNoFsync: true });
  await grow(wal, 8 * MIB);
  await grow(wal, 64);
  expect(sizes()).toEqual([EMPTY + 16 * MIB]);
});

test("a reopened log reserves space again", async () => {
  open(dir).wal.close();
  await grow(open(dir).wal, 64);
  expect(sizes()).toEqual([EMPTY + 256 * KIB]);
});

test("a nearly full disk gives what it has, and a full one fails the append until it has space", async () => {
  disk.freeBytes = 5000;
  const { wal } = open(dir);
  expect(sizes()).toEqual([4096]);
  disk.freeBytes = 40 * KIB;
  await grow(wal, 8 * KIB);
  expect(sizes()).toEqual([EMPTY + 32 * KIB]);

  disk.takeCalls();
  const failure = await grow(wal, 40 * KIB).catch((error) => error);
  expect([failure.message, failure.isFatal, failure.noSpace]).toEqual([
    `write to ${segmentPaths(dir)[0]}: no space left on device`,
    false,
    true,
  ]);
  expect(disk.takeCalls()).toEqual([]);

  disk.freeBytes += 8;
  await grow(wal, 40 * KIB);
  expect(storedIndexes(dir)).toEqual([1, 2]);
});

test("no segment is begun on a full disk", async () => {
  const { wal } = open(dir, { segmentBytes: 4096 });
  await grow(wal, 3000);
  disk.freeBytes = 0;
  const failure = await grow(wal, 3000).catch((error) => error);
  expect(failure.message).toMatch(/^write to .*2\.wal: no space left on device$/);
  expect(failure.noSpace).toBe(true);
  expect([disk.list(dir), disk.openFiles]).toEqual([["1-1.wal"], ["1-1.wal"]]);
});

/** A log of 1 MiB segments whose spare segment is ready. */
async function openWithSpare(): Promise<Wal> {
  const { wal } = open(dir, { segmentBytes: MIB });
  await grow(wal, 300 * KIB);
  await wal.idle();
  disk.takeCalls();
  return wal;
}

test("the next segment is allocated with the first write, and filled once a quarter of this one is used", async () => {
  const { wal } = open(dir, { segmentBytes: MIB });
  await grow(wal, MIB / 4 - EMPTY);
  expect([hasSpare(), disk.openFiles.includes("spare.tmp")]).toEqual([true, false]);
  await wal.append([], hardState);
  expect(disk.openFiles).toContain("spare.tmp");
  wal.close();
  await wal.idle();
  expect([hasSpare(), disk.openFiles]).toEqual([false, []]);
});

test("the next segment is not filled while the frames are large, and is once they are small", async () => {
  const { wal } = open(dir, { segmentBytes: 32 * MIB });
  for (let i = 0; i < 9; i++) await grow(wal, MIB);
  expect([hasSpare(), disk.openFiles.includes("spare.tmp")]).toEqual([true, false]);
  for (let i = 0; i < 40 && !disk.openFiles.includes("spare.tmp"); i++) await grow(wal, KIB);
  expect(disk.openFiles).toContain("spare.tmp");
  wal.close();
  await wal.idle();
});

test.each([{ segmentBytes: MIB - 1 }, { segmentBytes: MIB, unsafeNoFsync: true }])(
  "no segment is prepared with %p",
  async (options) => {
    await grow(open(dir, options).wal, 300 * KIB);
    expect(hasSpare()).toBe(false);
  },
);

test("a prepared segment needs no further space, so the log rotates on a full disk", async () => {
  const wal = await openWithSpare();
  disk.freeBytes = 0;
  await grow(wal, 800 * KIB);
  expect(disk.takeCalls(["sync", "rename"]).slice(0, 3)).toEqual([
    "sync spare.tmp",
    "rename spare.tmp to 2-2.wal",
    "sync wal",
  ]);
  expect(readFileSync(segmentPaths(dir)[1]!)).toHaveLength(MIB);
  wal.close();
  await wal.idle();
  expect(storedIndexes(dir)).toEqual([1, 2]);
});

test("on a full disk the log continues in its reserve, which no other program can take meanwhile", async () => {
  const { wal } = open(dir, { segmentBytes: MIB });
  await grow(wal, KIB);
  disk.freeBytes = 0;
  await grow(wal, 200 * KIB);
  expect(wal.reserveLeftAfter(0)).toBe(1);
  await grow(wal, MIB / 4 - EMPTY);
  expect([sizes().at(-1), wal.reserveLeftAfter(MIB / 4)]).toEqual([MIB, 1 / 2]);
  expect(wal.reserveLeftAfter(MIB)).toBe(0);
  disk.freeBytes = MIB;
  expect([wal.reserveLeftAfter(MIB), hasSpare()]).toEqual([1, true]);
  wal.close();
  expect(storedIndexes(dir)).toEqual([1, 2, 3]);
});

test("a segment that is taken while it is being filled keeps what is written to it", async () => {
  const { wal } = open(dir, { segmentBytes: 4 * MIB });
  await grow(wal, 2 * MIB);
  disk.freeBytes = 0;
  await grow(wal, 3 * MIB);
  await wal.idle();
  wal.close();
  expect(storedIndexes(dir)).toEqual([1, 2]);
});
