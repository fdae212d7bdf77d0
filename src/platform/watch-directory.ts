import { closeSync, type FSWatcher, openSync, watch } from "node:fs";
import { pathOfFd, pathOnlyFlag } from "./files.ts";

/** fs.watch for a directory with any name. Bun treats a backslash as a separator. */
export function watchDirectory(path: string, changed: (name: string | null) => void): FSWatcher {
  const listener = (_: string, name: string | null) => changed(name);
  if (!path.includes("\\")) return watch(path, listener);
  const fd = openSync(path, pathOnlyFlag);
  try {
    // Keep the descriptor open while watching, so that its number is not reused.
    return watch(pathOfFd(fd, path), listener).once("close", () => closeSync(fd));
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}
