// What clusters change on the machine, noted down before the first change. All clusters share
// the notes, and the last one that ends puts things back by them.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeAtomic } from "../../platform/files.ts";

export const SHARED_DIR = "/run/kubun";

/** Values as they were before kubun, by what they belong to. */
export interface Notes {
  read(): Record<string, string>;
  /** Keeps what is noted already: that was before. */
  add(before: Readonly<Record<string, string>>): void;
  forget(): void;
}

export function notes(name: string): Notes {
  const file = join(SHARED_DIR, name);
  const read = () => (existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Record<string, string>) : {});
  return {
    read,
    add(before) {
      const saved = read();
      if (Object.keys(before).every((key) => key in saved)) return;
      mkdirSync(SHARED_DIR, { recursive: true });
      writeAtomic(file, JSON.stringify({ ...before, ...saved }));
    },
    forget: () => rmSync(file, { force: true }),
  };
}

/** Beside the folders of clusters: a file for each component that runs by itself and has changed something. */
const NEED = ".needs";

/** Keeps the changes for a component that is part of no cluster of `up`, also when it ends, until `needed` is false. */
export function setNeeded(component: string, needed: boolean): void {
  const file = join(SHARED_DIR, `${component}${NEED}`);
  if (!needed) return rmSync(file, { force: true });
  mkdirSync(SHARED_DIR, { recursive: true });
  writeFileSync(file, "");
}

/** Whether clusters or components are left on this machine that need its settings. */
export const isUsed = (): boolean =>
  existsSync(SHARED_DIR) &&
  readdirSync(SHARED_DIR, { withFileTypes: true }).some((entry) => entry.isDirectory() || entry.name.endsWith(NEED));

/** Removes the notes' folder, unless another cluster that starts in this moment has made its own there. */
export function removeNotes(): void {
  try {
    rmdirSync(SHARED_DIR);
  } catch (error) {
    if (!["ENOENT", "ENOTEMPTY"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}
