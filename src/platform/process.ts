// Processes that may outlive us, told apart from later ones with the same pid.

import { readFileSync } from "node:fs";
import { processInfo } from "./darwin/processes.ts";
import { procStat } from "./process-table.ts";
import { runtime } from "./runtime/runtime.ts";
import { isLinux } from "./system.ts";
import { pollUntil } from "./wait.ts";

/** A process by pid and start time, which together are unique until the machine boots again. */
export interface ProcessId {
  pid: number;
  /** Clock ticks since boot (proc(5), /proc/pid/stat field 22); on macOS, microseconds since the epoch. */
  start: string;
}

/** The process that has this pid now, if any that has not ended, whether or not its parent has heard of it. */
export function identify(pid: number): ProcessId | undefined {
  if (!isLinux) {
    const start = processInfo(pid)?.start;
    return start === undefined ? undefined : { pid, start };
  }
  const fields = procStat(pid);
  return fields === undefined || hasEnded(fields) ? undefined : { pid, start: fields[19] ?? "" };
}

/** The first thread is a zombie before the others have ended, which hold the process's files until then, as in an fdatasync under way. */
const hasEnded = ({ 0: state, 17: threads }: string[]) => state === "X" || (state === "Z" && Number(threads) <= 1);

/** Whether exactly this process still runs. */
export function alive(id: ProcessId): boolean {
  return identify(id.pid)?.start === id.start;
}

/** Whether its main thread is running, or waiting for a CPU or a disk, as opposed to idle, stopped or gone. */
export function isBusy(id: ProcessId): boolean {
  const fields = procStat(id.pid);
  return fields?.[19] === id.start && (fields[0] === "R" || fields[0] === "D");
}

/** Sends a signal to exactly this process; false if it is gone. */
export function signal(id: ProcessId, name: NodeJS.Signals | number): boolean {
  if (!alive(id)) return false;
  try {
    process.kill(id.pid, name);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return false;
    throw error;
  }
}

/** Gives the processes `grace` milliseconds to exit, and kills the rest. Resolves when all are gone. */
export async function killAfter(processes: readonly ProcessId[], grace: number): Promise<void> {
  const haveExited = (): boolean => !processes.some(alive);
  await pollUntil(haveExited, { interval: 5, timeout: grace });
  for (const id of processes) signal(id, "SIGKILL");
  await pollUntil(haveExited, { interval: 5 });
}

/**
 * Whether a signal that would end a program does anything to this process. The
 * first process of a PID namespace gets only those that it handles
 * (pid_namespaces(7)). True also for one that is gone.
 */
export function notices(pid: number, signal: number): boolean {
  let status: string;
  try {
    status = readFileSync(`/proc/${pid}/status`, "utf8");
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return true;
    throw error;
  }
  const has = (set: string) => {
    const mask = BigInt(`0x${new RegExp(`^${set}:\\s*([0-9a-f]+)`, "m").exec(status)?.[1] ?? "0"}`);
    return ((mask >> BigInt(signal - 1)) & 1n) === 1n;
  };
  const first = /^NSpid:.*\s1$/m.test(status);
  // One that ignores it on purpose has something to finish.
  return !first || has("SigCgt") || has("SigIgn");
}

let boot: string | undefined;

/** Changes with each boot of the machine. */
export function bootId(): string {
  boot ??= readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  return boot;
}

export interface RunResult {
  code: number;
  stdout: string;
  stderr: string;
}

export interface RunOptions {
  input?: string | Uint8Array;
  env?: Record<string, string | undefined>;
  cwd?: string;
  /** Milliseconds until it is killed. */
  timeout?: number;
}

/** Writes all of a program's input. One that ends before it has read that says why itself. */
async function give(stdin: Bun.FileSink, input: string | Uint8Array): Promise<void> {
  try {
    await stdin.write(input);
    await stdin.end();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EPIPE") throw error;
  }
}

/** Milliseconds for which the output of a killed program is still read. */
const PIPE_GRACE = 500;

/** Runs a program to its end. Rejects only if it can't be started. */
export async function run(argv: readonly string[], options: RunOptions = {}): Promise<RunResult> {
  const { input, env = process.env, cwd, timeout } = options;
  const child = runtime.spawn([...argv], {
    // Given as a whole, megabytes would take three times the processor's time.
    stdin: input === undefined ? "ignore" : "pipe",
    stdout: "pipe",
    stderr: "pipe",
    env,
    ...(cwd === undefined ? {} : { cwd }),
  });
  const finished = Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
    input === undefined || !child.stdin ? undefined : give(child.stdin, input),
  ]).then(([stdout, stderr, code]) => ({ code, stdout, stderr }));
  if (!timeout) return finished;
  const killed = Promise.withResolvers<RunResult>();
  const timer = setTimeout(async () => {
    child.kill("SIGKILL");
    const code = (await child.exited) || 137;
    // Its own children may keep the pipes open forever.
    setTimeout(killed.resolve, PIPE_GRACE, { code, stdout: "", stderr: `timed out after ${timeout / 1000}s` }).unref();
  }, timeout);
  return Promise.race([finished, killed.promise]).finally(() => clearTimeout(timer));
}

/** Runs a program to its end, and nothing else meanwhile. Throws only if it can't be started. */
export function runSync(argv: readonly string[]): RunResult {
  const { exitCode, stdout, stderr } = runtime.spawnSync([...argv], { stdin: "ignore", stdout: "pipe", stderr: "pipe", env: process.env });
  return { code: exitCode, stdout: stdout.toString(), stderr: stderr.toString() };
}

/** Runs a program that has to succeed; the error holds what it said. */
export async function mustRun(argv: readonly string[], options: RunOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await run(argv, options);
  if (code !== 0) throw new Error(`${argv.slice(0, 3).join(" ")}: exit code ${code}: ${(stderr || stdout).trim()}`);
  return stdout;
}
