import { closeSync, type FSWatcher, openSync, watch } from "node:fs";
import { pathOfFd, pathOnlyFlag } from "./files.ts";
import { realClock, type Timer, UNREF } from "./time/clock.ts";

/**
 * Milliseconds after which an event is repeated. Bun drops the events for a name that follow
 * another within about a millisecond, so a listener could otherwise miss the last change.
 */
const REPEAT_DELAY = 5;

export interface DirectoryWatcher {
  close(): void;
}

/** Bun treats a backslash as a separator. */
function watchAnyName(path: string, changed: (name: string | null) => void): FSWatcher {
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

/** Calls `changed` at least once after the last change of each entry, and also without a change. */
export function watchDirectory(
  path: string,
  changed: (name: string | null) => void,
): DirectoryWatcher {
  const repeats = new Map<string | null, Timer>();
  const watcher = watchAnyName(path, (name) => {
    const repeat = (): void => {
      repeats.delete(name);
      changed(name);
    };
    repeats.get(name)?.cancel();
    repeats.set(name, realClock.after(REPEAT_DELAY, repeat, UNREF));
    changed(name);
  });
  return {
    close() {
      watcher.close();
      for (const timer of repeats.values()) timer.cancel();
    },
  };
}
