// Installs kubun as it runs on Deno. Deno's compiler would download a runtime, so the installed
// program is a script, which runs a copy of Deno and of the bundle in a directory beside it.
import { createHash } from "node:crypto";
import {
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { readText, writeDurable } from "../../../platform/files.ts";
import { mustRun } from "../../../platform/process.ts";
import {
  bunProgram,
  denoBuildFile,
  findBun,
  isBundled,
  LAUNCHER_VARIABLE,
  sourceFile,
} from "../../../platform/program.ts";
import { programFingerprint } from "../../../platform/program-files.ts";
import { findProcesses } from "../../processes/find.ts";
import { INSTALLED_EXECUTABLE, underRoot } from "./service.ts";

const PROGRAM_DIR = dirname(INSTALLED_EXECUTABLE);
/** Each version has a directory, because a running process loads its modules on demand. */
const VERSION_PREFIX = "deno-";

const scriptFor = (directory: string): string => `#!/bin/sh
export ${LAUNCHER_VARIABLE}=${INSTALLED_EXECUTABLE}
export DENO_NO_UPDATE_CHECK=1 KUBUN_CALLED="\${0##*/}"
exec ${directory}/deno run --allow-all --no-config ${directory}/dist/deno/main.js "$@"
`;

/** Anything larger is a compiled executable. */
const MAX_SCRIPT_BYTES = 4096;

/** The installed program's text, or "" if it is no script. */
function scriptOf(program: string): string {
  const size = statSync(program, { throwIfNoEntry: false })?.size ?? 0;
  return size > MAX_SCRIPT_BYTES ? "" : (readText(program) ?? "");
}

/** Whether this process runs the installed program, on either runtime. */
export const isInstalledProgram = (): boolean =>
  process.execPath === INSTALLED_EXECUTABLE ||
  scriptOf(INSTALLED_EXECUTABLE).includes(`exec ${process.execPath} `);

function versionName(): string {
  const { size, mtimeMs } = statSync(process.execPath);
  const identity = [programFingerprint(denoBuildFile("")), size, mtimeMs].join();
  return VERSION_PREFIX + createHash("sha256").update(identity).digest("hex").slice(0, 12);
}

function copyProgramFile(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true });
  copyFileSync(from, to);
  chmodSync(to, 0o755);
}

/** Copies the parts of the package that Deno needs, in the package's layout. */
function copyPackage(to: string, script: string): void {
  copyProgramFile(process.execPath, join(to, "deno"));
  cpSync(denoBuildFile(""), join(to, "dist/deno"), { recursive: true });
  copyProgramFile(sourceFile("../bin/bun"), join(to, "bin/bun"));
  writeDurable(join(to, "bin/kubun"), script, 0o755);
  // For pods with `runtimeClassName: bun`.
  const bun = findBun();
  if (bun) copyProgramFile(bun.path, join(to, "node_modules/bun/bin/bun.exe"));
}

/** Writes this version's directory below `root`, and the script that runs it to `file`. */
export async function copyDenoProgram(file: string, root: string): Promise<void> {
  if (!isBundled)
    await mustRun([bunProgram().path, sourceFile("../scripts/bundles/deno-build.ts")]);
  const directory = join(PROGRAM_DIR, versionName());
  const target = underRoot(root, directory);
  if (!existsSync(target)) {
    const partial = `${target}.partial`;
    rmSync(partial, { recursive: true, force: true });
    copyPackage(partial, scriptFor(directory));
    await mustRun(["sync", "-f", partial]);
    renameSync(partial, target);
  }
  writeDurable(file, scriptFor(directory), 0o755);
}

/** Deletes the versions that neither the installed program nor another process runs. */
export function removeUnusedDenoPrograms(root: string): void {
  const parent = underRoot(root, PROGRAM_DIR);
  if (!existsSync(parent)) return;
  const script = scriptOf(underRoot(root, INSTALLED_EXECUTABLE));
  for (const name of readdirSync(parent).filter((each) => each.startsWith(VERSION_PREFIX))) {
    const program = join(parent, name, "deno");
    const users = findProcesses((args) => (args[0] === program ? {} : undefined));
    const isInUse = users.some((user) => user.process.pid !== process.pid);
    if (!isInUse && !script.includes(`/${name}/`))
      rmSync(join(parent, name), { recursive: true, force: true });
  }
}
