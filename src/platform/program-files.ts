// The files that this program is made of, as they lie on the disk now.
import { lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { bunRevision, isExecutable, sourceFile } from "./program.ts";

/** Sources below a folder, tests left out. */
export const sourcesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => !name.includes(".test."));

/**
 * Names the code that a process runs which is started now: a version's number
 * stays the same while its sources are edited, or another copy takes its place.
 */
export function codeOnDisk(sources: string = sourceFile("")): string {
  if (isExecutable) {
    // Not its ctime, which changes when the runtime links it into an image.
    const { ino, mtimeMs, size } = lstatSync(process.execPath, { throwIfNoEntry: false }) ?? {};
    return `${process.execPath} ${ino} ${mtimeMs} ${size}`;
  }
  const files = sourcesIn(sources).map((name) => join(sources, name));
  // Not imported, because every command loads this file.
  const hash = process.getBuiltinModule("node:crypto").createHash("sha256").update(bunRevision);
  for (const file of files) {
    // Not the time of modification, which copying can set back.
    const state = lstatSync(file);
    if (!state.isDirectory()) hash.update(`${file}\0${state.ctimeMs}\0${state.size}\0`);
  }
  return hash.digest("hex");
}
