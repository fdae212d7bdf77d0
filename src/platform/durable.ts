// fsync and fdatasync after which the data survives a power cut. Use these instead of those of
// node:fs: on macOS, the node:fs versions in Bun do not use F_FULLFSYNC, so they leave the data in
// the drive's cache.
import {
  closeSync,
  fdatasync as nodeFdatasync,
  fdatasyncSync as nodeFdatasyncSync,
  fsync as nodeFsync,
  fsyncSync as nodeFsyncSync,
  openSync,
} from "node:fs";
import { flushDrive } from "./darwin/flush.ts";
import { isLinux } from "./system.ts";

function flush(fd: number): void {
  if (!isLinux) flushDrive(fd);
}

export function fsyncSync(fd: number): void {
  nodeFsyncSync(fd);
  flush(fd);
}

export function fdatasyncSync(fd: number): void {
  nodeFdatasyncSync(fd);
  flush(fd);
}

/**
 * Runs on the thread pool, so that large writes do not block the event loop. On macOS it also waits
 * for the drive's cache.
 */
export async function fdatasync(fd: number): Promise<void> {
  await new Promise<void>((resolve, reject) =>
    nodeFdatasync(fd, (error) => (error ? reject(error) : resolve())),
  );
  flush(fd);
}

/** Like `fdatasync`, but also flushes the file's metadata. */
export async function fsync({ fd }: { readonly fd: number }): Promise<void> {
  await new Promise<void>((resolve, reject) =>
    nodeFsync(fd, (error) => (error ? reject(error) : resolve())),
  );
  flush(fd);
}

/** Makes a directory's entries durable, on the thread pool. */
export async function fsyncDirectory(dir: string): Promise<void> {
  const fd = openSync(dir, "r");
  try {
    await fsync({ fd });
  } finally {
    closeSync(fd);
  }
}
