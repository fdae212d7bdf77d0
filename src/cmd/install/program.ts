// The program that services run: one file, whatever it was installed from.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, copyFileSync } from "node:fs";
import { join } from "node:path";
import { isExecutable } from "../../platform/program.ts";
import { threadFiles } from "../../platform/threads.ts";

const root = join(import.meta.dirname, "../../..");

/** Files of the bundle: the program, and those that threads start from. */
const entries = ["main.ts", ...threadFiles].map((file) => join("src", file));

/** In parts, so that a command reads only its own. */
const quickToStart = ["--minify-syntax", "--minify-whitespace", "--bytecode", "--format=esm", "--splitting"];
/** See `ownSettings` of src/platform/program.ts. */
const deafToTheFolder = ["--no-compile-autoload-dotenv", "--no-compile-autoload-bunfig"];
/** src/platform/cbor-environment.ts disables it, and its loader would put the path of this checkout into the executable. */
const WITHOUT_ADDON = "--external=cbor-extract";

export interface Target {
  /** Such as "linux-arm64-musl". */
  platform: string;
  /** Path of Bun's executable for it, of the version that this process runs on. */
  bun: string;
}

/** Compiles this package and Bun into one executable, by default with the Bun that it runs on. */
export async function compile(file: string, target?: Target): Promise<void> {
  const cross = target ? [`--target=bun-${target.platform}`, `--compile-executable-path=${target.bun}`] : [];
  const flags = ["--compile", ...quickToStart, ...deafToTheFolder, WITHOUT_ADDON, ...cross, "--outfile", file];
  const child = spawn(process.execPath, ["build", ...entries, ...flags], { cwd: root, stdio: ["ignore", "pipe", "pipe"] });
  let said = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk: Buffer) => (said += chunk));
  const [code] = (await once(child, "close")) as [number | null];
  if (code !== 0) throw new Error(`failed to compile the executable: ${said.trim().slice(-1000)}`);
}

/** Puts this very program at a path. */
export async function copySelf(file: string): Promise<void> {
  if (isExecutable) copyFileSync(process.execPath, file);
  else await compile(file);
  chmodSync(file, 0o755);
}
