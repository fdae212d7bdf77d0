// A three-way merge of text, by lines.
import { diffLines } from "../../../platform/diff.ts";

interface Change {
  /** The range of base lines that is replaced. It is empty for an insertion. */
  start: number;
  end: number;
  lines: string[];
}

function changesOf(before: string, after: string): Change[] {
  const changes: Change[] = [];
  let at = 0;
  let currentChange: Change | undefined;
  for (const { mark, text } of diffLines(before, after)) {
    if (mark === " ") {
      currentChange = undefined;
      at++;
      continue;
    }
    if (!currentChange) {
      currentChange = { start: at, end: at, lines: [] };
      changes.push(currentChange);
    }
    if (mark === "+") currentChange.lines.push(text);
    else currentChange.end = ++at;
  }
  return changes;
}

const isSame = (a: Change, b: Change) =>
  a.start === b.start && a.end === b.end && a.lines.join("\n") === b.lines.join("\n");
const overlaps = (a: Change, b: Change) =>
  (a.start < b.end && b.start < a.end) || a.start === b.start;

/** Returns the text with both sets of changes, or undefined if they conflict. */
export function threeWayMerge(base: string, mine: string, theirs: string): string | undefined {
  const [ours, others] = [changesOf(base, mine), changesOf(base, theirs)];
  const added = ours.filter((change) => !others.some((other) => isSame(change, other)));
  if (added.some((change) => others.some((other) => overlaps(change, other)))) return undefined;
  const lines = base.split("\n");
  // The changes are applied from the end, so that earlier lines keep their numbers.
  for (const { start, end, lines: replacement } of [...added, ...others].sort(
    (a, b) => b.start - a.start || b.end - a.end,
  ))
    lines.splice(start, end - start, ...replacement);
  return lines.join("\n");
}
