// What the runner prints about finished jobs.
import { SKIP_PREFIX } from "../../src/testing/needs.ts";
import { type AllowedSkip, allowedSkips } from "./allowed-skips.ts";
import type { Outcome } from "./job.ts";
import type { Counts } from "./journal.ts";
import type { ProcessResult } from "./process.ts";

const LISTED_COSTS = 10;
const LINES_PER_FAILURE = 80;

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

/**
 * A job that crashed, timed out, failed outside a test or exited before its report counts as one
 * failure.
 */
const failuresOf = ({ files, exitCode }: Outcome): number =>
  Math.max(sum(files.map(({ failed }) => failed)), exitCode === 0 && files.length > 0 ? 0 : 1);

export const countsOf = (outcome: Outcome): Counts => ({
  passed: sum(outcome.files.map(({ passed }) => passed)),
  failed: failuresOf(outcome),
  skipped: sum(outcome.files.map(({ skipped }) => skipped.length)),
});

const timesOf = ({ seconds, cpuSeconds }: ProcessResult): string =>
  `(${seconds.toFixed(1)} s, CPU ${cpuSeconds.toFixed(1)} s)`;

export function progressLine(outcome: Outcome): string {
  const { passed, failed } = countsOf(outcome);
  if (failed === 0) return `✓ ${outcome.title}: ${passed} ok ${timesOf(outcome)}`;
  return `✗ ${outcome.title}: ${passed} ok, ${failed} not ok ${timesOf(outcome)}`;
}

export const stepLine = (step: ProcessResult): string =>
  `${step.exitCode === 0 ? "✓" : "✗"} ${step.title} ${timesOf(step)}`;

/** For each failed test, the lines that were printed since the test before it. */
function failureLines(log: string): string[] {
  const found: string[] = [];
  let since: string[] = [];
  for (const line of log.split("\n")) {
    since.push(line);
    // After the counts, Bun repeats the failures of a long report.
    if (/^ *\d+ pass$/.test(line)) break;
    if (line.startsWith("(fail)") || /^-{20,}$/.test(line))
      found.push(
        ...(since.length > LINES_PER_FAILURE
          ? [...since.slice(0, LINES_PER_FAILURE / 2), "…", ...since.slice(-LINES_PER_FAILURE / 2)]
          : since),
      );
    if (/^(\((pass|fail|skip)\)|-{20,}$)/.test(line)) since = [];
  }
  return found.length > 0 ? found : since.slice(-LINES_PER_FAILURE);
}

/** Skipped tests that no row allows. */
export function unlistedSkips(
  outcomes: readonly Outcome[],
  allowed: readonly AllowedSkip[],
): string[] {
  return outcomes
    .flatMap(({ files }) =>
      files.flatMap(({ file, skipped }) => skipped.map((name) => ({ file, name }))),
    )
    .filter(
      ({ file, name }) =>
        !allowed.some((row) => file.startsWith(row.file) && name.includes(row.name ?? "")),
    )
    .map(({ file, name }) => `${file}: ${name}`);
}

function section(title: string, lines: readonly string[]): string[] {
  return lines.length > 0 ? ["", `== ${title}`, ...lines] : [];
}

export interface Results {
  outcomes: readonly Outcome[];
  /** The checks, the build and the downloads. */
  steps: readonly ProcessResult[];
  /** The titles of what did not start, because a step failed. */
  notRun: readonly string[];
}

function largest(costs: readonly (readonly [title: string, seconds: number])[]): string[] {
  if (costs.length <= 1) return [];
  return costs
    .toSorted(([, a], [, b]) => b - a)
    .slice(0, LISTED_COSTS)
    .map(([title, seconds]) => `${seconds.toFixed(1).padStart(7)} s  ${title}`);
}

function costSections({ outcomes, steps }: Results): string[] {
  const processes = [...outcomes, ...steps];
  const total = sum(processes.map(({ cpuSeconds }) => cpuSeconds));
  const unitFiles = outcomes.flatMap(({ job, files }) => (job.tier === "unit" ? files : []));
  return [
    ...section(
      `most CPU time, of ${total.toFixed(0)} s in all`,
      largest(processes.map(({ title, cpuSeconds }) => [title, cpuSeconds])),
    ),
    ...section(
      "slowest unit test files",
      largest(unitFiles.map(({ file, seconds }) => [file, seconds])),
    ),
  ];
}

function skipReasons({ title, log }: Outcome): string[] {
  const reasons = log
    .split("\n")
    .filter((line) => line.startsWith(SKIP_PREFIX))
    .map((line) => line.slice(SKIP_PREFIX.length));
  return reasons.length > 0 ? [`${title}: ${reasons.join("; ")}`] : [];
}

const failureSection = ({ title, exitCode, log, logFile }: ProcessResult): string[] =>
  section(`${title}: exit code ${exitCode} (${logFile})`, failureLines(log));

/**
 * The end of a run, whose last line is `N passed, N failed, N skipped`. A step that failed counts
 * as one failure.
 *
 * @param isStrict whether a skip that is not listed counts as a failure
 */
export function summary(results: Results, isStrict: boolean): { text: string; failed: number } {
  const { outcomes, steps, notRun } = results;
  const counts = outcomes.map(countsOf);
  const failedJobs = outcomes.filter((outcome) => failuresOf(outcome) > 0);
  const failedSteps = steps.filter(({ exitCode }) => exitCode !== 0);
  const unlisted = isStrict ? unlistedSkips(outcomes, allowedSkips) : [];
  const passed = sum(counts.map((count) => count.passed));
  const failed = sum(counts.map((count) => count.failed)) + failedSteps.length + unlisted.length;
  const skipped = sum(counts.map((count) => count.skipped)) - unlisted.length;
  const lines = [
    ...costSections(results),
    ...section("skipped", outcomes.flatMap(skipReasons)),
    ...section("skipped, but not listed in scripts/tests/allowed-skips.ts", unlisted),
    ...section("not run, because a step that they need failed", notRun),
    ...[...failedSteps, ...failedJobs].flatMap(failureSection),
    "",
    `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`,
  ];
  return { text: lines.join("\n"), failed };
}
