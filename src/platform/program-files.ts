// The files that this program is made of, as they lie on the disk now.
import { existsSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { bundleFolder, bunRevision, isExecutable, sourceFile } from "./program.ts";
import { isDeno } from "./runtime/name.ts";

/** Milliseconds after its start for which a process relies on the check of the bundle that it was loaded from. */
const CHECK_LASTS = 2000;

/** Sources below a folder, tests left out. */
export const sourcesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => !name.includes(".test."));

/** The bundle of the copy of kubun that lies in `root`, unless what it was made of has changed since. */
export function bundleOf(root: string): string | undefined {
  const file = join(root, "dist/bundle/main.js");
  if (!existsSync(file)) return undefined;
  // An installed package has no scripts, and nobody edits it.
  if (!existsSync(join(root, "scripts"))) return file;
  const made = lstatSync(file).mtimeMs;
  const src = join(root, "src");
  // Not the time of modification, which copying can set back.
  const isNewer = (path: string) => lstatSync(path).ctimeMs > made;
  return isNewer(join(root, "package-lock.json")) || sourcesIn(src).some((name) => isNewer(join(src, name))) ? undefined : file;
}

const isJustChecked = (): boolean => bundleFolder !== undefined && performance.now() < CHECK_LASTS;

/** The bundle that a process loads which is started now. Looking at every source takes some 20 ms. */
export function currentBundle(): string | undefined {
  if (isJustChecked()) return join(bundleFolder!, "main.js");
  return isExecutable || isDeno ? undefined : bundleOf(sourceFile(".."));
}

/** The environment for a `selfCommand` of a large command that runs at once, which then need not check the bundle again. */
export const selfEnvironment = (): NodeJS.ProcessEnv =>
  isJustChecked() ? { ...process.env, KUBUN_BUNDLE_CHECKED: String(process.pid) } : process.env;

/**
 * Names the code that a process runs which is started now: a version's number
 * stays the same while its sources are edited, or another copy takes its place.
 */
export function codeOnDisk(sources?: string): string {
  if (isExecutable) {
    // Not its ctime, which changes when the runtime links it into an image.
    const { ino, mtimeMs, size } = lstatSync(process.execPath);
    return `${process.execPath} ${ino} ${mtimeMs} ${size}`;
  }
  const bundle = sources === undefined && currentBundle();
  const folder = sources ?? sourceFile("");
  const files = bundle ? [bundle] : sourcesIn(folder).map((name) => join(folder, name));
  // Not imported, because every command loads this file.
  const hash = process.getBuiltinModule("node:crypto").createHash("sha256").update(bunRevision);
  for (const file of files) {
    // Not the time of modification, which copying can set back.
    const state = lstatSync(file);
    if (!state.isDirectory()) hash.update(`${file}\0${state.ctimeMs}\0${state.size}\0`);
  }
  return hash.digest("hex");
}
