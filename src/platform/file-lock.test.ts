import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as ffi from "./ffi.ts";
import {
  lockExistingFile,
  lockFileShared,
  lockTemporaryFile,
  tryLockDirectory,
  tryLockFile,
} from "./file-lock.ts";

let dir: string;
let file: string;
beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), "kubun-lock-"));
  file = join(dir, "lock");
});
afterEach(() => fs.rmSync(dir, { recursive: true }));

function isFree(path: string): boolean {
  using lock = tryLockFile(path);
  return lock !== undefined;
}

test.each([
  ["directory", tryLockDirectory],
  ["file", (dir: string) => tryLockFile(join(dir, "lock"))],
])("a %s has one holder at a time, and releasing it twice is harmless", (_, lock) => {
  const first = lock(dir)!;
  expect(lock(dir)).toBeUndefined();
  first[Symbol.dispose]();
  using second = lock(dir);
  expect(second).toBeDefined();
  first[Symbol.dispose]();
  expect(lock(dir)).toBeUndefined();
});

test("a failed attempt leaves no descriptor open", () => {
  using _ = tryLockFile(file);
  using attempt = spyOn(ffi, "tryLock");
  expect(isFree(file)).toBe(false);
  expect(() => fs.fstatSync(attempt.mock.calls[0]![0])).toThrow("EBADF");
});

test.each([lockFileShared, lockTemporaryFile, lockExistingFile])(
  "%p locks the new file if the last holder has replaced it",
  (lock) => {
    fs.writeFileSync(file, "");
    using _ = spyOn(ffi, "waitForLock").mockImplementationOnce(() => {
      fs.rmSync(file);
      fs.writeFileSync(file, "");
    });
    using held = lock(file);
    expect([held !== undefined, isFree(file)]).toEqual([true, false]);
  },
);

test("a temporary lock's file exists only while it is held", () => {
  const path = join(dir, "new/lock");
  {
    using _ = lockTemporaryFile(path);
    expect(fs.statSync(path).mode & 0o777).toBe(0o600);
  }
  expect(fs.existsSync(path)).toBe(false);
});

test("an existing file is locked even if it is read-only, and a missing one is not created", () => {
  expect([lockExistingFile(file), fs.existsSync(file)]).toEqual([undefined, false]);
  expect(() => lockExistingFile(join(dir, "x".repeat(300)))).toThrow("ENAMETOOLONG");
  // Not even root can open a directory for writing.
  using _ = lockExistingFile(dir);
  expect(tryLockDirectory(dir)).toBeUndefined();
});
