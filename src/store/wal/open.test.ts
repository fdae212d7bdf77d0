// What opening a log finds: its records, a torn write, or a loss.
import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { copyBytes } from "../../platform/bytes.ts";
import { TestDisk } from "../testing/disk.ts";
import { crc32c } from "./crc32c.ts";
import { EndMarkWriter, type LogEnd, readEndMark } from "./end-mark.ts";
import {
  BASE_RECORD,
  type Entry,
  encodeFrame,
  encodeSegmentHeader,
  IncompleteLog,
} from "./format.ts";
import type { LogVisitor } from "./read.ts";
import { listSegments, segmentAt } from "./segments.ts";
import { entry, filled, identity, open, storedIndexes } from "./testing.ts";
import { Wal } from "./wal.ts";

let disk: TestDisk;
let dir: string;
let endMark: string;
beforeEach(() => {
  disk = new TestDisk();
  dir = join(disk.dir, "wal");
  endMark = join(disk.dir, "log-end");
  mkdirSync(dir);
});
afterEach(() => disk[Symbol.dispose]());

interface SegmentSpec {
  number: number;
  firstIndex: number;
  /** Default: the segment's number, which fits if each segment has one frame. */
  firstFrame?: number;
  version?: number;
}

/** Writes a segment with a frame for each list of indexes. A frame of one entry has 64 bytes. */
function writeSegment(spec: SegmentSpec, ...frames: number[][]): string {
  const { number, firstIndex, firstFrame = number, version = 2 } = spec;
  const header = Buffer.from(
    encodeSegmentHeader({ ...identity, segment: number, firstFrame, firstIndex }),
  );
  header.writeUInt32LE(version, 8);
  header.writeUInt32LE(crc32c(header, 16, 64, crc32c(header, 8, 12)), 12);
  const encoded = frames.map((indexes, i) => {
    const entries = indexes.map((index) => entry(index));
    return copyBytes(encodeFrame(firstFrame + i, entries));
  });
  const { path } = segmentAt(dir, number, firstIndex);
  writeFileSync(path, Buffer.concat([header, ...encoded]));
  return path;
}

function writeEndMark({ frame, index, ...owner }: LogEnd): void {
  const writer = new EndMarkWriter(endMark, owner);
  writer.write(frame, index);
  writer.close(false);
}

/** The calls that a visitor gets after the identity. */
function visits(snapshotIndex: number): string[] {
  const calls: string[] = [];
  const visit: LogVisitor = {
    identity: ({ clusterId, memberId }) => calls.push(`member ${memberId} of ${clusterId}`),
    entry: ({ index }) => calls.push(`entry ${index}`),
    hardState() {},
    truncate: (from) => calls.push(`truncate ${from}`),
  };
  open(dir, { snapshotIndex, visit }).wal.close();
  expect(calls.shift()).toBe("member 22 of 11");
  return calls;
}

test("a log exists once its directory has a segment", () => {
  writeFileSync(join(dir, "notes.wal"), "");
  expect([Wal.exists(join(dir, "absent")), Wal.exists(dir)]).toEqual([false, false]);
  open(dir);
  expect(Wal.exists(dir)).toBe(true);
});

test("a new log starts empty", () => {
  const { wal } = open(dir);
  expect([wal.identity, wal.version, wal.lastIndex, wal.truncated, wal.hardState]).toEqual([
    identity,
    2,
    0,
    undefined,
    { term: 0, vote: 0n, commit: 0 },
  ]);
});

test("a new cluster's log starts with its base record and hard state", async () => {
  const base: Entry = { index: 1, term: 1, type: BASE_RECORD, data: filled(5) };
  const hardState = { term: 1, vote: 0n, commit: 1 };
  const { wal } = open(dir, { create: () => ({ ...identity, base, hardState }) });
  expect([wal.lastIndex, wal.hardState]).toEqual([1, hardState]);
  await wal.append([entry(2)]);
  wal.close();
  const reopened = open(dir, { create: () => expect.unreachable() });
  expect(reopened.entries).toEqual([base, entry(2)]);
  expect(reopened.wal.hardState).toEqual(hardState);
});

test("a new log continues after the snapshot", () => {
  const { wal } = open(dir, { snapshotIndex: 8 });
  expect([wal.lastIndex, disk.list(dir)]).toEqual([8, ["1-9.wal"]]);
});

