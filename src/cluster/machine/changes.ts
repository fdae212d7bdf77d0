// Records the original values of machine settings that clusters change. All clusters share the
// records, and the last one to stop restores the values.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { writeAtomic } from "../../platform/files.ts";

export const SHARED_DIR = "/run/kubun";

/** A file that records the original value of each changed setting. */
export interface OriginalValues {
  read(): Record<string, string>;
  /** Never overwrites a recorded value, since the first is the original. */
  add(before: Readonly<Record<string, string>>): void;
  remove(keys: readonly string[]): void;
  clear(): void;
}

export function originalValues(name: string): OriginalValues {
  const file = join(SHARED_DIR, name);
  const read = () =>
    existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Record<string, string>) : {};
  return {
    read,
    add(before) {
      const saved = read();
      if (Object.keys(before).every((key) => key in saved)) return;
      mkdirSync(SHARED_DIR, { recursive: true });
      writeAtomic(file, JSON.stringify({ ...before, ...saved }));
    },
    remove(keys) {
      const remaining = Object.entries(read()).filter(([key]) => !keys.includes(key));
      if (remaining.length > 0) writeAtomic(file, JSON.stringify(Object.fromEntries(remaining)));
      else rmSync(file, { force: true });
    },
    clear: () => rmSync(file, { force: true }),
  };
}

/** Suffix of the marker file of a standalone component that has changed settings. */
const MARKER_SUFFIX = ".needs";

/**
 * Marks whether a standalone component needs the changed settings. While it is marked, even after
 * it exits, they are not restored.
 */
export function markHostSettingsInUse(component: string, needed: boolean): void {
  const file = join(SHARED_DIR, `${component}${MARKER_SUFFIX}`);
  if (!needed) return rmSync(file, { force: true });
  mkdirSync(SHARED_DIR, { recursive: true });
  writeFileSync(file, "");
}

/** Whether clusters or components are left on this machine that need its settings. */
export const areHostSettingsInUse = (): boolean =>
  existsSync(SHARED_DIR) &&
  readdirSync(SHARED_DIR, { withFileTypes: true }).some(
    (entry) => entry.isDirectory() || entry.name.endsWith(MARKER_SUFFIX),
  );

/** Removes the shared directory, unless another cluster has just started using it. */
export function removeSharedDir(): void {
  try {
    rmdirSync(SHARED_DIR);
  } catch (error) {
    if (!["ENOENT", "ENOTEMPTY"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}
