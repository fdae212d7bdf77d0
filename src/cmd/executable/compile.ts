// Compiles kubun and Bun into one executable.
import { chmodSync, copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { appendCompressed } from "../../platform/appended-file.ts";
import { run } from "../../platform/process.ts";
import { type Build, isExecutable, sourceFile } from "../../platform/program.ts";
import { threadFiles } from "../../platform/threads.ts";
import { commitOf } from "./commit.ts";
import { removeSignature } from "./mach-o.ts";
import { noticesOf } from "./notices.ts";

/** The entry points: the main program and the worker threads. */
export const entries: readonly string[] = ["main.ts", ...threadFiles].map((file) =>
  join("src", file),
);

/**
 * Hashes of the code that a cluster uses, written by scripts/bundles/bytecode-order.ts. Bun places that
 * code together, so fewer pages of the executable are read. An outdated file only makes the saving
 * smaller.
 */
export const bytecodeOrderFile: string = sourceFile("../release/profiles/bytecode.order");
/** The same for the native build, written by scripts/bundles/native-order.ts. */
export const nativeOrderFile: string = sourceFile("../release/profiles/native.order");

export const buildFlags: Readonly<Record<Build, readonly string[]>> = {
  native: [
    "--aot",
    "--aot-harden=bounds-checks",
    // Scheduler plugins are code from disk.
    "--aot-allow-code-from-disk",
    // Stack traces keep their names, files and lines, but `toString` of a function has no code.
    "--no-compile-function-source",
  ],
  bytecode: ["--minify-syntax", "--minify-whitespace", "--bytecode"],
};
const orderFlags: Readonly<Record<Build, string>> = {
  native: `--aot-order=${nativeOrderFile}`,
  bytecode: `--bytecode-order=${bytecodeOrderFile}`,
};
/** The code is split into chunks, so that a command loads only its own. */
const splittingFlags: readonly string[] = ["--format=esm", "--splitting"];
/** See `noAutoloadFlags` of src/platform/program.ts. */
const noAutoloadFlags: readonly string[] = [
  "--no-compile-autoload-dotenv",
  "--no-compile-autoload-bunfig",
];
/**
 * Lets the executable resolve the imports of a user's scheduler plugin through package.json and
 * tsconfig.json.
 */
const resolverFlags: readonly string[] = [
  "--compile-autoload-package-json",
  "--compile-autoload-tsconfig",
];
/**
 * Leaves out cbor-x's native add-on. src/platform/cbor-environment.ts disables it, and its loader
 * would put the path of this checkout into the executable.
 */
const WITHOUT_ADDON = "--external=cbor-extract";
/** Bun has bcrypt built in. */
const withoutDenoLibraries: readonly string[] = ["--external=bcryptjs"];

/** What a build cannot read from the package later, as definitions for the bundler. */
export const embeddedGlobals = (root: string): Record<string, string> => ({
  "globalThis.kubunCommit": JSON.stringify(commitOf(root)),
  "globalThis.kubunNotices": JSON.stringify(noticesOf(root)),
});

export interface CompileOptions {
  /** By default bytecode, which compiles in seconds and for any platform. */
  build?: Build;
  /** Whether a native build can write an order file. Every bytecode build can. */
  recordsOrder?: boolean;
  /** The package's directory; by default this one. */
  root?: string;
  /** The cross-compilation target. Defaults to the Bun executable that runs this process. */
  target?: {
    /** Such as "linux-arm64-musl". */
    platform: string;
    /** The path of Bun's executable for that platform, in the version that this process runs on. */
    bun: string;
  };
}

/** The native compiler also prints many warnings, which would hide the errors. */
function errorsIn(output: string): string {
  const errors = output.match(/^error: .*(\n +\S.*)*/gm);
  return errors ? errors.join("\n").slice(0, 1000) : output.trim().slice(-1000);
}

/** Throws with the compiler's errors if it fails. */
export async function compile(
  file: string,
  {
    build = "bytecode",
    recordsOrder = false,
    root = sourceFile(".."),
    target,
  }: CompileOptions = {},
): Promise<void> {
  const cross = target
    ? [`--target=bun-${target.platform}`, `--compile-executable-path=${target.bun}`]
    : [];
  const globals = { ...embeddedGlobals(root), "globalThis.kubunBuild": JSON.stringify(build) };
  const defines = Object.entries(globals).flatMap(([name, value]) => [
    "--define",
    `${name}=${value}`,
  ]);
  const flags = [
    "--compile",
    ...buildFlags[build],
    recordsOrder ? "--aot-record-order" : orderFlags[build],
    ...splittingFlags,
    ...noAutoloadFlags,
    ...resolverFlags,
    WITHOUT_ADDON,
    ...withoutDenoLibraries,
    ...defines,
    ...cross,
    "--outfile",
    file,
  ];
  // The result must not depend on which program happened to run kubun first.
  const env = { ...process.env, NODE_ENV: undefined, BUN_OPTIONS: undefined };
  const { code, stdout, stderr } = await run([process.execPath, "build", ...entries, ...flags], {
    cwd: root,
    env,
  });
  if (code !== 0)
    throw new Error(
      `failed to compile the executable: ${errorsIn(stdout + stderr) || `exit code ${code}`}`,
    );
  if (build === "native") appendCompressed(file, process.execPath);
  if ((target?.platform ?? `${process.platform}-${process.arch}`) !== "darwin-x64") return;
  // Bun signs the result only for arm64. On x86-64, Bun's original signature remains and is now
  // invalid. None is required, so remove it.
  const bytes = readFileSync(file);
  removeSignature(bytes);
  writeFileSync(file, bytes);
}

/** Writes this program to a path, as an executable. */
export async function copySelf(file: string): Promise<void> {
  if (isExecutable) copyFileSync(process.execPath, file);
  else await compile(file);
  chmodSync(file, 0o755);
}
