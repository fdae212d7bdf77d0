import { afterEach, beforeEach, describe, expect, mock, spyOn, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Subprocess } from "bun";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { envWithinLock, LOCKED_VARIABLE } from "../../cluster/model/held-locks.ts";
import { service } from "../../cluster/model/service-start.ts";
import { specFromValues } from "../../cluster/model/spec-values.ts";
import { FORMAT } from "../../migrations/format.ts";
import * as fileLock from "../../platform/file-lock.ts";
import * as lockHolders from "../../platform/lock-holders.ts";
import * as removal from "../../platform/remove-tree.ts";
import { lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { CommandLock, isServiceComingBack } from "./cluster-lock.ts";
import { END_SIGNAL } from "./lock-rule.ts";
import { LockWait } from "./lock-wait.ts";

let root: string;
let dir: DataDir;
let lock: CommandLock;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "kubun-lock-"));
  dir = new DataDir(join(root, "clusters/dev"));
  lock = new CommandLock({ name: "backup" });
});
afterEach(() => {
  lock[Symbol.dispose]();
  delete process.env[LOCKED_VARIABLE];
  rmSync(root, { recursive: true });
});

function isFreeFor(mode: "shared" | "exclusive"): boolean {
  using taken = fileLock.tryLockDirectory(dir.path, mode);
  return taken !== undefined;
}

function lockAsAnother(): Disposable {
  mkdirSync(dir.path, { recursive: true });
  return fileLock.tryLockDirectory(dir.path)!;
}

test("a command that creates no cluster leaves none of the directories of its lock", async () => {
  await lock.take(dir, { mode: "alone", creates: true });
  expect(isFreeFor("shared")).toBe(false);
  dir.lock!.release();
  expect(readdirSync(root)).toEqual([]);
});

test("an empty directory of the user's stays", async () => {
  mkdirSync(dir.path, { recursive: true });
  await lock.take(dir, { mode: "alone", creates: true });
  dir.lock!.release();
  expect(existsSync(dir.path)).toBe(true);
});

test("a shared lock admits other sharers, until the command needs it alone", async () => {
  mkdirSync(dir.path, { recursive: true });
  await lock.take(dir, { mode: "shared" });
  expect([isFreeFor("shared"), isFreeFor("exclusive")]).toEqual([true, false]);
  await dir.lock!.renew();
  expect(isFreeFor("shared")).toBe(false);
});

test("a start that has waited for a deletion locks the new directory", async () => {
  using write = spyOn(process.stderr, "write").mockReturnValue(true);
  using other = lockAsAnother();
  const locking = lock.take(dir, { mode: "alone", creates: true });
  await until("the message", () => write.mock.calls.length > 0);
  expect(write.mock.calls[0]![0]).toMatch(/^waiting for .* on the cluster in /);
  rmdirSync(dir.path);
  other[Symbol.dispose]();
  expect(await locking).toBe(true);
  expect(isFreeFor("shared")).toBe(false);
});

test("neither a command without a lock nor one that its holder runs waits", async () => {
  using _ = lockAsAnother();
  expect(await lock.take(dir, { mode: "none" })).toBe(false);
  process.env[LOCKED_VARIABLE] = envWithinLock(dir.path)[LOCKED_VARIABLE];
  expect(await lock.take(dir, { mode: "alone" })).toBe(false);
});

test("nothing waits for a directory that another program has locked for its own files", async () => {
  using _ = lockAsAnother();
  mkdirSync(dir.file("wal"));
  await lock.take(dir, { mode: "alone", creates: true });
  expect(readdirSync(dir.path)).toEqual(["wal"]);
});

test("a renewal after a deletion locks the directory that has replaced it", async () => {
  await lock.take(dir, { mode: "alone", creates: true });
  rmdirSync(dir.path);
  mkdirSync(dir.path);
  expect(isFreeFor("exclusive")).toBe(true);
  await dir.withEdits().lock!.renew();
  expect(isFreeFor("shared")).toBe(false);
});

test("a stop does not lock the next cluster of a directory that it has deleted", async () => {
  using stop = new CommandLock({ name: "down", lock: "alone", work: "stop" });
  await stop.take(dir, { creates: true });
  rmdirSync(dir.path);
  await dir.lock!.renew();
  expect(existsSync(dir.path)).toBe(false);
});

test("a command that must wait reads the record that its predecessor has left", async () => {
  using _ = spyOn(process.stderr, "write").mockReturnValue(true);
  using other = lockAsAnother();
  const reading = lock.read(dir, { mode: "shared" });
  const { id } = dir.create(specFromValues({}));
  other[Symbol.dispose]();
  expect(await reading).toMatchObject({ id });
  expect(lock.heldPaths).toEqual([dir.path]);
});

