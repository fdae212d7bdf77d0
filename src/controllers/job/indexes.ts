// Parses and formats completion indexes (k8s.io/kubernetes/pkg/controller/job,
// indexed_job_utils.go).
import type * as coreV1 from "../../api/gen/core/v1.ts";

export const INDEX_KEY = "batch.kubernetes.io/job-completion-index";

/** Returns undefined if the pod's index is missing or out of range. */
export function getCompletionIndex(pod: coreV1.Pod, completions: number): number | undefined {
  const text = pod.metadata.annotations?.[INDEX_KEY] ?? pod.metadata.labels?.[INDEX_KEY];
  const index = /^\d+$/.test(text ?? "") ? Number(text) : Number.NaN;
  return index < completions ? index : undefined;
}

/**
 * Parses "1,3-5,7" into ranges below `completions`, without expanding them, as they may hold
 * billions. Throws a RangeError on invalid text.
 */
export function parseRanges(
  text: string | undefined,
  completions = Number.POSITIVE_INFINITY,
): [first: number, last: number][] {
  return (text ?? "")
    .split(",")
    .filter((part) => part !== "")
    .map((part): [number, number] => {
      const match = /^(\d+)(?:-(\d+))?$/.exec(part);
      if (!match) throw new RangeError(`invalid completed indexes: ${text}`);
      return [Number(match[1]), Math.min(Number(match[2] ?? match[1]), completions - 1)];
    })
    .filter(([first, last]) => first <= last);
}

/** Like `parseRanges`, but expands the ranges. */
export function parseIndexes(text: string | undefined, completions?: number): number[] {
  const out: number[] = [];
  for (const [first, last] of parseRanges(text, completions))
    for (let i = first; i <= last; i++) out.push(i);
  return out;
}

/** The inverse of parseIndexes; ranges of three and more are shortened. */
export function formatIndexes(indexes: Iterable<number>): string {
  const sorted = [...new Set(indexes)].sort((a, b) => a - b);
  const parts: string[] = [];
  for (let i = 0; i < sorted.length;) {
    let j = i;
    while (j + 1 < sorted.length && sorted[j + 1] === sorted[j]! + 1) j++;
    if (j - i >= 2) parts.push(`${sorted[i]}-${sorted[j]}`);
    else for (let k = i; k <= j; k++) parts.push(String(sorted[k]));
    i = j + 1;
  }
  return parts.join(",");
}

/** The first `count` indexes below `completions` that are not taken. */
export function firstPendingIndexes(
  taken: ReadonlySet<number>,
  count: number,
  completions: number,
): number[] {
  const free: number[] = [];
  for (let index = 0; index < completions && free.length < count; index++)
    if (!taken.has(index)) free.push(index);
  return free;
}
