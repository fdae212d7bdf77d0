// Turns the results of a run into the durations that order later ones.
import type { TestFile } from "./plan.ts";
import type { Results } from "./report.ts";
import { isDownload } from "./steps.ts";
import type { Timings } from "./timings.ts";

/** Takes over what a run measured, and drops the files that no longer exist. */
export function updatedTimings(
  recorded: Timings,
  { outcomes, steps }: Results,
  files: readonly TestFile[],
): Timings {
  const paths = new Set(files.map(({ path }) => path));
  const kept = Object.entries(recorded).filter(([key]) => !key.endsWith(".ts") || paths.has(key));
  const timings = Object.fromEntries(kept);
  const milliseconds = (seconds: number): number => Math.ceil(seconds * 100) * 10;
  // A download from the cache says nothing about the first one.
  for (const { title, seconds } of steps)
    timings[title] = Math.max(milliseconds(seconds), isDownload(title) ? (timings[title] ?? 0) : 0);
  for (const { job, seconds, files: results } of outcomes) {
    if (job.tier === "unit")
      for (const result of results) timings[result.file] = milliseconds(result.seconds);
    else if (job.variant === undefined) timings[job.files[0]!] = milliseconds(seconds);
  }
  return timings;
}
