import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { nextTurn } from "../../platform/time/timers.ts";
import { until } from "../../testing/until.ts";
import { TestDisk } from "../testing/disk.ts";
import { crc32c } from "./crc32c.ts";
import { CorruptFile, type Entry, FRAME_HEADER_SIZE, SEGMENT_HEADER_SIZE } from "./format.ts";
import { DirectoryLocked, lockDirectory } from "./lock.ts";
import { SpareSegment } from "./spare.ts";
import { entry, filled, identity, MIB, open, writeBatches } from "./testing.ts";
import type { Wal, WalError } from "./wal.ts";

let disk: TestDisk;
beforeEach(() => {
  disk = new TestDisk();
});
afterEach(() => disk[Symbol.dispose]());

const tempDirectory = () => mkdtempSync(join(disk.dir, "wal-"));
const files = (dir: string) => readdirSync(dir).sort();

/** Writes batches of 1 KB entries, and returns the log's directory. */
async function written(batches: readonly number[], segmentBytes?: number): Promise<string> {
  const dir = tempDirectory();
  await writeBatches(dir, batches, { segmentBytes });
  return dir;
}

test("CRC-32C matches the standard check value", () => {
  expect(crc32c(new TextEncoder().encode("123456789"))).toBe(0xe3069283);
  const bytes = new TextEncoder().encode("in two parts, the same");
  expect(crc32c(bytes, 5, undefined, crc32c(bytes, 0, 5))).toBe(crc32c(bytes));
});

test("entries of any size, the identity and the hard state round-trip", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.array(fc.uint8Array({ maxLength: 5000 }), { maxLength: 5 }), { maxLength: 10 }),
      fc.integer({ min: 4096, max: 20_000 }),
      async (batches, segmentBytes) => {
        const dir = tempDirectory();
        const first = open(dir, { segmentBytes });
        let index = 0;
        const all: Entry[] = [];
        for (const [term, batch] of batches.entries()) {
          const entries = batch.map((data) => entry(++index, data, term));
          await first.wal.append(entries, { term, vote: 22n, commit: index });
          all.push(...entries);
        }
        first.wal.close();
        const second = open(dir, { segmentBytes });
        expect(second.entries).toEqual(all);
        expect(second.wal.identity).toEqual(identity);
        expect(second.wal.lastIndex).toBe(index);
        if (batches.length > 0)
          expect(second.wal.hardState).toEqual({
            term: batches.length - 1,
            vote: 22n,
            commit: index,
          });
        await second.wal.append([entry(index + 1, filled(10))]);
        second.wal.close();
        const third = open(dir, { segmentBytes });
        expect(third.entries).toHaveLength(all.length + 1);
        third.wal.close();
        rmSync(dir, { recursive: true });
      },
    ),
    { numRuns: 40 },
  );
});

test("a segment truncated at any offset keeps all batches before that offset", async () => {
  const batches = [1, 3, 1, 2, 1];
  const dir = await written(batches);
  const path = join(dir, files(dir)[0]!);
  const contents = readFileSync(path);
  for (let size = SEGMENT_HEADER_SIZE; size <= contents.length; size += 97) {
    writeFileSync(path, contents);
    truncateSync(path, size);
    const { wal, entries } = open(dir);
    const survived = entries.length;
    const sums = batches.map((_, i) => batches.slice(0, i + 1).reduce((a, b) => a + b, 0));
    expect([0, ...sums]).toContain(survived);
    expect(entries.map((e) => e.index)).toEqual(Array.from({ length: survived }, (_, i) => i + 1));
    await wal.append([entry(survived + 1, filled(100))]);
    wal.close();
    const reopened = open(dir);
    expect(reopened.entries).toHaveLength(survived + 1);
    reopened.wal.close();
  }
});

test("a write of which some sectors never reached the disk is cut off (etcd#15069)", async () => {
  const dir = await written([1, 8]);
  const path = join(dir, files(dir)[0]!);
  const bytes = readFileSync(path);
  // The second batch is 8 KB; its middle was not written.
  bytes.fill(0, 4096, 6144);
  writeFileSync(path, bytes);
  const { wal, entries } = open(dir);
  expect(entries).toHaveLength(1);
  expect(wal.truncated).toMatchObject({ file: path });
  wal.close();
});

