// How long each test file, check and download took, in the format of `bun test --timings`. They
// only order the queue and balance shards, so stale ones cost time and nothing else.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export const timingsFile: string = join(import.meta.dirname, "timings.json");

/** Milliseconds, by a file's path or a step's title. */
export type Timings = Readonly<Record<string, number>>;

export function readTimings(): Timings {
  return (JSON.parse(readFileSync(timingsFile, "utf8")) as { files: Timings }).files;
}

export function writeTimings(timings: Timings): void {
  const sorted = Object.entries(timings).sort(([a], [b]) => (a < b ? -1 : 1));
  const content = { version: 1, files: Object.fromEntries(sorted) };
  writeFileSync(timingsFile, `${JSON.stringify(content, null, 2)}\n`);
}
