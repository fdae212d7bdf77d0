import { afterEach, beforeEach, expect, mock, spyOn, test } from "bun:test";
import { mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { nextTurn } from "../../platform/time/timers.ts";
import { MemberMetrics } from "../model/metrics.ts";
import { TestDisk } from "../testing/disk.ts";
import { crc32c } from "../wal/crc32c.ts";
import { CorruptFile } from "../wal/format.ts";
import {
  newestSnapshot,
  partialSnapshotPath,
  readSnapshot,
  receivedPath,
  removeOlderSnapshots,
  snapshotIdOf,
  snapshotPath,
  verifySnapshot,
  writeSnapshot,
} from "./file.ts";

let disk: TestDisk;
let dir: string;
let path: string;
const id = { term: 2, index: 26 };
beforeEach(() => {
  disk = new TestDisk();
  dir = join(disk.dir, "snap");
  path = snapshotPath(dir, id);
  mkdirSync(dir);
});
afterEach(() => disk[Symbol.dispose]());

const u32 = (n: number) => new Uint8Array(Uint32Array.of(n).buffer);

function header(version: number): Buffer {
  const start = Buffer.concat([Buffer.from("kubunsnp"), u32(version)]);
  return Buffer.concat([start, u32(crc32c(start))]);
}

function chunk(cbor: string): Buffer {
  const body = Buffer.from(cbor, "hex");
  return Buffer.concat([u32(body.length), u32(crc32c(body)), body]);
}

/** `{ a: bytes }` in 14 bytes. */
const first = chunk("a16161420102");
/** `{ end: count }` in 14 bytes. */
const end = (count: number) => chunk(`a163656e640${count}`);
const whole = Buffer.concat([header(3), first, end(1)]);
const chunks = [{ a: Uint8Array.of(1, 2) }];

async function read(content: Uint8Array): Promise<unknown[]> {
  writeFileSync(path, content);
  const found: unknown[] = [];
  await readSnapshot(path, (value) => void found.push(value));
  return found;
}

const touch = (...paths: string[]) => {
  for (const file of paths) writeFileSync(file, "");
};

test("a snapshot's name has its term and index", () => {
  expect(basename(path)).toBe("0000000000000002-000000000000001a.snap");
  expect(snapshotIdOf(basename(path))).toEqual(id);
  for (const other of [`${path}.tmp`, receivedPath(dir, id), partialSnapshotPath(dir), "db"])
    expect(snapshotIdOf(basename(other))).toBeUndefined();
  expect(partialSnapshotPath(dir)).not.toBe(partialSnapshotPath(dir));
});

test("a snapshot is written in format 3 for its owner only, also by partial writes", async () => {
  disk.maxWriteBytes = 5;
  expect(await writeSnapshot(dir, id, chunks)).toBe(path);
  expect(readFileSync(path)).toEqual(whole);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test("a snapshot is synced, then renamed, and then its directory is synced", async () => {
  await writeSnapshot(dir, id, chunks);
  expect(disk.takeCalls()).toEqual([
    "write 2-1a.snap.tmp",
    "sync 2-1a.snap.tmp",
    "rename 2-1a.snap.tmp to 2-1a.snap",
    "sync snap",
  ]);
  expect(disk.openFiles).toEqual([]);
});

test("a large snapshot is synced every 8 MiB, so that the WAL's syncs never wait for more", async () => {
  await writeSnapshot(dir, id, Array(5).fill({ a: new Uint8Array(4 * 2 ** 20) }));
  expect(disk.takeCalls(["sync"])).toEqual([...Array(3).fill("sync 2-1a.snap.tmp"), "sync snap"]);
});

test.each(["write", "sync"])("a failed %s leaves only the earlier file", async (call) => {
  writeFileSync(path, "earlier");
  disk.failOnce(`${call} 2-1a.snap.tmp`, "ENOSPC");
  await expect(writeSnapshot(dir, id, chunks)).rejects.toMatchObject({ code: "ENOSPC" });
  expect([disk.list(dir), disk.openFiles]).toEqual([["2-1a.snap"], []]);
  expect(readFileSync(path, "utf8")).toBe("earlier");
});

test("other work runs between chunks, and counts as neither encoding nor syncing", async () => {
  let time = 1000;
  using _ = spyOn(performance, "now").mockImplementation(() => time);
  const otherWork = mock(() => {
    time += 60_000;
  });
  function* slowChunks() {
    for (const turns of [0, 1]) {
      expect(otherWork).toHaveBeenCalledTimes(turns);
      setImmediate(otherWork);
      time += 250;
      yield {};
    }
  }
  disk.beforeCall = (call) => {
    if (call.endsWith(".tmp")) time += call.startsWith("sync") ? 2000 : 1;
  };
  const metrics = new MemberMetrics();
  await writeSnapshot(dir, id, slowChunks(), metrics);
  expect([metrics.snapMarshalling.series().sum, metrics.snapFsync.series().sum]).toEqual([0.5, 2]);
});

test.each([1, 2, 3])("the chunks of a snapshot of format %d are read", async (version) => {
  const nullAndNumber = [chunk("f6"), chunk("07")];
  expect(await read(Buffer.concat([header(version), first, ...nullAndNumber, end(3)]))).toEqual([
    ...chunks,
    null,
    7,
  ]);
  expect(disk.openFiles).toEqual([]);
});

test("a snapshot of a newer format is refused", async () => {
  await expect(read(Buffer.concat([header(4), end(0)]))).rejects.toThrow(
    `${path}: written by a newer version of kubun (format 4, this one reads up to 3)`,
  );
});

const flipped = (at: number) => whole.with(at, whole[at]! ^ 1);
const MISPLACED = "the end mark is not where it should be";

test.each<[string, Uint8Array, number, string]>([
  ["is cut in its header", whole.subarray(0, 15), 0, "not a snapshot (wrong magic)"],
  ["has only a header", whole.subarray(0, 16), 16, "the file ends early"],
  ["lacks its end mark", whole.subarray(0, 30), 30, "the file ends early"],
  ["is cut in a chunk's header", whole.subarray(0, 37), 30, "the file ends early"],
  ["is cut after a chunk's header", whole.subarray(0, 38), 30, "a chunk is cut short"],
  ["lacks its last byte", whole.subarray(0, -1), 30, "a chunk is cut short"],
  ["has another magic", flipped(7), 0, "not a snapshot (wrong magic)"],
  ["has a damaged version", flipped(8), 8, "checksum of the header"],
  ["has a damaged chunk", flipped(29), 16, "checksum of a chunk"],
  ["lacks a chunk", Buffer.concat([header(3), end(1)]), 30, MISPLACED],
  ["has a chunk twice", Buffer.concat([header(3), first, first, end(1)]), 58, MISPLACED],
  ["goes on after its end", Buffer.concat([whole, Buffer.of(0)]), 44, MISPLACED],
])("a snapshot that %s is corrupt", async (_, content, offset, what) => {
  writeFileSync(path, content);
  const error = await verifySnapshot(path).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(CorruptFile);
  expect((error as Error).message).toBe(`${path}: corrupt at offset ${offset}: ${what}`);
  expect(disk.openFiles).toEqual([]);
});

test("the next chunk is read only when the visitor is done with the last", async () => {
  await writeSnapshot(dir, id, [1, 2]);
  const steps: string[] = [];
  await readSnapshot(path, async (value) => {
    steps.push(`begin ${value}`);
    await nextTurn();
    steps.push(`end ${value}`);
  });
  expect(steps).toEqual(["begin 1", "end 1", "begin 2", "end 2"]);
});

test("other work runs while a snapshot is verified", async () => {
  await writeSnapshot(dir, id, chunks);
  const otherWork = mock();
  disk.beforeCall = () => setImmediate(otherWork);
  await verifySnapshot(path);
  expect(otherWork).toHaveBeenCalled();
});

test.each([1, 2, 3])("the newest snapshot has the highest index, here in term %d", (term) => {
  for (const other of [1, 2, 3])
    touch(snapshotPath(dir, { term: other, index: other === term ? 16 : 8 + other }));
  const newest = { term, index: 16 };
  expect(newestSnapshot(dir)).toEqual({ ...newest, path: snapshotPath(dir, newest) });
  expect(disk.list(dir)).toHaveLength(3);
});

test("the files of interrupted writes and transfers are no snapshots, and are removed", () => {
  touch(`${path}.tmp`, receivedPath(dir, id), partialSnapshotPath(dir), join(dir, "db"));
  expect(newestSnapshot(dir)).toBeUndefined();
  expect(disk.list(dir)).toEqual(["db"]);
});

test("a snapshot supersedes the saved and received ones up to its index, and no other file", async () => {
  for (const index of [25, 26, 27])
    touch(snapshotPath(dir, { term: 2, index }), receivedPath(dir, { term: 2, index }));
  touch(`${snapshotPath(dir, { term: 1, index: 3 })}.tmp`, join(dir, "db"));
  await removeOlderSnapshots(dir, id);
  expect(disk.list(dir)).toEqual([
    "1-3.snap.tmp",
    "2-1a.snap",
    "2-1b.received.snap.tmp",
    "2-1b.snap",
    "db",
  ]);
});
