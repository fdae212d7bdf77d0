import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { envWithinLock, heldLocks, LOCKED_VARIABLE } from "../../cluster/model/held-locks.ts";
import { tryLockDirectory } from "../../platform/file-lock.ts";
import { until } from "../../testing/until.ts";
import { lockCluster } from "./cluster-lock.ts";

let root: string;
let dir: DataDir;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "kubun-lock-"));
  dir = new DataDir(join(root, "clusters/dev"));
});
afterEach(() => {
  for (const lock of heldLocks.values()) lock.release();
  heldLocks.clear();
  delete process.env[LOCKED_VARIABLE];
  rmSync(root, { recursive: true });
});

function isFreeFor(mode: "shared" | "exclusive"): boolean {
  using lock = tryLockDirectory(dir.path, mode);
  return lock !== undefined;
}

function lockAsAnother(): Disposable {
  mkdirSync(dir.path, { recursive: true });
  return tryLockDirectory(dir.path)!;
}

test("a command that creates no cluster leaves none of the directories of its lock", async () => {
  await lockCluster(dir, { mode: "alone", creates: true });
  expect(isFreeFor("shared")).toBe(false);
  heldLocks.get(dir.path)!.release();
  expect(readdirSync(root)).toEqual([]);
});

test("an empty directory of the user's stays", async () => {
  mkdirSync(dir.path, { recursive: true });
  await lockCluster(dir, { mode: "alone", creates: true });
  heldLocks.get(dir.path)!.release();
  expect(existsSync(dir.path)).toBe(true);
});

test("a shared lock admits other sharers, until the command needs it alone", async () => {
  mkdirSync(dir.path, { recursive: true });
  await lockCluster(dir, { mode: "shared" });
  expect([isFreeFor("shared"), isFreeFor("exclusive")]).toEqual([true, false]);
  await heldLocks.get(dir.path)!.renew();
  expect(isFreeFor("shared")).toBe(false);
});

test("a start that has waited for a deletion locks the new directory", async () => {
  using write = spyOn(process.stderr, "write").mockReturnValue(true);
  using other = lockAsAnother();
  const locking = lockCluster(dir, { mode: "alone", creates: true });
  await until("the message", () => write.mock.calls.length > 0);
  expect(write.mock.calls[0]![0]).toMatch(/^waiting for another command .*on the cluster in /);
  rmdirSync(dir.path);
  other[Symbol.dispose]();
  expect(await locking).toBe(true);
  expect(isFreeFor("shared")).toBe(false);
});

test("neither a command without a lock nor one that its holder runs waits", async () => {
  using _ = lockAsAnother();
  expect(await lockCluster(dir, { mode: "none" })).toBe(false);
  process.env[LOCKED_VARIABLE] = envWithinLock(dir.path)[LOCKED_VARIABLE];
  expect(await lockCluster(dir, { mode: "alone" })).toBe(false);
});

test("nothing waits for a directory that another program has locked for its own files", async () => {
  using _ = lockAsAnother();
  mkdirSync(dir.file("wal"));
  await lockCluster(dir, { mode: "alone", creates: true });
  expect(readdirSync(dir.path)).toEqual(["wal"]);
});