test("a flipped bit anywhere in acknowledged data is rejected, with the file and offset", async () => {
  const dir = await written([1, 2, 1]);
  const path = join(dir, files(dir)[0]!);
  const contents = readFileSync(path);
  await fc.assert(
    fc.property(
      fc.integer({ min: 0, max: contents.length - 1 }),
      fc.integer({ min: 0, max: 7 }),
      (at, bit) => {
        const damaged = Buffer.from(contents);
        damaged[at]! ^= 1 << bit;
        writeFileSync(path, damaged);
        let error: unknown;
        try {
          open(dir).wal.close();
        } catch (e) {
          error = e;
        }
        expect(error).toBeInstanceOf(CorruptFile);
        const { file, offset, message } = error as CorruptFile;
        expect(file).toBe(path);
        expect(offset).toBeLessThanOrEqual(at);
        expect(message).toContain(`${path}: corrupt at offset ${offset}`);
      },
    ),
    { numRuns: 500 },
  );
});

test("a zeroed page in the middle is damage, not a torn tail", async () => {
  const dir = await written([1, 1, 1, 1, 1, 1, 1, 1, 1, 1]);
  const path = join(dir, files(dir)[0]!);
  const bytes = readFileSync(path);
  bytes.fill(0, 4096, 8192);
  writeFileSync(path, bytes);
  expect(() => open(dir)).toThrow(CorruptFile);
});

test("a missing segment, a truncated earlier segment and a newer format are rejected", async () => {
  const dir = await written([1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1], 4096);
  const names = files(dir);
  expect(names.length).toBeGreaterThan(3);
  const second = join(dir, names[1]!);
  const kept = readFileSync(second);
  rmSync(second);
  expect(() => open(dir)).toThrow("segment 2 before it is missing");
  writeFileSync(second, kept.subarray(0, kept.length - FRAME_HEADER_SIZE));
  expect(() => open(dir)).toThrow(CorruptFile);
  writeFileSync(second, kept);
  open(dir).wal.close();
  expect(() => open(dir).wal.close()).not.toThrow();
});

test("segments are released once a snapshot covers them, and not before", async () => {
  const dir = await written([1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1], 4096);
  const before = files(dir).length;
  const { wal } = open(dir, { segmentBytes: 4096 });
  await wal.removeSegmentsUpTo(0);
  expect(files(dir)).toHaveLength(before);
  await wal.removeSegmentsUpTo(6);
  expect(files(dir).length).toBeLessThan(before);
  wal.close();
  const { wal: reopened, entries } = open(dir, { snapshotIndex: 6 });
  expect(entries.map((e) => e.index)).toEqual([7, 8, 9, 10, 11, 12]);
  reopened.close();
  expect(() => open(dir, { snapshotIndex: 0 })).toThrow(/entries 1 to \d+ are missing/);
});

test("a new leader's entries overwrite the log from their index on, across segments and snapshots", async () => {
  await fc.assert(
    fc.property(
      fc.array(
        fc.record({
          back: fc.nat(6),
          n: fc.integer({ min: 1, max: 5 }),
          size: fc.nat(1500),
          restart: fc.boolean(),
        }),
        {
          maxLength: 14,
        },
      ),
      fc.nat(12),
      async (writes, snapshot) => {
        const dir = tempDirectory();
        const { wal } = open(dir, { segmentBytes: 4096 });
        let log: Entry[] = [];
        let base = 0;
        for (const [i, { back, n, size, restart }] of writes.entries()) {
          const term = i + 1;
          if (restart && back === 0) {
            // The leader's snapshot may be beyond the end of this log or in the middle of it.
            base = Math.max(base + 1, wal.lastIndex - 2 + (n % 4));
            wal.resetToSnapshot(base, { term, vote: 0n, commit: base });
            log = [];
            continue;
          }
          const first = Math.max(base + 1, wal.lastIndex + 1 - back);
          const entries = Array.from(
            { length: n },
            (_, j): Entry => ({
              index: first + j,
              term,
              type: (j % 3) as Entry["type"],
              data: filled(size, term),
            }),
          );
          await wal.append(entries, { term, vote: 0n, commit: base });
          log = [...log.filter((e) => e.index < first), ...entries];
        }
        wal.close();
        const snapshotIndex = Math.max(base, Math.min(snapshot, log.at(-1)?.index ?? base));
        const reopened = open(dir, { snapshotIndex });
        expect(reopened.entries).toEqual(log.filter((e) => e.index > snapshotIndex));
        expect(reopened.wal.lastIndex).toBe(log.at(-1)?.index ?? base);
        reopened.wal.close();
        rmSync(dir, { recursive: true });
      },
    ),
    { numRuns: 30 },
  );
});

