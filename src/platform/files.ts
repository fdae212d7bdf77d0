// Small files that have to be whole or absent, whenever the process or the machine ends.

import { closeSync, fchmodSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { type FileHandle, open, readdir } from "node:fs/promises";
import { dirname } from "node:path";
import { fdatasyncSync, fsync, fsyncSync } from "./durable.ts";
import { isLinux } from "./system.ts";

/** open(2)'s flag for a descriptor that only stands for a place: enough to name it and what is inside, whatever the permissions. */
export const O_PATH = 0o10000000;
/** O_PATH where there is one. On macOS the file is opened for reading. */
export const pathOnly = isLinux ? O_PATH : 0;

/**
 * A path that stands for an open file, whatever becomes of its name. macOS has none for directories,
 * so there it is the path that the file was opened by: no containers run there that could replace it.
 */
export const pathOfOpen = <P extends string | Buffer>(fd: number, openedBy: P): P | string => (isLinux ? `/proc/self/fd/${fd}` : openedBy);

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
 * Replaces a file in one step: whoever reads sees the old content or the new
 * one, also where several write at once, or one is killed. After a power cut it
 * may be empty, so this is for what a start makes again. `mode` are the
 * permissions that the file gets, whatever the umask. Throws what the system
 * says, and leaves the old file then. `prepare` gets the new file before it has its name.
 */
export function writeAtomic(path: string, data: string | Uint8Array, mode = 0o644, prepare?: (fd: number) => void): void {
  replace(path, data, mode, (fd) => prepare?.(fd));
}

/** As `writeAtomic`, and once this returns, the new content outlives a power cut. Waits for the disk. */
export function writeDurable(path: string, data: string | Uint8Array, mode = 0o644, prepare?: (fd: number) => void): void {
  replace(path, data, mode, (fd) => {
    prepare?.(fd);
    // Before the rename: a file system may carry that out before it writes the content.
    fdatasyncSync(fd);
  });
  syncDirectory(dirname(path));
}

/** The end of the name of a file that `writeDurableStream` has not finished. */
export const PARTIAL_SUFFIX = /\.[0-9a-f]{8}\.partial$/;

/** As `writeDurable`, for content that arrives over time. The umask applies. If `write` rejects, the old file stays. */
export async function writeDurableStream(path: string, mode: number, write: (file: FileHandle) => Promise<void>): Promise<void> {
  const partial = `${path}.${crypto.randomUUID().slice(0, 8)}.partial`;
  await using file = await open(partial, "wx", mode);
  try {
    await write(file);
    await fsync(file);
    renameSync(partial, path);
    syncDirectory(dirname(path));
  } finally {
    rmSync(partial, { force: true });
  }
}

/** Never opens what has the name already: the leftover of a crash, or a link that another user put there. */
function createFile(path: string, mode: number): number {
  try {
    return openSync(path, "wx", mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    rmSync(path);
    return openSync(path, "wx", mode);
  }
}

function replace(path: string, data: string | Uint8Array, mode: number, settle: (fd: number) => void): void {
  // A name that no other writer has, neither of this process nor of another.
  const temporary = `${path}.${process.pid}.${counter++}.tmp`;
  try {
    const fd = createFile(temporary, mode);
    try {
      fchmodSync(fd, mode);
      writeFileSync(fd, data);
      settle(fd);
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

/** Parses a file of JSON; undefined if it is missing. Throws naming the file if it is damaged. */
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
 * Has new files readable by all where their mode says so. Containers run as users
 * of their own, and a stricter umask, as hardened machines give root, would keep
 * them from their own root folder.
 */
export function shareNewFiles(): void {
  process.umask(0o022);
}

/** What is in a folder, if there is one. */
export const namesIn = (dir: string): Promise<string[]> =>
  readdir(dir).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return [];
    throw error;
  });
