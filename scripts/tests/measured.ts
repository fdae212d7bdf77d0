// Turns the results of a run into the durations that order later ones.
import type { TestFile } from "./plan.ts";
import type { Results } from "./report.ts";
import { isDownload } from "./steps.ts";
import type { Timings } from "./timings.ts";

/** A smaller change of a duration is not recorded, so that a recording rewrites few lines. */
const NOISE = 0.5;

/** Takes over what a run measured, and drops the files that no longer exist. */
export function updatedTimings(
  recorded: Timings,
  { outcomes, steps }: Results,
  files: readonly TestFile[],
): Timings {
  const paths = new Set(files.map(({ path }) => path));
  const kept = Object.entries(recorded).filter(([key]) => !key.endsWith(".ts") || paths.has(key));
  const timings = Object.fromEntries(kept);
  const record = (key: string, seconds: number): void => {
    const before = (timings[key] ?? 0) / 1000;
    if (Math.abs(seconds - before) > Math.max(1, before * NOISE))
      timings[key] = Math.round(seconds) * 1000;
  };
  // A download from the cache says nothing about the first one.
  for (const { title, seconds } of steps)
    if (!isDownload(title) || seconds * 1000 > (timings[title] ?? 0)) record(title, seconds);
  for (const { job, seconds, files: results } of outcomes) {
    if (job.tier === "unit") for (const result of results) record(result.file, result.seconds);
    else if (job.variant === undefined) record(job.files[0]!, seconds);
  }
  return timings;
}