test("the log continues from a snapshot that was installed just before a crash", async () => {
  const dir = await written([1, 2, 1], 4096);
  const { wal, entries } = open(dir, { snapshotIndex: 50 });
  expect([entries, wal.lastIndex]).toEqual([[], 50]);
  await wal.append([entry(51, filled(10), 7)], { term: 7, vote: 1n, commit: 50 });
  wal.close();
  const reopened = open(dir, { snapshotIndex: 50 });
  expect(reopened.entries.map((e) => [e.index, e.term])).toEqual([[51, 7]]);
  expect(reopened.wal.hardState).toEqual({ term: 7, vote: 1n, commit: 50 });
  reopened.wal.close();
});

test("the format before this one is still read", async () => {
  const dir = await written([2, 1]);
  const path = join(dir, files(dir)[0]!);
  const bytes = readFileSync(path);
  bytes.writeUInt32LE(1, 8);
  bytes.writeUInt32LE(crc32c(bytes, 16, SEGMENT_HEADER_SIZE, crc32c(bytes, 8, 12)), 12);
  writeFileSync(path, bytes);
  const { wal, entries } = open(dir);
  expect(entries).toHaveLength(3);
  // New writes go into a new segment with the current format.
  expect(files(dir)).toHaveLength(2);
  wal.close();
  open(dir).wal.close();
  rmSync(join(dir, files(dir)[1]!));
  bytes.writeUInt32LE(3, 8);
  bytes.writeUInt32LE(crc32c(bytes, 16, SEGMENT_HEADER_SIZE, crc32c(bytes, 8, 12)), 12);
  writeFileSync(path, bytes);
  expect(() => open(dir)).toThrow(
    "written by a newer version of kubun (format 3, this one reads up to 2)",
  );
});

test("all writes fail after a failed fdatasync", async () => {
  const dir = tempDirectory();
  let broken = false;
  const { wal } = open(dir, {
    sync: () =>
      broken ? Promise.reject(Object.assign(new Error("EIO"), { code: "EIO" })) : Promise.resolve(),
  });
  await wal.append([entry(1, filled(10))]);
  broken = true;
  const failure = (await wal.append([entry(2, filled(10))]).catch((e: unknown) => e)) as WalError;
  expect([failure.isFatal, failure.noSpace]).toEqual([true, false]);
  broken = false;
  expect(await wal.append([entry(2, filled(10))]).catch((e: unknown) => e)).toBe(failure);
  expect(wal.lastIndex).toBe(1);
  wal.close();
  const reopened = open(dir);
  expect(reopened.entries[0]).toMatchObject({ index: 1 });
  reopened.wal.close();
});

test("without fsync no write waits for the disk, and all of them are read back", async () => {
  const dir = tempDirectory();
  let syncs = 0;
  const count = async () => void syncs++;
  const { wal } = open(dir, {
    unsafeNoFsync: true,
    segmentBytes: 2048,
    sync: count,
    onSync: count,
  });
  for (let index = 1; index <= 5; index++) await wal.append([entry(index, filled(1000, index))]);
  wal.close();
  expect(syncs).toBe(0);
  expect(files(dir).length).toBeGreaterThan(1);
  const { wal: reopened, entries } = open(dir, { unsafeNoFsync: true });
  reopened.close();
  expect(entries.map((e) => [e.index, e.data[0]])).toEqual([1, 2, 3, 4, 5].map((i) => [i, i]));
});

test("a clean close releases the preallocated space", async () => {
  const dir = await written([1]);
  expect(statSync(join(dir, files(dir)[0]!)).size).toBeLessThan(2000);
});

