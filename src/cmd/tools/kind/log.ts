// As in kind, standard output has only what scripts read. Messages go to standard error, unless
// --quiet is set.
import { type KindCluster, stoppedNotice } from "../../../kind/clusters/clusters.ts";

let isQuiet = false;

export function setQuiet(quiet: boolean): void {
  isQuiet = quiet;
}

export function log(message: string): void {
  if (!isQuiet && message) process.stderr.write(`${message.trimEnd()}\n`);
}

export function warnIfStopped(cluster: KindCluster): void {
  const notice = stoppedNotice(cluster);
  if (notice) log(`WARNING: ${notice}`);
}

export function printLines(lines: readonly string[]): void {
  for (const line of lines) process.stdout.write(`${line}\n`);
}
