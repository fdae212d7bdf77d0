// The test runner behind `npm test`, the `test:*` scripts and .ci/run. See
// docs/internals/testing.md.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { isOnDeno } from "../src/testing/executable.ts";
import { kubectl135Directory, root } from "../test/e2e/support/tools.ts";
import { chooseFiles } from "./tests/choose.ts";
import { coverageTable, formatLcov, mergeLcov } from "./tests/coverage.ts";
import { fail, readFlags } from "./tests/flags.ts";
import { giveBack } from "./tests/give-back.ts";
import { type Outcome, watch } from "./tests/job.ts";
import { Journal } from "./tests/journal.ts";
import { updatedTimings } from "./tests/measured.ts";
import type { Peer } from "./tests/peers.ts";
import { findTestFiles, type Job, partOf, plan } from "./tests/plan.ts";
import { countsOf, summary } from "./tests/report.ts";
import { interruption, runWork, type Work } from "./tests/run.ts";
import { slotsFor } from "./tests/slots.ts";
import {
  checks,
  denoBuild,
  downloads,
  downloadTitle,
  nativeBuild,
  quickBuild,
} from "./tests/steps.ts";
import { readTimings, writeTimings } from "./tests/timings.ts";

/** The seed of `test:all`. It is not the gate's, so that the two run different cases. */
const FIXED_SEED = "284492486";

const flags = readFlags();
process.on("exit", () => giveBack(root));
const isRoot = process.getuid?.() === 0;
const slots = slotsFor(flags.jobs === undefined ? undefined : Number(flags.jobs));
const timings = readTimings();
const pattern = flags["test-name-pattern"];
const args = pattern === undefined ? [] : ["-t", pattern, "--pass-with-no-tests"];

const allFiles = findTestFiles(root);
const { files, notes } = chooseFiles(root, allFiles, flags, isRoot);
const planned = plan(files, {
  isExhaustive: flags.all,
  timings,
  runtime: flags.changed ? "embedded" : process.env.KUBUN_E2E_RUNTIME,
  store: flags.changed ? "embedded" : process.env.KUBUN_E2E_STORE,
  onDeno: isOnDeno && !flags.changed,
});
const selected = planned.filter((job) => flags.part?.includes(partOf(job)) ?? true);
if (selected.length === 0 && !flags.changed) fail(`no test file matches ${flags.paths.join(" ")}`);

if (flags.watch) {
  if (selected.some(({ tier }) => tier !== "unit")) fail("--watch runs only unit tests");
  if (flags.paths.length === 0) args.push("--changed");
  const paths = files.map(({ path }) => path);
  process.exit(await watch(paths, args));
}

function openJournal(): Journal {
  const isSearch = flags["new-seed"];
  const file = join(root, isSearch ? ".cache/test-search.json" : ".cache/test-all.json");
  const seed = process.env.KUBUN_SEED ?? (isSearch ? undefined : FIXED_SEED);
  return new Journal(file, { resume: flags.resume, seed });
}

const journal = flags.all ? openJournal() : undefined;
if (journal) {
  process.env.KUBUN_TEST_ALL = "1";
  process.env.KUBUN_SEED = journal.seed;
  console.log(`KUBUN_SEED=${journal.seed}`);
}

/** Adds the checks, the build and the downloads that the jobs need. */
function workFor(jobs: readonly Job[]): Work {
  const hasRootTier = jobs.some(({ tier }) => tier !== "unit");
  const shared: Peer[] = [];
  if (hasRootTier || flags.strict) {
    if (!isRoot) {
      const script = process.env.npm_lifecycle_event ?? "test";
      fail(`These tests need root. Run them with: sudo env "PATH=$PATH" npm run ${script}`);
    }
    shared.push("debian-packages");
    if (!Bun.which("kubectl")) {
      shared.push("kubectl-1.35");
      process.env.PATH += `${delimiter}${kubectl135Directory}`;
    }
  }
  const steps = downloads(new Set([...shared, ...jobs.flatMap(({ peers }) => peers)]));
  const beforeJobs = shared.map(downloadTitle);
  const runsOnBun = jobs.some(({ variant }) => variant !== "deno");
  if (runsOnBun && hasRootTier) {
    // Someone who runs a few files after an edit should not wait minutes for the compiler.
    const build = flags.paths.length > 0 || flags.changed ? quickBuild : nativeBuild;
    steps.push(build);
    beforeJobs.push(build.title);
  }
  if (jobs.some(({ peers }) => peers.includes("deno"))) steps.push(denoBuild);
  const isFirstShard = flags.shard?.startsWith("1/") ?? true;
  if ((flags.checks || flags.changed) && isFirstShard) steps.push(...checks);
  return { steps, jobs, beforeJobs };
}

function reportCoverage(dir: string): void {
  const reports = [...new Bun.Glob("*/lcov.info").scanSync({ cwd: dir, absolute: true })];
  const coverage = mergeLcov(reports.map((report) => readFileSync(report, "utf8")));
  writeFileSync(join(dir, "lcov.info"), formatLcov(coverage));
  console.log("\n== coverage of the files that the tests loaded");
  console.log(coverageTable(coverage).join("\n"));
}

const work = workFor(selected.filter((job) => !journal?.hasPassed(job)));
const coverageDir = flags.coverage ? join(root, ".cache/coverage") : undefined;
if (coverageDir) {
  rmSync(coverageDir, { recursive: true, force: true });
  mkdirSync(coverageDir, { recursive: true });
}
const signal = interruption();

function record(outcome: Outcome): void {
  if (pattern === undefined && !signal.aborted) journal?.record(outcome.job, countsOf(outcome));
}

const started = performance.now();
const results = await runWork(work, {
  slots,
  timings,
  needsAllPeers: flags.strict || flags.all,
  isVerbose: flags.verbose || (work.jobs.length === 1 && !flags.changed),
  isExhaustive: flags.all,
  args,
  coverageDir,
  signal,
  onOutcome: record,
});
if (signal.aborted) process.exit(130);

const ran = new Set(results.outcomes.flatMap(({ job }) => job.files));
const seconds = (performance.now() - started) / 1000;
console.log(`\nRan ${ran.size} files in ${seconds.toFixed(0)} s`);
for (const note of notes) console.log(note);
if (journal) console.log(["", "== parts", ...journal.overview(planned)].join("\n"));
if (coverageDir) reportCoverage(coverageDir);
if (flags["update-timings"]) writeTimings(updatedTimings(timings, results, allFiles));
const { text, failed } = summary(results, flags.strict);
if (flags["new-seed"] && failed > 0)
  console.log(`\nTo keep a failure as a case, add "// @seeds ${journal!.seed}" to its file.`);
console.log(text);
process.exitCode = failed > 0 ? 1 : 0;
