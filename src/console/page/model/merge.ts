// Two changes of one text, put together.
import { diffLines } from "../../../platform/diff.ts";

interface Change {
  /** Lines of the text before that go; none for what is put in between. */
  start: number;
  end: number;
  lines: string[];
}

function changesOf(before: string, after: string): Change[] {
  const changes: Change[] = [];
  let at = 0;
  let open: Change | undefined;
  for (const { mark, text } of diffLines(before, after)) {
    if (mark === " ") {
      open = undefined;
      at++;
      continue;
    }
    if (!open) {
      open = { start: at, end: at, lines: [] };
      changes.push(open);
    }
    if (mark === "+") open.lines.push(text);
    else open.end = ++at;
  }
  return changes;
}

const isSame = (a: Change, b: Change) => a.start === b.start && a.end === b.end && a.lines.join("\n") === b.lines.join("\n");
const touches = (a: Change, b: Change) => (a.start < b.end && b.start < a.end) || a.start === b.start;

/** What both have made of a text; undefined where they have changed the same lines. */
export function merge(base: string, mine: string, theirs: string): string | undefined {
  const [ours, others] = [changesOf(base, mine), changesOf(base, theirs)];
  const added = ours.filter((change) => !others.some((other) => isSame(change, other)));
  if (added.some((change) => others.some((other) => touches(change, other)))) return undefined;
  const lines = base.split("\n");
  // From the end, so that the lines before keep their numbers.
  for (const { start, end, lines: by } of [...added, ...others].sort((a, b) => b.start - a.start || b.end - a.end))
    lines.splice(start, end - start, ...by);
  return lines.join("\n");
}
