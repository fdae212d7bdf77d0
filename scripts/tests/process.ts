// Runs one process of a test run, with its output in a log file.
import { closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { root } from "../../test/e2e/support/tools.ts";

export interface ProcessResult {
  title: string;
  exitCode: number;
  seconds: number;
  /** With that of the children that it waited for. */
  cpuSeconds: number;
  /** The log's path, relative to the repository. */
  logFile: string;
  log: string;
}

export interface ProcessOptions {
  env: Readonly<Record<string, string | undefined>>;
  /** Prints the output as it comes. */
  isVerbose: boolean;
  /** Kills the process. */
  signal: AbortSignal;
}

/**
 * Tunes Go and JavaScriptCore for processes that live for seconds on CPUs that are all busy.
 * Compiling and collecting on further threads then costs more than it saves. `test:all` leaves
 * these out, and so runs every program as users do.
 */
export const shortLivedProcesses: Readonly<Record<string, string>> = {
  GOGC: "800",
  GOMAXPROCS: "1",
  BUN_JSC_numberOfGCMarkers: "1",
  BUN_JSC_useConcurrentGC: "0",
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "20000",
  BUN_JSC_thresholdForOptimizeAfterLongWarmUp: "20000",
  BUN_JSC_thresholdForOptimizeSoon: "20000",
  BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "1000000",
};

export const logFileOf = (title: string): string =>
  join(".cache/test-logs", `${title.replaceAll(/[^\w.]+/g, "-")}.log`);

export async function runProcess(
  title: string,
  command: readonly string[],
  { env, isVerbose, signal }: ProcessOptions,
): Promise<ProcessResult> {
  const logFile = logFileOf(title);
  const logPath = join(root, logFile);
  mkdirSync(dirname(logPath), { recursive: true });
  // A file and not a pipe, which a process that a test left running would hold open.
  const output = openSync(logPath, "w");
  const started = performance.now();
  const child = Bun.spawn([...command], {
    cwd: root,
    env,
    stdio: ["ignore", output, output],
    signal,
    killSignal: "SIGKILL",
  });
  closeSync(output);
  const follow = ["tail", "-n+1", "-s0.1", "-f", `--pid=${child.pid}`, logPath];
  const tail = isVerbose ? Bun.spawn(follow, { stdout: "inherit" }) : undefined;
  const exitCode = await child.exited;
  const seconds = (performance.now() - started) / 1000;
  await tail?.exited;
  const cpuSeconds = Number(child.resourceUsage()?.cpuTime.total ?? 0) / 1e6;
  return { title, exitCode, seconds, cpuSeconds, logFile, log: readFileSync(logPath, "utf8") };
}
