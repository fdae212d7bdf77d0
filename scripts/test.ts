// The test runner behind `npm test`, `test:system`, `test:e2e` and `test:all`. See
// docs/internals/testing.md.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ExecutableCache } from "../src/cmd/executable/cache.ts";
import { coverageTable, formatLcov, mergeLcov } from "./tests/coverage.ts";
import { type Outcome, root, runJob, watch } from "./tests/job.ts";
import { Journal } from "./tests/journal.ts";
import {
  conflicts,
  type Job,
  type Part,
  partOf,
  parts,
  plan,
  type Tier,
  tierOf,
  tiers,
} from "./tests/plan.ts";
import { countsOf, progressLine, summary } from "./tests/report.ts";

const usage = `Usage: npm test -- [FLAGS] [PATH...]

Runs the test files whose path contains a PATH, or all files of the tiers.

  --tier NAME    ${tiers.join(", ")}; may be repeated (default: unit, or the first tier that has a PATH)
  --all          every tier, runtime and store, the slow tests, and a new seed
  --part NAME    with --all, only ${parts.join(", ")}; may be repeated
  --resume       with --all, keep the last run's seed and skip the jobs that passed in it
  --jobs N       test processes at a time (default: two per CPU)
  -t PATTERN     only tests whose name matches
  --watch        run unit tests again after each change (without a PATH: those that uncommitted changes affect)
  --coverage     print each package's line coverage, and write .cache/coverage/lcov.info
  --strict       fail if a program that tests use cannot be installed, and on skips that are not listed
  --verbose      print the tests' output (default when there is one job)`;

function fail(message: string): never {
  console.error(message);
  process.exit(2);
}

function parse() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        tier: { type: "string", multiple: true },
        all: { type: "boolean", default: false },
        part: { type: "string", multiple: true },
        resume: { type: "boolean", default: false },
        jobs: { type: "string", default: String(2 * availableParallelism()) },
        "test-name-pattern": { type: "string", short: "t" },
        watch: { type: "boolean", default: false },
        coverage: { type: "boolean", default: false },
        strict: { type: "boolean", default: false },
        verbose: { type: "boolean", default: false },
        help: { type: "boolean", short: "h" },
      },
    });
  } catch (error) {
    return fail(`${(error as Error).message}\n\n${usage}`);
  }
}

const { values: flags, positionals: paths } = parse();
if (flags.help) {
  console.log(usage);
  process.exit(0);
}
if (!/^[1-9]\d*$/.test(flags.jobs)) fail(`--jobs ${flags.jobs}: expected a positive number`);
for (const tier of flags.tier ?? [])
  if (!tiers.includes(tier as Tier)) fail(`--tier ${tier}: expected one of ${tiers.join(", ")}`);
for (const part of flags.part ?? [])
  if (!parts.includes(part as Part)) fail(`--part ${part}: expected one of ${parts.join(", ")}`);
if ((flags.part || flags.resume) && !flags.all) fail("--part and --resume need --all");

