// What this program itself is.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { isBun, isDeno } from "./runtime/name.ts";

declare global {
  /** Defined by scripts/library.ts. */
  var kubunLibraryDirectory: string | undefined;
}

/** Whether kubun is an executable of its own, with the runtime and all files inside. */
export const isExecutable = import.meta.dirname.startsWith("/$bunfs");

/** dist/lib, if this is the library that was compiled for Node.js and Deno. */
export const libraryDirectory: string | undefined = globalThis.kubunLibraryDirectory;
/** Whether the modules are compiled into others, and none can be loaded by its path. */
export const isOneFile = isExecutable || libraryDirectory !== undefined;
/** Deno gives the sources no `require`. In compiled code, the bundler has resolved each call of it. */
export const lacksRequire = isDeno && !isOneFile;

/** Path of a file below src/, which an executable has not. */
export const sourceFile = (name: string): string =>
  join(libraryDirectory ? join(libraryDirectory, "../../src") : join(import.meta.dirname, ".."), name);

/** Beside the executable that bin/kubun runs: a link to the Bun that compiled it. */
export const BUN_LINK = ".bun";

/** Whether this is an executable without a package around it, as in a release or after `kubun install`. */
export const isStandalone: boolean =
  isExecutable && ![`../${BUN_LINK}`, "../../src/main.ts"].every((path) => existsSync(join(process.execPath, path)));

/** The file that users run. Unlike dist/kubun, it follows updates of the package. */
export const launcher = (): string => {
  if (isStandalone) return process.execPath;
  return isExecutable ? join(process.execPath, "../../bin/kubun") : sourceFile("../bin/kubun");
};

/** Bun's executable. A standalone kubun has only itself, which is Bun where BUN_BE_BUN is set. */
export function bunProgram(): { path: string; isKubun: boolean } {
  const link = join(process.execPath, "..", BUN_LINK);
  return isExecutable && !isStandalone && existsSync(link)
    ? { path: link, isKubun: false }
    : { path: process.execPath, isKubun: isExecutable };
}

/** Bun would take the environment from `.env` of the folder that it is started in, and run what its `bunfig.toml` preloads. */
export const ownSettings = ["--no-env-file", "--config=/dev/null"];

/** How this program is started again with other arguments. */
export function selfCommand(...args: string[]): string[] {
  // A package manager deletes dist/kubun when it updates the package.
  if (isExecutable) return [existsSync(process.execPath) ? process.execPath : launcher(), ...args];
  return [process.execPath, ...(isDeno ? ["run", "--allow-all"] : ownSettings), isBun ? Bun.main : process.argv[1]!, ...args];
}

/** Of the Bun that this runs on. */
export const bunVersion = isBun ? Bun.version : (process.versions.deno ?? process.versions.node);
/** The commit that it was built from. */
export const bunRevision = isBun ? Bun.revision : "";