const systemError = (code: string): Error => Object.assign(new Error(code), { code });

function store(record: object): void {
  mkdirSync(dir.path, { recursive: true });
  writeFileSync(dir.file("cluster.json"), JSON.stringify({ format: FORMAT, ...record }));
}

test("a command that need not wait holds a private directory until it ends", async () => {
  expect(await lock.take(dir, { mode: "alone", creates: true })).toBe(false);
  expect(statSync(dir.path).mode & 0o777).toBe(0o700);
  expect(statSync(join(root, "clusters")).mode & 0o750).toBe(0o750);
  const again = new DataDir(dir.path);
  expect(await lock.take(again, { mode: "alone" })).toBe(false);
  expect(again.lock).toBe(dir.lock);
  store({});
  lock[Symbol.dispose]();
  expect([lock.heldPaths, isFreeFor("exclusive")]).toEqual([[], true]);
});

test("without a directory there is nothing to hold, until a cluster appears in it", async () => {
  expect(await lock.read(dir, { mode: "alone" })).toBeUndefined();
  expect([lock.heldPaths, readdirSync(root)]).toEqual([[], []]);
  const reading = lock.read(dir, { mode: "shared" });
  store({ id: "a" });
  expect(await reading).toMatchObject({ id: "a" });
  expect([isFreeFor("shared"), isFreeFor("exclusive")]).toEqual([true, false]);
});

test("only a command that changes a cluster of separate components locks it", async () => {
  store({ hasSeparateComponents: true });
  expect(await lock.take(dir, { mode: "shared" })).toBe(false);
  expect(lock.heldPaths).toEqual([]);
  await lock.take(dir, { mode: "alone" });
  expect(lock.heldPaths).toEqual([dir.path]);
});

test("a renewal does not let go of a lock that the command has alone", async () => {
  await lock.take(dir, { mode: "alone", creates: true });
  using attempts = spyOn(fileLock, "tryLockDirectory");
  await dir.lock!.renew();
  expect(attempts).not.toHaveBeenCalled();
  dir.lock!.release();
  await dir.lock!.renew();
  expect(isFreeFor("shared")).toBe(false);
});

test("a second release leaves the next command's directory", async () => {
  await lock.take(dir, { mode: "alone", creates: true });
  dir.lock!.release();
  using _ = lockAsAnother();
  dir.lock!.release();
  expect(existsSync(dir.path)).toBe(true);
});

test("a directory that is replaced while it is being locked is locked again", async () => {
  const { tryLockDirectory } = fileLock;
  using _ = spyOn(LockWait.prototype, "decide").mockReturnValue("wait");
  using attempts = spyOn(fileLock, "tryLockDirectory").mockImplementationOnce((path) => {
    const stale = tryLockDirectory(path);
    renameSync(path, join(root, "old"));
    return stale;
  });
  await lock.take(dir, { mode: "alone", creates: true });
  expect([attempts.mock.calls.length, isFreeFor("shared")]).toEqual([2, false]);
  using old = tryLockDirectory(join(root, "old"));
  expect(old).toBeDefined();
  dir.lock!.release();
  expect(readdirSync(root)).toEqual(["old"]);
});

test.each([
  ["ENOENT", true, 5, false],
  ["ENOENT", false, 1, false],
  ["EACCES", true, 1, true],
])(
  "%s with creates: %p is tried %d times, and left to the command",
  async (code, creates, count, isHeld) => {
    using _ = spyOn(LockWait.prototype, "decide").mockReturnValue("wait");
    using attempts = spyOn(fileLock, "tryLockDirectory").mockImplementation(() => {
      throw systemError(code);
    });
    await lock.take(dir, { mode: "alone", creates });
    expect([attempts.mock.calls.length, dir.lock!.isHeld]).toEqual([count, isHeld]);
  },
);

test("a bug in locking or releasing is not hidden", async () => {
  const fail = (): never => {
    throw new TypeError("a bug");
  };
  using _ = spyOn(fileLock, "tryLockDirectory").mockImplementationOnce(fail);
  using _removal = spyOn(removal, "removeDirIfEmpty").mockImplementationOnce(fail);
  await expect(lock.take(dir, { mode: "alone", creates: true })).rejects.toThrow("a bug");
  await lock.take(dir, { mode: "alone" });
  expect(() => dir.lock!.release()).toThrow("a bug");
});

