// Detects whether kubun runs from source, as an executable, or as a bundled library.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isInExecutable, mainFile } from "./runtime/adapter/bun/program.ts";
import { isDeno, runtime } from "./runtime/runtime.ts";

declare global {
  /** Defined by scripts/library.ts. */
  var kubunLibraryDirectory: string | undefined;
  /** Defined by src/cmd/executable/compile.ts. */
  var kubunBuild: Build | undefined;
}

/** What an executable holds: machine code, or bytecode and Bun's JIT compiler. */
export type Build = "native" | "bytecode";

/** Undefined outside of kubun's executable. */
export const ownBuild: Build | undefined = globalThis.kubunBuild;

/** Whether this is the compiled executable, which embeds the runtime and all files. */
export const isExecutable = isInExecutable(import.meta.dirname);

/** dist/lib in the library for Node.js and Deno, and dist/deno in the program for Deno. */
export const libraryDirectory: string | undefined = globalThis.kubunLibraryDirectory;
/** Whether the modules are bundled, by our build or a program's, and so cannot be loaded by path. */
export const isBundled =
  isExecutable ||
  libraryDirectory !== undefined ||
  !import.meta.url.endsWith("/platform/program.ts");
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

/** The path of a file in dist/deno, which scripts/bundles/deno-build.ts writes. */
export const denoBuildFile = (name: string): string => sourceFile(join("../dist/deno", name));

/** The file that runs an entry point below src/. Deno runs no TypeScript in node_modules. */
export const entryFile = (name: string): string =>
  isDeno && isBundled ? denoBuildFile(name.replace(/\.ts$/, ".js")) : sourceFile(name);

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

/** A script that starts kubun on Deno sets this variable to its own path. */
export const LAUNCHER_VARIABLE = "KUBUN_DENO_LAUNCHER";

/** The script that started this process, or an ancestor with the same program, on Deno. */
function denoLauncher(): string | undefined {
  const path = isDeno ? process.env[LAUNCHER_VARIABLE] : undefined;
  if (!path || !existsSync(path)) return undefined;
  return readFileSync(path, "latin1").includes(entryFile("main.ts")) ? path : undefined;
}

/** The file that users run. Unlike dist/kubun, it follows updates of the package. */
export const launcher = (): string => {
  if (isStandalone) return process.execPath;
  if (isExecutable) return join(process.execPath, "../../bin/kubun");
  return denoLauncher() ?? sourceFile("../bin/kubun");
};

export interface BunProgram {
  path: string;
  version: string;
  revision: string;
  /**
   * Set if the file is a standalone executable of kubun. The bytecode build acts as Bun if
   * BUN_BE_BUN is set. The native build has no JIT compiler, so it carries Bun as an appended file.
   */
  inside?: Build;
}

let installedBun: BunProgram | undefined;

/** Asks the Bun that was installed with the package, or else the one on PATH. */
function findInstalledBun(): BunProgram | undefined {
  const facts = "[process.execPath, process.versions.bun, process.revision].join('\\n')";
  const argv = ["/bin/sh", sourceFile("../bin/bun"), ...noAutoloadFlags, "--print", facts];
  const { code, stdout } = runtime.spawnSync(argv, process.env);
  const [path = "", version = "", revision = ""] = stdout.split("\n");
  return code === 0 ? { path, version, revision } : undefined;
}

/** The Bun for pods and for compiling the executable. On Deno there may be none. */
export function findBun(): BunProgram | undefined {
  if (isDeno) {
    installedBun ??= findInstalledBun();
    return installedBun;
  }
  const { version, revision } = runtime;
  const link = join(process.execPath, "..", BUN_LINK);
  return isExecutable && !isStandalone && existsSync(link)
    ? { path: link, version, revision }
    : { path: process.execPath, version, revision, inside: ownBuild };
}

/** Like `findBun`, but throws if there is none. */
export function bunProgram(): BunProgram {
  const bun = findBun();
  if (bun) return bun;
  throw new Error(
    "Bun was not found: install the npm package 'bun' beside kubun, or put it on PATH",
  );
}

/** Stops Bun from loading `.env` and the preloads of `bunfig.toml` from the working directory. */
export const noAutoloadFlags = ["--no-env-file", "--config=/dev/null"];

/** Stops Deno from reading the deno.json and package.json of the working directory. */
const denoFlags = (): string[] => [
  "--allow-all",
  isBundled ? "--no-config" : `--config=${sourceFile("../deno.json")}`,
];

/** The command that runs this program with other arguments. */
export function selfCommand(...args: string[]): string[] {
  // A package manager deletes dist/kubun when it updates the package.
  if (isExecutable) return [existsSync(process.execPath) ? process.execPath : launcher(), ...args];
  if (isDeno) return [process.execPath, "run", ...denoFlags(), entryFile("main.ts"), ...args];
  return [process.execPath, ...noAutoloadFlags, mainFile(), ...args];
}

/** Whether `launcher` would start this runtime. The package's own starts Bun. */
export const hasLauncher = (): boolean => !isDeno || denoLauncher() !== undefined;

/** Like `selfCommand`, for a script that outlives this version of the package. */
export const launcherCommand = (): string[] => (hasLauncher() ? [launcher()] : selfCommand());
