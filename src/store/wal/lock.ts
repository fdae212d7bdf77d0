// Locks a data directory with flock(2), which is released however the process ends.
import { closeSync, existsSync, ftruncateSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { tryLock } from "../../platform/ffi.ts";

export class DirectoryLocked extends Error {
  override name = "DirectoryLocked";
}

/** Throws DirectoryLocked with the owner's PID. */
function acquire(dir: string, mode: "shared" | "exclusive"): { release(): void } {
  const path = join(dir, "lock");
  const fd = openSync(path, mode === "shared" && existsSync(path) ? "r" : "a+", 0o600);
  try {
    if (!tryLock(fd, mode)) {
      const owner = readFileSync(path, "utf8").trim();
      throw new DirectoryLocked(
        `data directory ${dir} is in use${owner ? ` by process ${owner}` : ""}`,
      );
    }
    if (mode === "exclusive") {
      ftruncateSync(fd, 0);
      writeSync(fd, `${process.pid}\n`);
    }
  } catch (error) {
    closeSync(fd);
    throw error;
  }
  let held = true;
  return {
    release() {
      if (held) closeSync(fd);
      held = false;
    },
  };
}

/** Locks the directory exclusively. Throws DirectoryLocked. */
export const lockDirectory = (dir: string): { release(): void } => acquire(dir, "exclusive");

/** Takes a shared lock, which excludes writers but not other readers. Throws DirectoryLocked. */
export const lockForReading = (dir: string): { release(): void } => acquire(dir, "shared");
