// Locks on files and directories with flock(2). The kernel releases them however the
// process ends.
import { closeSync, fstatSync, mkdirSync, openSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { tryLock, waitForLock } from "./ffi.ts";

/** A held lock. Disposing of it releases the lock. */
export interface FileLock extends Disposable {
  readonly fd: number;
}

/**
 * Locks `fd`, and takes ownership of it. If the lock is already held, closes it and returns
 * undefined.
 */
function lockOrClose(fd: number, lock: (fd: number) => boolean = tryLock): FileLock | undefined {
  let isHeld = false;
  try {
    isHeld = lock(fd);
  } finally {
    if (!isHeld) closeSync(fd);
  }
  const release = (): void => {
    if (isHeld) closeSync(fd);
    isHeld = false;
  };
  return isHeld ? { fd, [Symbol.dispose]: release } : undefined;
}

/** Locks an existing directory without waiting. Returns undefined if it is already locked. */
export const tryLockDirectory = (
  path: string,
  mode: "shared" | "exclusive" = "exclusive",
): FileLock | undefined => lockOrClose(openSync(path, "r"), (fd) => tryLock(fd, mode));

/**
 * Creates a lock file if needed, and locks it without waiting. Returns undefined if it is already
 * locked.
 */
export const tryLockFile = (path: string): FileLock | undefined =>
  lockOrClose(openSync(path, "a", 0o600));

/**
 * Creates a lock file if needed, and takes a shared lock on it. It blocks while there is an
 * exclusive lock, whose holder may delete the file.
 */
export function lockFileShared(path: string): FileLock {
  for (;;) {
    const lock = lockOrClose(openSync(path, "a", 0o600), (fd) => {
      waitForLock(fd, "shared");
      return fstatSync(fd).nlink > 0;
    });
    if (lock !== undefined) return lock;
  }
}

/** NFS locks a file exclusively only if it is open for writing. Undefined if it is missing. */
function openForLock(path: string, flags = "r+"): number | undefined {
  try {
    return openSync(path, flags);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    if (flags === "r") throw error;
    return openForLock(path, "r");
  }
}

/** Waits for the lock. Returns undefined if its last holder has replaced or deleted the file. */
const lockIfCurrent = (fd: number, path: string): FileLock | undefined =>
  lockOrClose(fd, () => {
    waitForLock(fd, "exclusive");
    return statSync(path, { throwIfNoEntry: false })?.ino === fstatSync(fd).ino;
  });

/**
 * Blocks until it has locked a private file, which exists only while it is locked. Any user could
 * lock a directory, and so block everyone else.
 */
export function lockTemporaryFile(path: string): Disposable {
  for (;;) {
    mkdirSync(dirname(path), { recursive: true });
    const lock = lockIfCurrent(openSync(path, "a", 0o600), path);
    if (lock === undefined) continue;
    return {
      [Symbol.dispose]() {
        using _ = lock;
        rmSync(path, { force: true });
      },
    };
  }
}

/**
 * Locks a file that the lock's holders replace or delete, and blocks until it has the current one.
 * Returns undefined if there is no such file.
 */
export function lockExistingFile(path: string): FileLock | undefined {
  for (let fd = openForLock(path); fd !== undefined; fd = openForLock(path)) {
    const lock = lockIfCurrent(fd, path);
    if (lock !== undefined) return lock;
  }
  return undefined;
}