test("opening removes temporary files, and no others", () => {
  writeSegment({ number: 1, firstIndex: 1 }, [1]);
  for (const name of ["2-2.wal.tmp", "tail.broken"]) writeFileSync(join(dir, name), "x");
  expect(storedIndexes(dir)).toEqual([1]);
  expect(disk.list(dir)).toEqual(["1-1.wal", "tail.broken"]);
});

test("segments are listed by their hexadecimal numbers, without the files beside them", () => {
  const paths = [16, 9, 10].map((number) => writeSegment({ number, firstIndex: 100 - number }));
  for (const suffix of [".tmp", ".64-1f.broken"]) writeFileSync(paths[0] + suffix, "");
  expect(listSegments(dir)).toEqual([
    { number: 9, path: paths[1]! },
    { number: 10, path: paths[2]! },
    { number: 16, path: paths[0]! },
  ]);
});

test("only the entries after the snapshot are visited", () => {
  writeSegment({ number: 1, firstIndex: 1 }, [1, 2, 3]);
  writeSegment({ number: 2, firstIndex: 4 }, [4]);
  expect(visits(2)).toEqual(["entry 3", "entry 4"]);
});

test("a segment discards the entries from its first index on", () => {
  writeSegment({ number: 1, firstIndex: 1 }, [1, 2]);
  writeSegment({ number: 2, firstIndex: 2 }, []);
  expect(visits(0)).toEqual(["entry 1", "entry 2", "truncate 2"]);
  expect(open(dir).wal.lastIndex).toBe(1);
});

test("an overwritten entry that the snapshot covers still discards those after it", () => {
  writeSegment({ number: 1, firstIndex: 1 }, [1, 2, 3, 4], [2, 3]);
  expect(visits(3)).toEqual(["entry 4", "truncate 4"]);
});

test.each([
  [2, ["1-1.wal"]],
  [3, ["2-4.wal"]],
])("a log that ends at 2 is reset only if the snapshot, at %d, is ahead", (snapshotIndex, left) => {
  writeSegment({ number: 1, firstIndex: 1 }, [1, 2]);
  const { wal } = open(dir, { snapshotIndex });
  expect([wal.lastIndex, disk.list(dir)]).toEqual([snapshotIndex, left]);
});

test("a gap between segments is accepted only if the snapshot covers it", () => {
  writeSegment({ number: 1, firstIndex: 1 }, [1, 2]);
  writeSegment({ number: 2, firstIndex: 6 }, [6]);
  expect(() => open(dir, { snapshotIndex: 1 })).toThrow(
    `${dir}: entries 3 to 5 are missing; the newest snapshot is at 1`,
  );
  expect(() => open(dir, { snapshotIndex: 4 })).toThrow("entries 5 to 5 are missing");
  expect(() => open(dir, { snapshotIndex: 4 })).toThrow(IncompleteLog);
  expect(storedIndexes(dir, { snapshotIndex: 5 })).toEqual([6]);
});

test("a gap within a segment is corrupt", () => {
  const path = writeSegment({ number: 1, firstIndex: 1 }, [1], [3]);
  expect(() => open(dir)).toThrow(`${path}: corrupt at offset 0: entry 3 follows entry 1`);
});

test("a segment under another's name is corrupt", () => {
  const path = writeSegment({ number: 1, firstIndex: 1 }, [1]);
  const copy = segmentAt(dir, 2, 2).path;
  writeFileSync(copy, readFileSync(path));
  expect(() => open(dir)).toThrow(`${copy}: corrupt at offset 16: says it is segment 1`);
});

test("a missing segment is named", () => {
  writeSegment({ number: 4, firstIndex: 1 }, [1]);
  const path = writeSegment({ number: 7, firstFrame: 5, firstIndex: 2 }, [2]);
  expect(() => open(dir)).toThrow(`${path}: segment 5 before it is missing`);
});

test("an earlier segment that has lost a whole frame is corrupt, even if no entry is missing", () => {
  const path = writeSegment({ number: 1, firstIndex: 1 }, [1]);
  writeSegment({ number: 2, firstFrame: 3, firstIndex: 2 }, [2]);
  expect(() => open(dir)).toThrow(
    `${path}: corrupt at offset 128: ends before frame 3, with which the next segment starts`,
  );
});

test("only the last segment may end in a torn write", () => {
  const path = writeSegment({ number: 1, firstIndex: 1 }, [1], [2]);
  truncateSync(path, 170);
  writeSegment({ number: 2, firstIndex: 2 }, [2]);
  expect(() => open(dir)).toThrow(`${path}: corrupt at offset 128: checksum of the frame`);
});

