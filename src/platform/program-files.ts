// This program's files, as they currently are on disk.
import { lstatSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { entryFile, isExecutable } from "./program.ts";
import { runtime } from "./runtime/runtime.ts";

/** The source files below a directory, without tests. */
export const sourcesIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: "utf8" }).filter(
    (name) => !name.includes(".test."),
  );

/**
 * A fingerprint of the code that a new process would run. The version number would miss edited
 * sources and replaced executables.
 */
export function programFingerprint(sources: string = dirname(entryFile("main.ts"))): string {
  if (isExecutable) {
    // The executable's ctime is not used, because it changes when the runtime links the file into
    // an image.
    const { ino, mtimeMs, size } = lstatSync(process.execPath, { throwIfNoEntry: false }) ?? {};
    return `${process.execPath} ${ino} ${mtimeMs} ${size}`;
  }
  const files = sourcesIn(sources).map((name) => join(sources, name));
  // The module is loaded lazily, because every command loads this file.
  const hash = process
    .getBuiltinModule("node:crypto")
    .createHash("sha256")
    .update(runtime.revision);
  for (const file of files) {
    // Use ctime, because copying can preserve an old mtime.
    const state = lstatSync(file);
    if (!state.isDirectory()) hash.update(`${file}\0${state.ctimeMs}\0${state.size}\0`);
  }
  return hash.digest("hex");
}