test.each([
  ["go-on", true],
  ["share", false],
] as const)("a stop that decides to %s does not wait for a backup", async (decision, isFree) => {
  mkdirSync(dir.path, { recursive: true });
  using backup = fileLock.tryLockDirectory(dir.path, "shared")!;
  using decide = spyOn(LockWait.prototype, "decide")
    .mockReturnValueOnce("wait")
    .mockReturnValue(decision);
  expect(await lock.take(dir, { mode: "alone" })).toBe(true);
  backup[Symbol.dispose]();
  expect(decide).toHaveBeenCalledTimes(2);
  expect([lock.heldPaths, isFreeFor("exclusive")]).toEqual([[dir.path], isFree]);
});

test.each([
  ["start", 1],
  [undefined, 0],
] as const)(
  "a command with the work %p announces itself once, until it ends",
  async (work, handlers) => {
    const listeners = (): number[] =>
      ["exit", END_SIGNAL].map((name) => process.listenerCount(name));
    const [atExit, atSignal] = listeners() as [number, number];
    const forget = mock();
    using record = spyOn(lockHolders, "recordHolder").mockReturnValue({ [Symbol.dispose]: forget });
    {
      using command = new CommandLock({ name: "clone", lock: "alone", work });
      for (const each of [dir, new DataDir(root)]) await command.take(each);
      expect(record.mock.calls).toEqual([[JSON.stringify({ name: "clone", work })]]);
      expect(listeners()).toEqual([atExit + 1, atSignal + handlers]);
    }
    expect(forget).toHaveBeenCalled();
    expect(listeners()).toEqual([atExit, atSignal]);
  },
);

test("a start that a stop ends says so, and fails", async () => {
  using write = spyOn(process.stderr, "write").mockReturnValue(true);
  using exit = spyOn(process, "exit").mockReturnValue(undefined as never);
  using start = new CommandLock({ name: "up", lock: "alone", work: "start" });
  await start.take(dir);
  process.emit(END_SIGNAL);
  expect(write).toHaveBeenCalledWith(expect.stringContaining("ended by another command"));
  expect(exit).toHaveBeenCalledWith(1);
});

test("only a service whose pods still run comes back without the lock", () => {
  using undo = new DisposableStack();
  undo.defer(() => delete service.start);
  const comesBack = (changes: object): boolean => {
    store({ pid: 7, runDir: root, ...changes });
    return isServiceComingBack(dir.path);
  };
  expect(comesBack({})).toBe(false);
  service.start = {} as typeof service.start;
  expect(comesBack({})).toBe(true);
  for (const changes of [
    { pid: undefined },
    { operation: { kind: "delete" } },
    { runDir: dir.file("run") },
  ])
    expect(comesBack(changes)).toBe(false);
});

describe.skipIf(lacks("/proc/locks"))("a stop without a grace period", () => {
  /** Returns what the stop prints until it has the lock. */
  async function stopBeside(holder: Subprocess, whileWaiting = (): void => {}): Promise<string[]> {
    using write = spyOn(process.stdout, "write").mockReturnValue(true);
    using stop = new CommandLock({ name: "down", lock: "alone", work: "stop" });
    await until("the holder", () => lockHolders.lockHoldersOf(dir.path).length > 0);
    const taking = stop.take(dir, { gracePeriod: 0 });
    await until("the message", () => write.mock.calls.length > 0);
    whileWaiting();
    await Promise.all([taking, holder.exited]);
    return write.mock.calls.map(([line]) => String(line).replace(/ \(process.*\n/, ""));
  }

  test("waits for another program, whatever its arguments are", async () => {
    mkdirSync(dir.path, { recursive: true });
    const script = `
      const { tryLockDirectory } = await import(${JSON.stringify(join(import.meta.dirname, "../../platform/file-lock.ts"))});
      using lock = tryLockDirectory(${JSON.stringify(dir.path)});
      await Bun.stdin.text();`;
    await using holder = Bun.spawn([process.execPath, "-e", script, "kubun", "up"], {
      stdin: "pipe",
    });
    expect(await stopBeside(holder, () => void holder.stdin.end())).toEqual([
      "waiting for another command",
    ]);
    expect(holder.exitCode).toBe(0);
  });

  test("ends a holder that has recorded a start", async () => {
    mkdirSync(dir.path, { recursive: true });
    const script = `
      const { CommandLock } = await import(${JSON.stringify(join(import.meta.dirname, "cluster-lock.ts"))});
      await new CommandLock({ name: "join", lock: "alone", work: "start" }).take({ path: ${JSON.stringify(dir.path)} });
      await Bun.stdin.text();`;
    await using holder = Bun.spawn([process.execPath, "-e", script], {
      stdin: "pipe",
      stderr: "ignore",
    });
    expect(await stopBeside(holder)).toEqual(["waiting for 'kubun join'", "ending 'kubun join'"]);
    expect(holder.exitCode).toBe(1);
  });
});