test("a log of format 1 goes on in one new segment, and has that version until the old one is released", async () => {
  writeSegment({ number: 1, firstIndex: 1, version: 1 }, [1]);
  open(dir).wal.close();
  const { wal } = open(dir);
  expect([wal.version, disk.list(dir)]).toEqual([1, ["1-1.wal", "2-2.wal"]]);
  await wal.removeSegmentsUpTo(1);
  wal.close();
  expect(open(dir, { snapshotIndex: 1 }).wal.version).toBe(2);
});

/** Writes a log whose second frame, at offset 128, lacks its last bytes. */
function writeTornLog(): { path: string; tail: Buffer<ArrayBuffer> } {
  const path = writeSegment({ number: 1, firstIndex: 1 }, [1], [2]);
  truncateSync(path, 185);
  return { path, tail: readFileSync(path).subarray(128) };
}

test("a torn write is copied to a durable file before it is cut off", () => {
  const { path, tail } = writeTornLog();
  const { wal } = open(dir);
  const copy = `${path}.128-${crc32c(tail).toString(16)}.broken`;
  expect(wal.truncated).toEqual({ file: path, offset: 128, copy });
  expect(readFileSync(copy)).toEqual(tail);
  expect([statSync(path).size, statSync(copy).mode & 0o777]).toEqual([128, 0o600]);
  expect(disk.takeCalls().slice(-3)).toEqual(["sync wal", "truncate 1-1.wal", "sync 1-1.wal"]);
});

function failCopy(code: string): void {
  disk.beforeCall = (call) => {
    if (call.includes(".broken") && call.startsWith("open")) disk.failOnce(call, code);
  };
}

test("a torn write is cut off without a copy if the disk is full", () => {
  const { path } = writeTornLog();
  failCopy("ENOSPC");
  expect(open(dir).wal.truncated).toEqual({ file: path, offset: 128, copy: undefined });
});

test("a torn write stays if its copy fails for another reason", () => {
  const { path } = writeTornLog();
  failCopy("EIO");
  expect(() => open(dir)).toThrow("EIO");
  expect(statSync(path).size).toBe(185);
});

test.each<[Partial<LogEnd>, string]>([
  [{ frame: 2, index: 3 }, "lost its end: entries 2 to 3 were written, and are missing"],
  [{ frame: 3, index: 1 }, "lost its end: its last 2 writes are missing"],
  [{ memberId: 0x1fn }, "belongs to member 16, but the data directory to member 1f"],
  [{ clusterId: 12n }, "belongs to member 16, but the data directory to member 16"],
])("a log that does not fit the end mark %p is refused, and left as it is", (change, message) => {
  const { path } = writeTornLog();
  const mark = { ...identity, frame: 1, index: 1, ...change };
  writeEndMark(mark);
  expect(() => open(dir, { endMark })).toThrow(IncompleteLog);
  expect(() => open(dir, { endMark })).toThrow(message);
  expect([statSync(path).size, readEndMark(endMark)]).toEqual([185, mark]);
});

test.each([
  ["is at the log's end", 2, 2],
  ["is behind the log", 1, 1],
  ["is at entries that were overwritten since", 1, 9],
])("an end mark that %s is accepted, and moved to the end", (_, frame, index) => {
  writeSegment({ number: 1, firstIndex: 1 }, [1], [2]);
  writeEndMark({ ...identity, frame, index });
  open(dir, { endMark });
  expect(readEndMark(endMark)).toEqual({ ...identity, frame: 2, index: 2 });
});

test("an end mark that is missing, short or damaged says nothing", () => {
  writeEndMark({ ...identity, frame: 2 ** 33, index: 2 ** 34 });
  const bytes = readFileSync(endMark);
  const damaged = [0, 47].map((length): Uint8Array => bytes.subarray(0, length));
  for (let at = 8; at < bytes.length; at++) damaged.push(bytes.with(at, bytes[at]! ^ 1));
  for (const content of damaged) {
    writeFileSync(endMark, content);
    expect(readEndMark(endMark)).toBeUndefined();
  }
  rmSync(endMark);
  expect(readEndMark(endMark)).toBeUndefined();
});

test("an end mark of a newer format is refused", () => {
  writeEndMark({ ...identity, frame: 1, index: 1 });
  const bytes = readFileSync(endMark);
  bytes.writeUInt32LE(2, 8);
  bytes.writeUInt32LE(crc32c(bytes, 16, 48, crc32c(bytes, 8, 12)), 12);
  writeFileSync(endMark, bytes);
  expect(() => readEndMark(endMark)).toThrow("(format 2, this one reads up to 1)");
});
