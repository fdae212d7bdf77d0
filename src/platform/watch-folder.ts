import { closeSync, type FSWatcher, openSync, watch } from "node:fs";
import { pathOfOpen, pathOnly } from "./files.ts";

/** As Node's `watch` for a folder, whatever its name: Bun's takes a backslash for a separator. */
export function watchFolder(path: string, changed: (name: string | null) => void): FSWatcher {
  const listener = (_: string, name: string | null) => changed(name);
  if (!path.includes("\\")) return watch(path, listener);
  const fd = openSync(path, pathOnly);
  try {
    // Open for as long as it is watched, so that no other folder has the number.
    return watch(pathOfOpen(fd, path), listener).once("close", () => closeSync(fd));
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}
