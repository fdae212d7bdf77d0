// Runs programs, and tracks processes safely across PID reuse.

import { processInfo } from "./darwin/processes.ts";
import { readText } from "./files.ts";
import { procFile, procStat } from "./process-table.ts";
import type { Input, RunResult } from "./runtime/model/processes.ts";
import { withoutOomProtection } from "./runtime/oom-score.ts";
import { runtime } from "./runtime/runtime.ts";
import { isLinux } from "./system.ts";
import { pollUntil, unlessAborted } from "./time/wait.ts";

/** A process by pid and start time, which together are unique until the machine boots again. */
export interface ProcessId {
  pid: number;
  /**
   * Clock ticks since boot (proc(5), /proc/pid/stat field 22); on macOS, microseconds since the
   * epoch.
   */
  start: string;
}

/**
 * Identifies the process with this PID. Returns undefined if it has exited, even if it is still a
 * zombie.
 */
export function identifyProcess(pid: number): ProcessId | undefined {
  if (!isLinux) {
    const start = processInfo(pid)?.start;
    return start === undefined ? undefined : { pid, start };
  }
  const fields = procStat(pid);
  return fields === undefined || hasExited(fields) ? undefined : { pid, start: fields[19] ?? "" };
}

/**
 * Whether all threads have exited. The main thread becomes a zombie before the others, which may
 * still hold files open, as during fdatasync.
 */
const hasExited = ({ 0: state, 17: threads }: string[]) =>
  state === "X" || (state === "Z" && Number(threads) <= 1);

/** Whether the process is still running. False if its PID has been reused by another process. */
export function isProcessAlive(id: ProcessId): boolean {
  return identifyProcess(id.pid)?.start === id.start;
}

/** The kernel's flag in field 9 of /proc/pid/stat. */
const PF_EXITING = 0x4;

/** Whether the process has begun to exit. Closing a TUN device can then take a while. */
export function isExiting(id: ProcessId): boolean {
  const fields = isLinux ? procStat(id.pid) : undefined;
  return fields?.[19] === id.start && (Number(fields[6]) & PF_EXITING) !== 0;
}

/** Whether the process has exited, and is no longer a zombie. Linux only. */
export const isReaped = (id: ProcessId): boolean => procStat(id.pid)?.[19] !== id.start;

/**
 * Whether a process's main thread is running or waiting for a CPU or a disk, as opposed to idle,
 * stopped or gone.
 */
export function isBusy(id: ProcessId): boolean {
  const fields = procStat(id.pid);
  return fields?.[19] === id.start && (fields[0] === "R" || fields[0] === "D");
}

/** Sends a signal to exactly this process; false if it is gone. */
export function signalProcess(id: ProcessId, name: NodeJS.Signals | number): boolean {
  if (!isProcessAlive(id)) return false;
  try {
    process.kill(id.pid, name);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return false;
    throw error;
  }
}

/**
 * Gives the processes `grace` milliseconds to exit, and kills the rest. Resolves when all are gone.
 */
export async function killAfter(processes: readonly ProcessId[], grace: number): Promise<void> {
  const haveExited = (): boolean => !processes.some(isProcessAlive);
  await pollUntil(haveExited, { interval: 5, timeout: grace });
  for (const id of processes) signalProcess(id, "SIGKILL");
  await pollUntil(haveExited, { interval: 5 });
}

/**
 * Whether a terminating signal has any effect on a process. PID 1 of a namespace gets only the
 * signals that it handles (pid_namespaces(7)). Also true if the process is gone.
 */
export function reactsToSignal(pid: number, signal: number): boolean {
  const status = procFile(pid, "status");
  if (status === undefined) return true;
  const has = (set: string) => {
    const mask = BigInt(`0x${new RegExp(`^${set}:\\s*([0-9a-f]+)`, "m").exec(status)?.[1] ?? "0"}`);
    return ((mask >> BigInt(signal - 1)) & 1n) === 1n;
  };
  const isInit = /^NSpid:.*\s1$/m.test(status);
  // SigIgn also counts: a process that explicitly ignores the signal is assumed to need its grace
  // period to finish work.
  return !isInit || has("SigCgt") || has("SigIgn");
}

