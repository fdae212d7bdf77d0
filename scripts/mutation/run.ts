// Runs tests against mutants, each in a sandbox.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { root } from "../../test/e2e/support/tools.ts";
import {
  logFileOf,
  type ProcessResult,
  runProcess,
  shortLivedProcesses,
} from "../tests/process.ts";
import { runQueue } from "../tests/queue.ts";
import { slotsFor } from "../tests/slots.ts";
import { timeouts } from "../tests/tiers.ts";
import { type Mutant, PLAN_VARIABLE, type Plan, TRACER } from "./mutant.ts";

export type Verdict = "noticed" | "survived" | "not reached";

/** A test file's run without a mutant. */
export interface Trace {
  file: string;
  seconds: number;
  cpuSeconds: number;
  reached: ReadonlySet<Mutant>;
}

interface Limits {
  testSeconds: number;
  cpuSeconds: number;
}

/** With a mutant, tests hang if they take this many times as long, and a few seconds more. */
const HANG_FACTOR = 3;
const HANG_MARGIN_SECONDS = 4;

/** Wrong code must not reach the machine's files, processes or network. */
const sandbox = [
  ..."bwrap --unshare-all --uid 65534 --gid 65534 --cap-drop ALL --die-with-parent".split(" "),
  ..."--ro-bind / / --dev /dev --proc /proc --tmpfs /run".split(" "),
  ...["--size", String(2 ** 30), "--tmpfs", "/tmp"],
  ...["--ro-bind", root, root],
];

export const sourceOf = (file: string): string => readFileSync(join(root, file), "utf8");

async function runTests(
  title: string,
  plan: Plan,
  files: readonly string[],
  { testSeconds, cpuSeconds }: Limits,
): Promise<ProcessResult> {
  const planFile = join(root, `${logFileOf(title)}.json`);
  mkdirSync(dirname(planFile), { recursive: true });
  writeFileSync(planFile, JSON.stringify(plan));
  const command = [
    ...sandbox,
    // A test in an endless loop never times out.
    ...["prlimit", `--cpu=${Math.ceil(cpuSeconds)}`, "--core=0"],
    ...[process.execPath, "test", "--bail", `--timeout=${Math.ceil(testSeconds * 1000)}`],
    "--preload=./scripts/mutation/preload.ts",
    ...files.map((file) => `./${file}`),
  ];
  try {
    return await runProcess(title, command, {
      env: {
        ...shortLivedProcesses,
        PATH: process.env.PATH!,
        HOME: "/tmp",
        TMPDIR: "/tmp",
        [PLAN_VARIABLE]: planFile,
      },
      isVerbose: false,
      // Nor does a file that waits outside its tests.
      signal: AbortSignal.timeout(Math.ceil(10 * (testSeconds + cpuSeconds)) * 1000),
    });
  } finally {
    rmSync(planFile);
  }
}

/** Works on as many items at a time as keep the CPUs busy. */
export async function inParallel<T>(
  items: readonly T[],
  work: (item: T, index: number) => Promise<void>,
): Promise<void> {
  const tasks = items.map((item, index) => ({
    title: String(index),
    after: [],
    seconds: 0,
    cpu: "shared" as const,
    run: () => work(item, index).then(() => true),
  }));
  await runQueue(tasks, slotsFor(), new AbortController().signal);
}

/** Runs a test file without a mutant, to find those that it reaches. Throws if it fails. */
export async function trace(file: string, mutants: readonly Mutant[]): Promise<Trace> {
  const { exitCode, seconds, cpuSeconds, log, logFile } = await runTests(
    `trace ${file}`,
    { trace: mutants },
    [file],
    { testSeconds: timeouts.unit.test, cpuSeconds: timeouts.unit.test },
  );
  if (exitCode !== 0) throw new Error(`${file} fails without a mutant: see ${logFile}`);
  const lines = log.matchAll(new RegExp(`^${TRACER} (\\d+)$`, "gm"));
  const reached = new Set(lines.map(([, index]) => mutants[Number(index)]!));
  return { file, seconds, cpuSeconds, reached };
}

/** @param title names the log file */
export async function verdictOf(
  title: string,
  mutant: Mutant,
  traces: readonly Trace[],
): Promise<Verdict> {
  const reaching = traces.filter(({ reached }) => reached.has(mutant));
  if (reaching.length === 0) return "not reached";
  // The tests beside a file are the most likely to fail.
  const closeness = ({ file }: Trace): number =>
    [...file].findIndex((character, i) => character !== mutant.file[i]);
  const files = reaching
    .toSorted((a, b) => closeness(b) - closeness(a) || a.seconds - b.seconds)
    .map(({ file }) => file);
  const longest = Math.max(...reaching.map(({ seconds }) => seconds));
  const totalCpu = reaching.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
  const { exitCode } = await runTests(title, { plant: mutant }, files, {
    testSeconds: HANG_FACTOR * longest + HANG_MARGIN_SECONDS,
    cpuSeconds: HANG_FACTOR * totalCpu + HANG_MARGIN_SECONDS,
  });
  return exitCode === 0 ? "survived" : "noticed";
}
