// Locks a data directory with flock(2), which is released however the process ends.
import { closeSync, existsSync, ftruncateSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { tryLock } from "../../platform/ffi.ts";

export class DirectoryLocked extends Error {
  override name = "DirectoryLocked";
}

/** Throws DirectoryLocked with the owner's PID. */
function take(dir: string, mode: "shared" | "exclusive"): { release(): void } {
  const path = join(dir, "lock");
  const fd = openSync(path, mode === "shared" && existsSync(path) ? "r" : "a+", 0o600);
  try {
    if (!tryLock(fd, mode)) {
      const owner = readFileSync(path, "utf8").trim();
      throw new DirectoryLocked(`data directory ${dir} is in use${owner ? ` by process ${owner}` : ""}`);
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

/** Takes the directory for this process. Throws DirectoryLocked. */
export const lockDirectory = (dir: string): { release(): void } => take(dir, "exclusive");

/** Keeps writers out while any number of processes read it. Throws DirectoryLocked. */
export const lockForReading = (dir: string): { release(): void } => take(dir, "shared");
