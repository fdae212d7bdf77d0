// Detects whether kubun runs from source, as an executable, or as a bundled library.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { isBun, isDeno } from "./runtime/name.ts";

declare global {
  /** Defined by scripts/library.ts. */
  var kubunLibraryDirectory: string | undefined;
}

/** Whether this is the compiled executable, which embeds the runtime and all files. */
export const isExecutable = import.meta.dirname.startsWith("/$bunfs");

/** dist/lib, if this is the library that was compiled for Node.js and Deno. */
export const libraryDirectory: string | undefined = globalThis.kubunLibraryDirectory;
/** Whether the modules are bundled, and so cannot be loaded by path. */
export const isBundled = isExecutable || libraryDirectory !== undefined;
/**
 * Whether `require` is unavailable, as when Deno runs the sources. In a bundle, the bundler has
 * already resolved all `require` calls.
 */
export const lacksRequire = isDeno && !isBundled;

/** The path of a file below src/. It does not exist in the executable. */
export const sourceFile = (name: string): string =>
  join(
    libraryDirectory ? join(libraryDirectory, "../../src") : join(import.meta.dirname, ".."),
    name,
  );

/**
 * The name of a link next to the compiled executable (dist/kubun). It points to the Bun binary that
 * compiled the executable.
 */
export const BUN_LINK = ".bun";

/**
 * Whether this is an executable outside of the npm package's directory, as in a release or after
 * `kubun install`.
 */
export const isStandalone: boolean =
  isExecutable &&
  ![`../${BUN_LINK}`, "../../src/main.ts"].every((path) =>
    existsSync(join(process.execPath, path)),
  );

/** The file that users run. Unlike dist/kubun, it follows updates of the package. */
export const launcher = (): string => {
  if (isStandalone) return process.execPath;
  return isExecutable ? join(process.execPath, "../../bin/kubun") : sourceFile("../bin/kubun");
};

/**
 * Returns the path of a Bun binary. For a standalone executable this is kubun itself, which acts as
 * Bun if BUN_BE_BUN is set.
 */
export function bunProgram(): { path: string; isKubun: boolean } {
  const link = join(process.execPath, "..", BUN_LINK);
  return isExecutable && !isStandalone && existsSync(link)
    ? { path: link, isKubun: false }
    : { path: process.execPath, isKubun: isExecutable };
}

/** Stops Bun from loading `.env` and the preloads of `bunfig.toml` from the working directory. */
export const noAutoloadFlags = ["--no-env-file", "--config=/dev/null"];

/** The command that runs this program with other arguments. */
export function selfCommand(...args: string[]): string[] {
  // A package manager deletes dist/kubun when it updates the package.
  if (isExecutable) return [existsSync(process.execPath) ? process.execPath : launcher(), ...args];
  return [
    process.execPath,
    ...(isDeno ? ["run", "--allow-all"] : noAutoloadFlags),
    isBun ? Bun.main : process.argv[1]!,
    ...args,
  ];
}

/** The version of the JavaScript runtime. */
export const bunVersion = isBun ? Bun.version : (process.versions.deno ?? process.versions.node);
/** The commit that Bun was built from. */
export const bunRevision = isBun ? Bun.revision : "";
