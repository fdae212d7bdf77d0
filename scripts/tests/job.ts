// Runs one job and reads its results.
import { randomUUID } from "node:crypto";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { type FileResult, readJunit } from "./junit.ts";
import type { Job, Tier } from "./plan.ts";
import { Sandbox } from "./sandbox.ts";

export const root = join(import.meta.dirname, "../..");

export interface Outcome {
  job: Job;
  exitCode: number;
  seconds: number;
  cpuSeconds: number | undefined;
  files: FileResult[];
  /** The log's path, relative to the repository. */
  logFile: string;
  log: string;
}

/** Seconds per test and per job. They are only meant to catch hangs. */
const timeouts: Readonly<Record<Tier, { test: number; job: number }>> = {
  unit: { test: 120, job: 900 },
  system: { test: 120, job: 900 },
  e2e: { test: 300, job: 1500 },
  machine: { test: 3600, job: 7200 },
};

/**
 * How much longer a job may take with its slow tests. Some then need eight minutes of CPU time, and
 * get a third of a CPU.
 */
const SLOW_JOB_FACTOR = 3;

/**
 * The command prefix with which root runs unit tests unprivileged. Empty if user namespaces are not
 * allowed.
 */
const unprivileged = ((): readonly string[] => {
  const command = ["unshare", "--user", "--map-user=65534", "--map-group=65534"];
  return process.getuid?.() === 0 &&
    Bun.which("unshare") &&
    Bun.spawnSync([...command, "true"]).success
    ? command
    : [];
})();

export interface RunOptions {
  /** Prints the job's output as it comes. */
  isVerbose: boolean;
  /** Whether the slow tests run too. */
  isExhaustive: boolean;
  /** Further arguments of `bun test`. */
  args: readonly string[];
  /** The directory below which the job writes an LCOV report. */
  coverageDir?: string;
  /** Kills the job. */
  signal: AbortSignal;
}

export async function runJob(
  job: Job,
  { isVerbose, isExhaustive, args, coverageDir, signal }: RunOptions,
): Promise<Outcome> {
  const logFile = join(".cache/test-logs", `${job.title.replaceAll(/[^\w.]+/g, "-")}.log`);
  const report = join(root, logFile.replace(/log$/, "xml"));
  mkdirSync(join(root, ".cache/test-logs"), { recursive: true });
  rmSync(report, { force: true });
  // Generated tests take as long as their number of cases asks for.
  const timeout =
    timeouts[
      /^test\/(differential\/|e2e\/(commands|disturbances)\.)/.test(job.files[0]!)
        ? "machine"
        : job.tier
    ];
  const command = [
    ...[
      process.execPath,
      "test",
      `--timeout=${timeout.test * 1000}`,
      "--reporter=junit",
      `--reporter-outfile=${report}`,
    ],
    ...args,
    ...(coverageDir
      ? [
          "--coverage-reporter=lcov",
          `--coverage-dir=${join(coverageDir, basename(logFile, ".log"))}`,
        ]
      : []),
    ...job.files.map((file) => `./${file}`),
  ];
  await using sandbox =
    job.tier === "system" || job.tier === "e2e"
      ? new Sandbox(job.cpu === "first" ? 10 : 1)
      : undefined;
  // A file and not a pipe, which a process that a test left running would hold open.
  const output = openSync(join(root, logFile), "w");
  const kubunHome = join(tmpdir(), `kubun-home-${randomUUID()}`);
  const started = performance.now();
  const child = Bun.spawn(
    sandbox?.wrap(command, job.isOnline) ?? [
      ...(job.tier === "unit" ? unprivileged : []),
      ...command,
    ],
    {
      cwd: root,
      // Commands that look for a cluster must not find the developer's, or another job's.
      // With the default GOGC, a quarter of a kubectl command's CPU time is garbage collection.
      env: { GOGC: "400", ...process.env, KUBUN_HOME: kubunHome, ...job.env },
      stdio: ["ignore", output, output],
      signal: AbortSignal.any([
        signal,
        AbortSignal.timeout(timeout.job * (isExhaustive ? SLOW_JOB_FACTOR : 1) * 1000),
      ]),
      killSignal: "SIGKILL",
    },
  );
  closeSync(output);
  const tail =
    isVerbose &&
    Bun.spawn(["tail", "-n+1", "-s0.1", "-f", `--pid=${child.pid}`, logFile], {
      cwd: root,
      stdout: "inherit",
    });
  const exitCode = await child.exited;
  const seconds = (performance.now() - started) / 1000;
  rmSync(kubunHome, { recursive: true, force: true });
  if (tail) await tail.exited;
  return {
    job,
    exitCode,
    seconds,
    cpuSeconds: sandbox
      ? sandbox.cpuSeconds()
      : Number(child.resourceUsage()?.cpuTime.total ?? 0) / 1e6,
    files: existsSync(report) ? readJunit(readFileSync(report, "utf8")) : [],
    logFile,
    log: readFileSync(join(root, logFile), "utf8"),
  };
}

/**
 * Runs unit test files, and again after each change, until it is interrupted. Returns the exit
 * code.
 */
export function watch(files: readonly string[], args: readonly string[]): Promise<number> {
  const command = [
    process.execPath,
    "test",
    "--watch",
    `--timeout=${timeouts.unit.test * 1000}`,
    ...args,
  ];
  return Bun.spawn([...unprivileged, ...command, ...files.map((file) => `./${file}`)], {
    cwd: root,
    env: { ...process.env, KUBUN_HOME: join(root, ".cache/watch-home") },
    stdio: ["inherit", "inherit", "inherit"],
  }).exited;
}
