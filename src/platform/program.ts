// What this program itself is.
import { join } from "node:path";
import { isBun, isDeno } from "./runtime/name.ts";

declare global {
  /** Set before the bundle is loaded, which knows only where its sources lay. */
  var kubunBundleFolder: string | undefined;
}

/** Whether kubun is an executable of its own, with the runtime and all files inside. */
export const isExecutable = import.meta.dirname.startsWith("/$bunfs");

/** Where the sources lie compiled ahead, if this is it: scripts/bundle.ts. */
export const bundleFolder = globalThis.kubunBundleFolder;
/** Whether the modules are compiled into others, and none can be loaded by its path. */
export const isOneFile = isExecutable || bundleFolder !== undefined;
/** Deno gives the sources no `require`. In compiled code, the bundler has resolved each call of it. */
export const lacksRequire = isDeno && !isOneFile;

/** Path of a file below src/, which an executable has not. */
export const sourceFile = (name: string): string =>
  join(bundleFolder ? join(bundleFolder, "../../src") : join(import.meta.dirname, ".."), name);

/** A file that was written with this copy of kubun. */
export const programFile = isExecutable ? process.execPath : sourceFile("main.ts");

/** Bun would take the environment from `.env` of the folder that it is started in, and run what its `bunfig.toml` preloads. */
export const ownSettings = ["--no-env-file", "--config=/dev/null"];

/** How this program is started again with other arguments. */
export const selfCommand = (...args: string[]): string[] => [
  process.execPath,
  ...(isExecutable ? [] : [...(isDeno ? ["run", "--allow-all"] : ownSettings), isBun ? Bun.main : process.argv[1]!]),
  ...args,
];

/** Of the Bun that this runs on. */
export const bunVersion = isBun ? Bun.version : (process.versions.deno ?? process.versions.node);
/** The commit that it was built from. */
export const bunRevision = isBun ? Bun.revision : "";
