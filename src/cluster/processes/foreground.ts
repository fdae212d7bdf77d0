// Runs a command as a shell would: on the same terminal, with the same exit codes.

// biome-ignore lint/style/noRestrictedImports: the process gets the terminal
import { spawn } from "node:child_process";
import { constants as fs, statSync } from "node:fs";
import { constants } from "node:os";
import { resolve } from "node:path";
import { isatty } from "node:tty";
import { checkAccess } from "../../platform/runtime/access.ts";
import { signalChild } from "../../platform/runtime/spawn.ts";

export const forwardedSignals = ["SIGINT", "SIGTERM", "SIGQUIT"] as const;

const NOT_EXECUTABLE = 126;
const NOT_FOUND = 127;

function reportFailure(name: string, why: string, code: number): number {
  process.stderr.write(`kubun: ${name}: ${why}\n`);
  return code;
}

function isExecutable(path: string): boolean {
  try {
    checkAccess(path, fs.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/**
 * Returns the path of a command. If the command cannot be run, prints the reason and returns the
 * shell's exit code (126 or 127).
 */
export function findProgram(
  name: string,
  { PATH = "" }: NodeJS.ProcessEnv = process.env,
): string | number {
  const paths = name.includes("/")
    ? [resolve(name)]
    : PATH.split(":").map((dir) => resolve(dir, name));
  const found = paths.find(isExecutable);
  if (found) return found;
  const exists = name.includes("/") && statSync(name, { throwIfNoEntry: false });
  return exists
    ? reportFailure(name, "not an executable file", NOT_EXECUTABLE)
    : reportFailure(name, "command not found", NOT_FOUND);
}

/**
 * Resolves with the exit code, or with 128 plus the number of the signal that ended the command.
 */
export function runForwardingSignals(
  program: string,
  name: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  onSpawn?: (pid: number) => void,
): Promise<number> {
  const { promise, resolve: done } = Promise.withResolvers<number>();
  const onError = (error: Error) => done(reportFailure(name, error.message, NOT_EXECUTABLE));
  try {
    const child = spawn(program, args, { argv0: name, env, stdio: "inherit" });
    child
      .once("error", onError)
      .once("exit", (code, signal) => done(code ?? 128 + constants.signals[signal!]));
    if (child.pid !== undefined) onSpawn?.(child.pid);
    // A terminal sends Ctrl-C and Ctrl-\ to the command too, and many programs take a second one as
    // "stop at once".
    const hasTerminal = [0, 1, 2].some((fd) => isatty(fd));
    for (const signal of hasTerminal ? (["SIGTERM"] as const) : forwardedSignals)
      process.on(signal, () => signalChild(child, signal));
  } catch (error) {
    onError(error as Error);
  }
  return promise;
}
