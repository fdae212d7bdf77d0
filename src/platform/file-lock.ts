// Locks on files and directories with flock(2). The kernel releases them however the
// process ends.
import { closeSync, fstatSync, openSync } from "node:fs";
import { lockShared, tryLock } from "./ffi.ts";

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
export const tryLockDirectory = (path: string): FileLock | undefined =>
  lockOrClose(openSync(path, "r"));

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
      lockShared(fd);
      return fstatSync(fd).nlink > 0;
    });
    if (lock !== undefined) return lock;
  }
}
