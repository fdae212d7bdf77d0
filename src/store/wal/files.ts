// File operations for durability and recovery.
import { readFileSync, readSync } from "node:fs";
import { libc } from "../../platform/ffi.ts";

/** Reads bytes at a position. Returns fewer only at the end of the file. */
export function readAt(fd: number, position: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  let at = 0;
  while (at < length) {
    const n = readSync(fd, bytes, at, length - at, position + at);
    if (n === 0) break;
    at += n;
  }
  return bytes.subarray(0, at);
}

/** Reads a whole file. After failed writes, ext4 may refuse to read it until it is remounted. */
export function readEntireFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "EIO") throw cause;
    throw new Error(
      `${path} can't be read (EIO): repair the disk, remount its file system and start again`,
      { cause },
    );
  }
}

const FADV_DONTNEED = 4;

/** Drops a file's clean pages from the page cache, so that reads come from the disk. */
export function dropPageCache(fd: number): void {
  libc().posix_fadvise(fd, 0n, 0n, FADV_DONTNEED);
}

const ENOSPC = 28;
const EDQUOT = 122;

/**
 * Preallocates a byte range, so that later writes do not have to extend the file. Returns false if
 * the disk is full.
 */
export function preallocate(fd: number, offset: number, length: number): boolean {
  // Other errors only mean that the file system does not support preallocation.
  const errno = libc().posix_fallocate(fd, BigInt(offset), BigInt(length));
  return errno !== ENOSPC && errno !== EDQUOT;
}

/** Whether an error says that the disk is full, rather than broken. */
export function isNoSpace(error: unknown): boolean {
  const code = (error as { code?: unknown } | undefined)?.code;
  return code === "ENOSPC" || code === "EDQUOT";
}
