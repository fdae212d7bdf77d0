// Atomic and durable writes of small files.

import {
  closeSync,
  fchmodSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open, readdir } from "node:fs/promises";
import { dirname } from "node:path";
import { fdatasyncSync, fsync, fsyncDirectory, fsyncSync } from "./durable.ts";
import { isLinux } from "./system.ts";

/**
 * The open(2) flag for a descriptor that only refers to a path, and needs no permission on the
 * file.
 */
export const O_PATH = 0o10000000;
/** O_PATH on Linux. On macOS the file is opened for reading. */
export const pathOnlyFlag = isLinux ? O_PATH : 0;

/**
 * A path that refers to an open file even if it is renamed. macOS has no such path for directories,
 * so the original path is returned there. That is safe, because macOS runs no containers that could
 * replace the directory.
 */
export const pathOfFd = <P extends string | Buffer>(fd: number, originalPath: P): P | string =>
  isLinux ? `/proc/self/fd/${fd}` : originalPath;

let counter = 0;

/** Makes renames and new names in a directory durable. */
export function syncDirectory(dir: string): void {
  const fd = openSync(dir, "r");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/**
 * Replaces a file atomically, even with concurrent or killed writers. The file may be empty after a
 * power loss, so use this only for files that startup recreates. `mode` ignores the umask. On an
 * error, the old file is kept. `prepare` runs on the new file before the rename.
 */
export function writeAtomic(
  path: string,
  data: string | Uint8Array,
  mode = 0o644,
  prepare?: (fd: number) => void,
): void {
  replace(path, data, mode, (fd) => prepare?.(fd));
}

/** Like `writeAtomic`, but blocks until the content would survive a power loss. */
export function writeDurable(
  path: string,
  data: string | Uint8Array,
  mode = 0o644,
  prepare?: (fd: number) => void,
): void {
  replace(path, data, mode, (fd) => {
    prepare?.(fd);
    // Sync first: a file system may persist the rename before the content.
    fdatasyncSync(fd);
  });
  syncDirectory(dirname(path));
}

/** The suffix of a file that `writeDurableStream` has not finished. */
export const PARTIAL_SUFFIX = /\.[0-9a-f]{8}\.partial$/;

/**
 * As `writeDurable`, for content that arrives over time. The umask applies. If `write` rejects, the
 * old file stays.
 * @param finalPath is asked once the content is on the disk, and may choose another name there
 */
export async function writeDurableStream(
  path: string,
  mode: number,
  write: (file: FileHandle) => Promise<unknown>,
  finalPath: () => Promise<string> = async () => path,
): Promise<void> {
  const partial = `${path}.${crypto.randomUUID().slice(0, 8)}.partial`;
  await using file = await open(partial, "wx", mode);
  try {
    await write(file);
    await fsync(file);
    renameSync(partial, await finalPath());
    await fsyncDirectory(dirname(path));
  } finally {
    rmSync(partial, { force: true });
  }
}

/**
 * Creates a file exclusively. An existing one is deleted, not opened: it may be left from a crash,
 * or be another user's symbolic link.
 */
function createFile(path: string, mode: number): number {
  try {
    return openSync(path, "wx", mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    rmSync(path);
    return openSync(path, "wx", mode);
  }
}

function replace(
  path: string,
  data: string | Uint8Array,
  mode: number,
  beforeRename: (fd: number) => void,
): void {
  // The name is unique across processes. No name that a user chooses, such as an image tag, can
  // contain the tilde.
  const temporary = `${path}.${process.pid}~${counter++}.tmp`;
  try {
    const fd = createFile(temporary, mode);
    try {
      fchmodSync(fd, mode);
      writeFileSync(fd, data);
      beforeRename(fd);
    } finally {
      closeSync(fd);
    }
    renameSync(temporary, path);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  }
}

/** The text of a file, or undefined if there is none. */
export function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Parses a JSON file; undefined if it is missing. The error for a corrupt file names it. */
export function readJson<T>(path: string): T | undefined {
  const text = readText(path);
  if (text === undefined) return undefined;
  try {
    return JSON.parse(text) as T;
  } catch (error) {
    throw new Error(`${path} is corrupt: ${(error as Error).message}`, { cause: error });
  }
}

/**
 * Sets the umask to 022. The stricter umask of a hardened machine would lock non-root containers
 * out of their own root directory.
 */
export function setDefaultUmask(): void {
  process.umask(0o022);
}

/** The entries of a directory; empty if it does not exist. */
export const readdirOrEmpty = (dir: string): Promise<string[]> =>
  readdir(dir).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return [];
    throw error;
  });
