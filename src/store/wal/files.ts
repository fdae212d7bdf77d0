// File operations for durability and recovery.
import { closeSync, openSync, readFileSync, readSync } from "node:fs";
import { libc, ptr } from "../../platform/ffi.ts";
import { isLinux } from "../../platform/system.ts";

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

const FS_IOC_GETFLAGS = 0x8008_6601n;
const FS_IOC_SETFLAGS = 0x4008_6602n;
const FS_NOCOW_FL = 0x80_0000;

/**
 * Makes btrfs overwrite the blocks of a directory's new files in place, like `chattr +C`. Otherwise
 * the second write to a preallocated block needs free space. Other file systems refuse the flag.
 */
export function overwriteInPlace(dir: string): void {
  if (!isLinux) return;
  const fd = openSync(dir, "r");
  const flags = new Int32Array(2);
  if (libc().ioctl(fd, FS_IOC_GETFLAGS, ptr(flags)) === 0) {
    flags[0]! |= FS_NOCOW_FL;
    libc().ioctl(fd, FS_IOC_SETFLAGS, ptr(flags));
  }
  closeSync(fd);
}

/** Whether an error says that the disk is full, rather than broken. */
export function isNoSpace(error: unknown): boolean {
  const code = (error as { code?: unknown } | undefined)?.code;
  return code === "ENOSPC" || code === "EDQUOT";
}
