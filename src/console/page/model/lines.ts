// Merges the log lines of several containers by timestamp.
import type { Span } from "./ansi.ts";

export interface LogLine {
  /** The timestamp as the kubelet writes it: "2026-01-02T03:04:05.678901234Z". */
  time: string;
  /** The container's name, with the pod's name if there are several pods. */
  source: string;
  /** The line without escape sequences. */
  text: string;
  spans: readonly Span[];
}

export const MAX_LINES = 100_000;

export const byTime = (a: LogLine, b: LogLine): number =>
  a.time < b.time ? -1 : a.time > b.time ? 1 : 0;

/**
 * Appends lines and keeps the newest MAX_LINES. Lines from another container may arrive late, and
 * are sorted in.
 */
export function mergeLines(before: readonly LogLine[], more: readonly LogLine[]): LogLine[] {
  const all = [...before, ...more];
  const isInOrder = more.every(({ time }, i) => time >= (all[before.length + i - 1]?.time ?? ""));
  if (!isInOrder) all.sort(byTime);
  return all.slice(-MAX_LINES);
}