let boot: string | undefined;

/** The kernel's boot ID, which changes with each boot. Without one, as in gVisor, its boot time. */
export function bootId(): string {
  boot ??= readText("/proc/sys/kernel/random/boot_id")?.trim();
  boot ??= /^btime \d+/m.exec(readText("/proc/stat") ?? "")?.[0] ?? "unknown";
  return boot;
}

export type { RunResult };

export interface RunOptions {
  input?: string | Uint8Array;
  env?: Record<string, string | undefined>;
  cwd?: string;
  /** Milliseconds after which the program is killed. */
  timeout?: number;
  /** Kills the program when it aborts. `run` then rejects at once, with the signal's reason. */
  signal?: AbortSignal;
  /** Gets the standard error as it arrives, in place of the result. */
  onStderr?(chunk: Uint8Array): void;
}

/**
 * Writes a program's input. EPIPE is ignored, because a program that exits early reports its own
 * error.
 */
async function writeInput(stdin: Input, input: string | Uint8Array): Promise<void> {
  try {
    await stdin.write(input);
    await stdin.end();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EPIPE") throw error;
  }
}

/** Milliseconds for which the output of a killed program is still read. */
const PIPE_GRACE = 500;

/** Runs a program to completion. Rejects only if it cannot be started, or on an abort. */
export async function run(argv: readonly string[], options: RunOptions = {}): Promise<RunResult> {
  const { input, env = process.env, cwd, timeout, signal, onStderr } = options;
  signal?.throwIfAborted();
  const child = withoutOomProtection(() =>
    runtime.spawn(argv, {
      // Passing a large input to spawn directly takes three times the CPU.
      stdin: input === undefined ? "ignore" : "pipe",
      stdout: "pipe",
      stderr: "pipe",
      env,
      ...(cwd === undefined ? {} : { cwd }),
    }),
  );
  const kill = (): void => void child.kill("SIGKILL");
  signal?.addEventListener("abort", kill);
  const exited = Promise.all([
    new Response(child.stdout).text(),
    onStderr
      ? new Response(child.stderr)
          .body!.pipeTo(new WritableStream({ write: onStderr }))
          .then(() => "")
      : new Response(child.stderr).text(),
    child.exited,
    input === undefined || !child.stdin ? undefined : writeInput(child.stdin, input),
  ]).then(([stdout, stderr, code]) => ({ code, stdout, stderr }));
  const finished = unlessAborted(exited, signal).finally(() =>
    signal?.removeEventListener("abort", kill),
  );
  if (!timeout) return finished;
  const killed = Promise.withResolvers<RunResult>();
  const timer = setTimeout(async () => {
    child.kill("SIGKILL");
    const code = (await child.exited) || 137;
    // The program's children may keep the pipes open forever.
    setTimeout(killed.resolve, PIPE_GRACE, {
      code,
      stdout: "",
      stderr: `timed out after ${timeout / 1000}s`,
    }).unref();
  }, timeout);
  return Promise.race([finished, killed.promise]).finally(() => clearTimeout(timer));
}

/** Runs a program synchronously. Throws only if it cannot be started. */
export function runSync(
  argv: readonly string[],
  { env = process.env }: Pick<RunOptions, "env"> = {},
): RunResult {
  return withoutOomProtection(() => runtime.spawnSync(argv, env));
}

/** Runs a program and returns its stdout. If it fails, the error includes its output. */
export async function mustRun(argv: readonly string[], options: RunOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await run(argv, options);
  if (code !== 0)
    throw new Error(
      `${argv.slice(0, 3).join(" ")}: exit code ${code}: ${(stderr || stdout).trim()}`,
    );
  return stdout;
}
