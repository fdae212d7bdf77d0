// What the log syncs and in which order, and what it does when the disk fails.
import { afterEach, beforeEach, expect, mock, spyOn, test } from "bun:test";
import { renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { onWarningOrError } from "../../platform/log.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { TestDisk } from "../testing/disk.ts";
import { readEndMark } from "./end-mark.ts";
import { entry, filled, identity, open, segmentPaths, storedIndexes } from "./testing.ts";
import { type Wal, WalError } from "./wal.ts";

let disk: TestDisk;
let dir: string;
let endMark: string;
beforeEach(() => {
  disk = new TestDisk();
  dir = join(disk.dir, "wal");
  endMark = join(disk.dir, "log-end");
});
afterEach(() => disk[Symbol.dispose]());

const hardState = { term: 2, vote: 22n, commit: 1 };

/** A log that holds entry 1, and has no space in its segment for `large`. */
async function openWithEntry(unsafeNoFsync = false): Promise<Wal> {
  const { wal } = open(dir, { segmentBytes: 4096, endMark, unsafeNoFsync });
  await wal.append([entry(1, filled(1000))]);
  disk.takeCalls();
  return wal;
}
const large = entry(2, filled(3500));

const failureOf = (append: Promise<void>): Promise<WalError> =>
  append.then(
    () => expect.unreachable(),
    (error: WalError) => error,
  );

const creationOf = (segment: string): string[] => [
  `write ${segment}.tmp`,
  `write ${segment}.tmp`,
  `sync ${segment}.tmp`,
  `rename ${segment}.tmp to ${segment}`,
  "sync wal",
];

test("a new segment is synced, then renamed, and then its directory is synced", () => {
  open(dir, { endMark });
  expect(disk.takeCalls()).toEqual([...creationOf("1-1.wal"), "write log-end"]);
});

test("only the owner can read the log", () => {
  open(dir, { endMark });
  const modes = [dir, ...segmentPaths(dir), endMark].map((path) => statSync(path).mode & 0o777);
  expect(modes).toEqual([0o700, 0o600, 0o600]);
});

test("an append is one write and one sync, and only then moves the end mark", async () => {
  const wal = await openWithEntry();
  await wal.append([entry(2), entry(3)], hardState);
  expect(disk.takeCalls()).toEqual(["write 1-1.wal", "sync 1-1.wal", "write log-end"]);
  expect(readEndMark(endMark)).toEqual({ ...identity, frame: 3, index: 3 });
});

test("a hard state without entries is synced too, and stays until the next one", async () => {
  const wal = await openWithEntry();
  await wal.append([], hardState);
  expect(disk.takeCalls()).toEqual(["write 1-1.wal", "sync 1-1.wal", "write log-end"]);
  expect([wal.lastIndex, wal.hardState]).toEqual([1, hardState]);
  await wal.append([entry(2)]);
  expect([wal.lastIndex, wal.hardState]).toEqual([2, hardState]);
});

test("an append counts only once its sync has ended, and reports how long that took", async () => {
  const synced = Promise.withResolvers<void>();
  const onSync = mock();
  const { wal } = open(dir, { sync: () => synced.promise, onSync });
  using now = spyOn(performance, "now").mockReturnValue(1000);
  const acknowledge = mock();
  const appended = wal.append([entry(1, filled(11))], hardState).then(acknowledge);
  await nextTurn();
  expect(acknowledge).not.toHaveBeenCalled();
  expect([wal.lastIndex, wal.hardState.term, wal.bytesWritten]).toEqual([0, 0, 0]);

  now.mockReturnValue(1007);
  synced.resolve();
  await appended;
  expect([wal.lastIndex, wal.hardState.term, wal.bytesWritten]).toEqual([1, 2, 96]);
  expect(onSync.mock.calls).toEqual([[7]]);
});

test("the next segment is durable before anything is appended to it", async () => {
  const wal = await openWithEntry();
  await wal.append([large]);
  expect(disk.takeCalls()).toEqual([
    ...creationOf("2-2.wal"),
    "truncate 1-1.wal",
    "write 2-2.wal",
    "sync 2-2.wal",
    "write log-end",
  ]);
  expect(disk.openFiles).toEqual(["log-end", "2-2.wal"]);
});

test("a reset to a snapshot removes the old segments only once the new one is durable", async () => {
  const wal = await openWithEntry();
  await wal.append([large]);
  disk.takeCalls();
  wal.resetToSnapshot(8, hardState);
  expect(disk.takeCalls()).toEqual([
    ...creationOf("3-9.wal"),
    "truncate 2-2.wal",
    "remove 1-1.wal",
    "remove 2-2.wal",
    "sync wal",
  ]);
  wal.close();
  expect(open(dir, { snapshotIndex: 8 }).wal.hardState).toEqual(hardState);
});

test("the directory is synced after segments are released, and only then", async () => {
  const wal = await openWithEntry();
  await wal.append([large]);
  disk.takeCalls();
  await wal.removeSegmentsUpTo(0);
  expect(disk.takeCalls()).toEqual([]);
  await wal.removeSegmentsUpTo(1);
  expect(disk.takeCalls()).toEqual(["remove 1-1.wal", "sync wal"]);
});

test("segments are released in order, each durably, and a new one is synced on the pool", async () => {
  const wal = await openWithEntry();
  await wal.append([large]);
  disk.takeCalls();
  const rotation = wal.append([{ ...large, index: 3 }]);
  expect(disk.takeCalls(["sync"])).toEqual([]);
  await rotation;
  disk.takeCalls();
  await wal.removeSegmentsUpTo(2);
  expect(disk.takeCalls()).toEqual(["remove 1-1.wal", "sync wal", "remove 2-2.wal", "sync wal"]);
});

test("closing syncs the end mark and closes all files, once", async () => {
  const wal = await openWithEntry();
  wal.close();
  expect(disk.takeCalls()).toEqual(["write log-end", "sync log-end", "truncate 1-1.wal"]);
  wal.close();
  expect([disk.takeCalls(), disk.openFiles]).toEqual([[], []]);
});

test("a restart syncs the last segment and drops its cache, and syncs again after it cut the tail", async () => {
  const wal = await openWithEntry();
  await wal.append([large]);
  wal.close();
  disk.takeCalls();
  open(dir, { endMark });
  expect(disk.takeCalls(["sync", "evict", "truncate", "write"])).toEqual([
    "sync 2-2.wal",
    "evict 2-2.wal",
    "truncate 2-2.wal",
    "sync 2-2.wal",
    "write log-end",
  ]);
  expect(disk.openFiles).toEqual(["2-2.wal", "log-end"]);
});

test("with unsafeNoFsync nothing that is written is synced, and the end mark waits for the close", async () => {
  const wal = await openWithEntry(true);
  await wal.append([large]);
  await wal.removeSegmentsUpTo(1);
  expect(readEndMark(endMark)).toMatchObject({ frame: 1, index: 0 });
  wal.close();
  expect(readEndMark(endMark)).toMatchObject({ frame: 4, index: 2 });
  expect(disk.takeCalls(["sync"])).toEqual([]);

  open(dir, { snapshotIndex: 1, unsafeNoFsync: true });
  expect(disk.takeCalls()).toEqual(["sync 2-2.wal", "truncate 2-2.wal"]);
});

test("a write that the kernel takes in parts is completed", async () => {
  const wal = await openWithEntry();
  const written = entry(
    2,
    Uint8Array.from({ length: 250 }, (_, i) => i),
  );
  disk.maxWriteBytes = 100;
  await wal.append([written]);
  expect(disk.takeCalls(["write"]).filter((call) => call.endsWith(".wal"))).toHaveLength(4);
  wal.close();
  expect(open(dir).entries[1]).toEqual(written);
});

test("an entry that would leave a gap is refused, and nothing is written", async () => {
  const wal = await openWithEntry();
  await expect(wal.append([entry(3)])).rejects.toEqual(
    new RangeError("entry 3 can't follow entry 1"),
  );
  expect(disk.takeCalls()).toEqual([]);
});

test.each(["ENOSPC", "EDQUOT"])(
  "a write that fails halfway with %s is cut off, and the log goes on",
  async (code) => {
    const wal = await openWithEntry();
    const [path] = segmentPaths(dir);
    disk.maxWriteBytes = 500;
    let writes = 0;
    disk.beforeCall = (call) => {
      if (call === "write 1-1.wal" && ++writes === 2) disk.failOnce(call, code);
    };
    const failure = await failureOf(wal.append([entry(2, filled(1000))], hardState));
    expect(failure).toBeInstanceOf(WalError);
    expect([failure.message, failure.isFatal, failure.noSpace]).toEqual([
      `write to ${path}: ${code}`,
      false,
      true,
    ]);
    expect([statSync(path!).size, wal.lastIndex, wal.hardState.term]).toEqual([1184, 1, 0]);

    await wal.append([entry(2)]);
    // The space that was cut off is reserved again, except on macOS, which reserves none.
    expect(statSync(path!).size).toBe(process.platform === "darwin" ? 1248 : 4096);
    expect(storedIndexes(dir)).toEqual([1, 2]);
  },
);

test("an error with another cause does not pass for a full disk", () => {
  expect(new WalError("write", false, { code: "EIO" }).noSpace).toBe(false);
});

test("a failed write that cannot be cut off breaks the log", async () => {
  const wal = await openWithEntry();
  disk.failOnce("write 1-1.wal", "ENOSPC");
  disk.failOnce("truncate 1-1.wal", "EIO");
  await failureOf(wal.append([entry(2)]));
  expect(await failureOf(wal.append([entry(2)]))).toMatchObject({
    isFatal: true,
    message: `truncate of ${segmentPaths(dir)[0]}: EIO`,
    cause: { code: "EIO" },
  });
});

test.each([
  ["write 1-1.wal", "EIO", /^write to .*1\.wal: EIO$/, entry(2)],
  ["sync 1-1.wal", "EIO", /^fdatasync of .*1\.wal: EIO$/, entry(2)],
  ["sync 1-1.wal", "ENOSPC", /^fdatasync of .*1\.wal: ENOSPC$/, entry(2)],
  ["open 2-2.wal.tmp", "EIO", /^new segment .*2\.wal: EIO$/, large],
  ["sync 2-2.wal.tmp", "EIO", /^new segment .*2\.wal: EIO$/, large],
  ["sync wal", "EIO", /^new segment .*2\.wal: EIO$/, large],
  ["sync wal", "ENOSPC", /^new segment .*2\.wal: ENOSPC$/, large],
])("after %s fails with %s, the log is not touched again", async (call, code, message, next) => {
  const wal = await openWithEntry();
  disk.failOnce(call, code);
  const failure = await failureOf(wal.append([next]));
  expect(failure.message).toMatch(message);
  expect([failure.isFatal, failure.noSpace]).toEqual([true, false]);
  expect(failure.cause).toMatchObject({ code });

  expect(await failureOf(wal.append([next]))).toBe(failure);
  expect(() => wal.resetToSnapshot(8, hardState)).toThrow(failure);
  wal.close();
  expect(disk.takeCalls(["truncate", "sync"]).filter((c) => !c.endsWith(".tmp"))).toEqual([]);
  expect(readEndMark(endMark)).toMatchObject({ frame: 2, index: 1 });
  expect(disk.openFiles).toEqual([]);
  expect(storedIndexes(dir, { endMark })).toContain(1);
});

test.each([
  "open 2-2.wal.tmp",
  "write 2-2.wal.tmp",
  "sync 2-2.wal.tmp",
  "rename 2-2.wal.tmp to 2-2.wal",
])("after %s fails on a full disk, the log goes on in the old segment", async (call) => {
  const wal = await openWithEntry();
  disk.failOnce(call, "ENOSPC");
  expect((await failureOf(wal.append([large]))).noSpace).toBe(true);
  expect([disk.list(dir), disk.openFiles]).toEqual([["1-1.wal"], ["1-1.wal", "log-end"]]);
  await wal.append([entry(2)]);
  wal.close();
  expect(storedIndexes(dir, { endMark })).toEqual([1, 2]);
});

test("a log whose directory was moved still takes writes", async () => {
  const wal = await openWithEntry();
  const moved = join(disk.dir, "moved");
  renameSync(dir, moved);
  await wal.append([entry(2)]);
  wal.close();
  expect(storedIndexes(moved)).toEqual([1, 2]);
});

test("an end mark that cannot be written or synced fails no append, and stays true", async () => {
  const wal = await openWithEntry();
  disk.failOnce("write log-end", "EIO");
  await wal.append([entry(2)]);
  expect(readEndMark(endMark)).toMatchObject({ frame: 2, index: 1 });
  disk.failOnce("sync log-end", "EIO");
  wal.close();
  expect(disk.openFiles).toEqual([]);
  expect(storedIndexes(dir, { endMark })).toEqual([1, 2]);
});

test("a log without an end mark does not try to write one", () => {
  const logged = mock();
  using _ = { [Symbol.dispose]: onWarningOrError(logged) };
  open(dir).wal.close();
  expect(logged).not.toHaveBeenCalled();
});