const matching = [...new Bun.Glob("{src,wasm,scripts,test}/**/*.test.ts").scanSync(root)].filter(
  (file) => paths.length === 0 || paths.some((path) => file.includes(path.replace(/^\.\//, ""))),
);
const wanted =
  flags.tier ??
  (flags.all ? tiers : [tiers.find((tier) => matching.some((file) => tierOf(file) === tier))]);
const { chosen = [], others = [] } = Object.groupBy(matching, (file) =>
  wanted.includes(tierOf(file)) ? "chosen" : "others",
);
const planned = plan(chosen, {
  isExhaustive: flags.all,
  runtime: process.env.KUBUN_E2E_RUNTIME,
  store: process.env.KUBUN_E2E_STORE,
});
const selected = planned.filter((job) => flags.part?.includes(partOf(job)) ?? true);
if (selected.length === 0) fail(`no test file matches ${paths.join(" ")}`);
if (paths.length > 0 && others.length > 0)
  console.log(
    `${others.length} more matching files are in other tiers: ${[...new Set(others.map(tierOf))].map((tier) => `--tier ${tier}`).join(" ")}`,
  );

const pattern = flags["test-name-pattern"];
const args = pattern === undefined ? [] : ["-t", pattern, "--pass-with-no-tests"];
if (flags.watch) {
  if (selected.some(({ tier }) => tier !== "unit")) fail("--watch runs only unit tests");
  process.exit(await watch(chosen, paths.length > 0 ? args : [...args, "--changed"]));
}

const journal = flags.all
  ? new Journal(join(root, ".cache/test-all.json"), {
      resume: flags.resume,
      seed: process.env.KUBUN_SEED,
    })
  : undefined;
const jobs = selected.filter((job) => !journal?.hasPassed(job));
if (journal) {
  process.env.KUBUN_TEST_ALL = "1";
  process.env.KUBUN_SEED = journal.seed;
  console.log(`KUBUN_SEED=${process.env.KUBUN_SEED}`);
}
if (flags.strict || jobs.some(({ tier }) => tier !== "unit")) {
  if (process.getuid?.() !== 0)
    fail(
      `These tests need root. Run them with: sudo env "PATH=$PATH" npm run ${process.env.npm_lifecycle_event ?? "test"}`,
    );
  const { prepare } = await import("./tests/prepare.ts");
  await prepare(jobs, { isExhaustive: flags.all, isStrict: flags.strict });
}
// A few unit tests should not have to wait for the compiler.
if (paths.length === 0 || jobs.some(({ tier }) => tier !== "unit"))
  await new ExecutableCache(root).build();

const interrupted = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interrupted.abort());

const coverageDir = flags.coverage ? join(root, ".cache/coverage") : undefined;
if (coverageDir) {
  rmSync(coverageDir, { recursive: true, force: true });
  mkdirSync(coverageDir, { recursive: true });
}
const options = {
  isVerbose: flags.verbose || jobs.length === 1,
  isExhaustive: flags.all,
  args,
  coverageDir,
  signal: interrupted.signal,
};
const outcomes: Outcome[] = [];

async function runAndReport(job: Job): Promise<void> {
  const outcome = await runJob(job, options);
  outcomes.push(outcome);
  if (pattern === undefined && !interrupted.signal.aborted) journal?.record(job, countsOf(outcome));
  console.log(progressLine(outcome));
}

/** Starts each job as soon as a slot is free and no running job conflicts with it. */
async function runAll(queue: Job[], slots: number): Promise<void> {
  const running = new Map<Job, Promise<void>>();
  const canStart = (job: Job): boolean =>
    running.size < slots && ![...running.keys()].some((other) => conflicts(job, other));
  while (running.size > 0 || (queue.length > 0 && !interrupted.signal.aborted)) {
    const at = interrupted.signal.aborted ? -1 : queue.findIndex(canStart);
    const [job] = at < 0 ? [] : queue.splice(at, 1);
    if (job === undefined) await Promise.race(running.values());
    else
      running.set(
        job,
        runAndReport(job).finally(() => running.delete(job)),
      );
  }
}

const started = performance.now();
await runAll(jobs, Number(flags.jobs));
if (interrupted.signal.aborted) process.exit(130);

console.log(
  `\nRan ${new Set(outcomes.flatMap(({ job }) => job.files)).size} files in ${((performance.now() - started) / 1000).toFixed(0)} s`,
);
if (journal) console.log(["", "== parts", ...journal.overview(planned)].join("\n"));
if (coverageDir) {
  const reports = [...new Bun.Glob("*/lcov.info").scanSync({ cwd: coverageDir, absolute: true })];
  const coverage = mergeLcov(reports.map((report) => readFileSync(report, "utf8")));
  writeFileSync(join(coverageDir, "lcov.info"), formatLcov(coverage));
  console.log(
    ["", "== coverage of the files that the tests loaded", ...coverageTable(coverage)].join("\n"),
  );
}
const { text, failed } = summary(outcomes, flags.strict);
console.log(text);
process.exitCode = failed > 0 ? 1 : 0;