test("a directory is locked by one process at a time", () => {
  const dir = tempDirectory();
  const lock = lockDirectory(dir);
  expect(() => lockDirectory(dir)).toThrow(DirectoryLocked);
  expect(() => lockDirectory(dir)).toThrow(`in use by process ${process.pid}`);
  lock.release();
  lockDirectory(dir).release();
});

test("a frame's hard state is visited after its entries", async () => {
  const dir = tempDirectory();
  const { wal } = open(dir);
  await wal.append([entry(1, filled(1)), entry(2, filled(1)), entry(3, filled(1))], {
    term: 1,
    vote: 1n,
    commit: 1,
  });
  await wal.append([entry(2, filled(1), 2)], { term: 2, vote: 1n, commit: 2 });
  wal.close();
  const visited: string[] = [];
  const visit = {
    entry: (e: Entry) => void visited.push(`entry ${e.index} of term ${e.term}`),
    hardState: (state: { commit: number }) => void visited.push(`committed ${state.commit}`),
    truncate: () => {},
  };
  open(dir, { visit }).wal.close();
  expect(visited).toEqual([
    "committed 0",
    ...["entry 1 of term 1", "entry 2 of term 1", "entry 3 of term 1", "committed 1"],
    ...["entry 2 of term 2", "committed 2"],
  ]);
});

const spares = (dir: string) => files(dir).filter((name) => name.endsWith(".spare.tmp"));

/** Appends until the log has this many more segments. */
async function fill(wal: Wal, dir: string, segments: number): Promise<void> {
  const before = files(dir).filter((name) => name.endsWith(".wal")).length;
  while (files(dir).filter((name) => name.endsWith(".wal")).length < before + segments) {
    await wal.append([entry(wal.lastIndex + 1, filled(50_000))]);
    await nextTurn();
  }
}

test("preallocated segments are read back after a clean close and after a crash", async () => {
  const dir = tempDirectory();
  const { wal } = open(dir, { segmentBytes: MIB });
  await fill(wal, dir, 2);
  // The log does not wait for the preallocation. Only a preallocated segment starts with its full
  // size.
  const newest = await until("a preallocated segment", async () => {
    await fill(wal, dir, 1);
    const name = files(dir).findLast((file) => file.endsWith(".wal"))!;
    return statSync(join(dir, name)).size === MIB && name;
  });
  const last = wal.lastIndex;
  const killed = tempDirectory();
  for (const name of files(dir)) writeFileSync(join(killed, name), readFileSync(join(dir, name)));
  const wals = [open(killed, { segmentBytes: MIB })];
  expect(spares(killed)).toEqual([]);
  wal.close();
  expect(spares(dir)).toEqual([]);
  expect(statSync(join(dir, newest)).size).toBeLessThan(MIB);
  wals.push(open(dir, { segmentBytes: MIB }));
  for (const reopened of wals) {
    expect(reopened.entries.map((e) => e.index)).toEqual(
      Array.from({ length: last }, (_, i) => i + 1),
    );
    expect(reopened.wal.truncated).toBeUndefined();
    await reopened.wal.append([entry(last + 1, filled(10))]);
    reopened.wal.close();
    await reopened.wal.idle();
  }
  await wal.idle();
});

test("a preallocated segment can be discarded while it is filled, and none is created on a nearly full disk", async () => {
  const dir = tempDirectory();
  const spare = new SpareSegment(dir, MIB);
  spare.allocate();
  expect(spares(dir).map((name) => statSync(join(dir, name)).size)).toEqual([MIB]);
  spare.fill();
  expect(spare.take()).toBeUndefined();
  spare.discard();
  expect(spares(dir)).toEqual([]);
  await spare.idle();
  expect(disk.openFiles).toEqual([]);
  const huge = new SpareSegment(dir, 2 ** 50);
  huge.allocate();
  expect([spares(dir), huge.isUsedUp]).toEqual([[], false]);
});

test("a write to a deleted log is not acknowledged", async () => {
  const dir = tempDirectory();
  const { wal } = open(dir);
  await wal.append([entry(1, filled(8))]);
  for (const name of files(dir)) rmSync(join(dir, name));
  await expect(wal.append([entry(2, filled(8))])).rejects.toMatchObject({
    isFatal: true,
    message: expect.stringContaining("was deleted"),
  });
  wal.close();
});
