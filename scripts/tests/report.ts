// What the runner prints about finished jobs.
import { SKIP_PREFIX } from "../../src/testing/needs.ts";
import { type AllowedSkip, allowedSkips } from "./allowed-skips.ts";
import type { Outcome } from "./job.ts";
import type { Counts } from "./journal.ts";

const SLOWEST_FILES = 20;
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

export function progressLine(outcome: Outcome): string {
  const { job, seconds, cpuSeconds } = outcome;
  const { passed, failed } = countsOf(outcome);
  const counts = `${passed} ok${failed > 0 ? `, ${failed} not ok` : ""}`;
  return `${failed > 0 ? "✗" : "✓"} ${job.title}: ${counts} (${seconds.toFixed(1)} s${cpuSeconds === undefined ? "" : `, CPU ${cpuSeconds.toFixed(1)} s`})`;
}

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

/**
 * The end of a run, whose last line is `N passed, N failed, N skipped`.
 *
 * @param isStrict whether a skip that is not listed counts as a failure
 */
export function summary(
  outcomes: readonly Outcome[],
  isStrict: boolean,
): { text: string; failed: number } {
  const files = outcomes.flatMap(({ job, files }) =>
    files.map((result) => ({ ...result, title: job.files.length > 1 ? result.file : job.title })),
  );
  const slowest = files.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_FILES);
  const skips = outcomes.flatMap(({ job, log }) => {
    const reasons = log
      .split("\n")
      .flatMap((line) => (line.startsWith(SKIP_PREFIX) ? [line.slice(SKIP_PREFIX.length)] : []));
    return reasons.length > 0 ? [`${job.title}: ${reasons.join("; ")}`] : [];
  });
  const unlisted = isStrict ? unlistedSkips(outcomes, allowedSkips) : [];
  const failed = sum(outcomes.map(failuresOf)) + unlisted.length;
  const skipped = sum(files.map((result) => result.skipped.length)) - unlisted.length;
  const lines = [
    ...section(
      "slowest files",
      files.length > 1
        ? slowest.map(({ seconds, title }) => `${seconds.toFixed(1).padStart(7)} s  ${title}`)
        : [],
    ),
    ...section("skipped", skips),
    ...section("skipped, but not listed in scripts/tests/allowed-skips.ts", unlisted),
    ...outcomes
      .filter((outcome) => failuresOf(outcome) > 0)
      .flatMap(({ job, exitCode, log, logFile }) =>
        section(`${job.title}: exit code ${exitCode} (${logFile})`, failureLines(log)),
      ),
    "",
    `${sum(files.map(({ passed }) => passed))} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`,
  ];
  return { text: lines.join("\n"), failed };
}
