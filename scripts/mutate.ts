// Plants a sample of one-line bugs, one at a time, and reports those that no quick test notices.
// docs/internals/testing.md describes it.
import { statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../test/e2e/support/tools.ts";
import { type Mutant, PLAN_VARIABLE, type Plan, TRACER } from "./mutation/mutant.ts";
import { sample, sourceOf } from "./mutation/sample.ts";
import { logFileOf, type ProcessResult, runProcess, shortLivedProcesses } from "./tests/process.ts";
import { costOf, testFileGlob } from "./tests/tiers.ts";

/** The plan of a trace must fit into an environment variable. */
const MAX_COUNT = 500;
/** Milliseconds after which a test is taken to hang. */
const TEST_TIMEOUT = 15_000;
/** A test in an endless loop never times out, so its process is killed after this long a silence. */
const MAX_SILENCE = 2 * TEST_TIMEOUT;
const USAGE = "Usage: sh scripts/run exec scripts/mutate.ts [--count N] [--seed N]";

/** Wrong code must not reach the machine's files, processes or network. */
const sandbox = [
  ..."bwrap --unshare-all --uid 65534 --gid 65534 --cap-drop ALL --die-with-parent".split(" "),
  ..."--ro-bind / / --dev /dev --proc /proc --tmpfs /tmp --tmpfs /run".split(" "),
  ...["--ro-bind", root, root],
];

function fail(message: string): never {
  console.error(message);
  process.exit(2);
}

async function runTests(
  title: string,
  plan: Plan,
  files: readonly string[],
): Promise<ProcessResult> {
  const flags = ["--bail", `--timeout=${TEST_TIMEOUT}`, "--preload=./scripts/mutation/preload.ts"];
  const hung = new AbortController();
  using _watchdog = setInterval(() => {
    if (Date.now() - statSync(join(root, logFileOf(title))).mtimeMs > MAX_SILENCE) hung.abort();
  }, 1000);
  return await runProcess(
    title,
    [...sandbox, process.execPath, "test", ...flags, ...files.map((file) => `./${file}`)],
    {
      env: {
        ...shortLivedProcesses,
        PATH: process.env.PATH!,
        HOME: "/tmp",
        TMPDIR: "/tmp",
        [PLAN_VARIABLE]: JSON.stringify(plan),
      },
      isVerbose: false,
      signal: hung.signal,
    },
  );
}

/** Runs the quick tests without a mutant, and returns the files that reach the place of each. */
async function trace(mutants: readonly Mutant[]): Promise<string[][]> {
  const quick = [...testFileGlob.scanSync(root)]
    .sort()
    .filter((file) => file.startsWith("src/") && costOf(file, sourceOf(file)) === "quick");
  const reaching = mutants.map((): string[] => []);
  for (const [directory, files] of Map.groupBy(quick, (file) => file.split("/")[1])) {
    console.error(`Running the tests of src/${directory} without a mutant`);
    const { exitCode, log, logFile } = await runTests(
      `trace ${directory}`,
      { trace: mutants },
      files,
    );
    if (exitCode !== 0) fail(`The quick tests fail without a mutant: see ${logFile}`);
    for (const [, index, file] of log.matchAll(new RegExp(`^${TRACER} (\\d+) (.+)$`, "gm")))
      reaching[Number(index)]!.push(file!);
  }
  return reaching;
}

async function verdictOf(mutant: Mutant, index: number, files: readonly string[]): Promise<string> {
  if (files.length === 0) return "not reached";
  // The tests beside a file are the most likely to fail.
  const closeness = (file: string): number => [...file].findIndex((c, i) => c !== mutant.file[i]);
  const ordered = files.toSorted((a, b) => closeness(b) - closeness(a));
  const { exitCode } = await runTests(`mutant ${index}`, { plant: mutant }, ordered);
  return exitCode === 0 ? "survived" : "noticed";
}

function describe({ file, start, end, replacement }: Mutant): string {
  const source = sourceOf(file);
  const line = source.slice(0, start).split("\n").length;
  return `${file}:${line}: ${source.slice(start, end)} → ${replacement}`.replaceAll(/\s+/g, " ");
}

function readFlags() {
  try {
    return parseArgs({
      options: {
        help: { type: "boolean" },
        count: { type: "string", default: "100" },
        seed: { type: "string", default: String(Math.floor(Math.random() * 2 ** 31)) },
      },
    }).values;
  } catch (error) {
    return fail(`${(error as Error).message}\n${USAGE}`);
  }
}

const values = readFlags();
if (values.help) {
  console.log(USAGE);
  process.exit(0);
}
const count = Number(values.count);
if (!Number.isInteger(count) || count < 1 || count > MAX_COUNT)
  fail(`--count must be from 1 to ${MAX_COUNT}, not ${values.count}`);
if (!/^\d+$/.test(values.seed)) fail(`--seed must be a whole number, not ${values.seed}`);
if (!Bun.which("bwrap")) fail("bwrap is not on PATH: install the package bubblewrap");

console.log(
  `Drawing ${count} mutants with --seed ${values.seed}, and finding the tests that reach them`,
);
const mutants = await sample(count, Number(values.seed));
const reaching = await trace(mutants);
let noticed = 0;
for (const [index, mutant] of mutants.entries()) {
  const verdict = await verdictOf(mutant, index, reaching[index]!);
  if (verdict === "noticed") noticed++;
  console.log(`${String(index).padStart(3)} ${verdict.padEnd(11)} ${describe(mutant)}`);
}
console.log(`The quick tests noticed ${noticed} of ${count} mutants.`);
