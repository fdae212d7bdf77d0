// A line diff.

export interface DiffLine {
  /** " " is unchanged, "-" removed, and "+" added. */
  mark: " " | "-" | "+";
  text: string;
}

/**
 * The maximum number of cells in the LCS table. Larger inputs are split first, because a CRD can
 * have tens of thousands of lines.
 */
const MAX_TABLE = 2 ** 22;

/** Diffs two texts by line. An undefined text has no lines. */
export const diffLines = (before: string | undefined, after: string | undefined): DiffLine[] =>
  diff(before?.split("\n") ?? [], after?.split("\n") ?? []);

/**
 * Splits two long texts where the middle of the first occurs in the second, and diffs the halves.
 * The result may not be minimal.
 */
function diffHalves(a: readonly string[], b: readonly string[]): DiffLine[] {
  const middle = a.length >> 1;
  const guess = b.length >> 1;
  let [cut, best] = [guess, 0];
  for (let j = 0; j < b.length; j++) {
    let run = 0;
    while (run < 64 && j + run < b.length && a[middle + run] === b[j + run]) run++;
    if (run > best || (run === best && Math.abs(j - guess) < Math.abs(cut - guess)))
      [cut, best] = [j, run];
  }
  return [...diff(a.slice(0, middle), b.slice(0, cut)), ...diff(a.slice(middle), b.slice(cut))];
}

/** Finds the longest common subsequence by dynamic programming. */
function diff(a: readonly string[], b: readonly string[]): DiffLine[] {
  let start = 0;
  while (start < a.length && start < b.length && a[start] === b[start]) start++;
  let [endA, endB] = [a.length, b.length];
  while (endA > start && endB > start && a[endA - 1] === b[endB - 1]) {
    endA--;
    endB--;
  }
  const [rows, columns] = [endA - start, endB - start];
  if (rows > 1 && rows * columns > MAX_TABLE) return diffHalves(a, b);
  const common = Array.from({ length: rows + 1 }, () => new Uint32Array(columns + 1));
  for (let i = rows - 1; i >= 0; i--)
    for (let j = columns - 1; j >= 0; j--)
      common[i]![j] =
        a[start + i] === b[start + j]
          ? common[i + 1]![j + 1]! + 1
          : Math.max(common[i + 1]![j]!, common[i]![j + 1]!);
  const lines: DiffLine[] = a.slice(0, start).map((text) => ({ mark: " ", text }));
  for (let i = 0, j = 0; i < rows || j < columns; ) {
    if (i < rows && j < columns && a[start + i] === b[start + j]) {
      lines.push({ mark: " ", text: a[start + i]! });
      i++;
      j++;
    } else if (i < rows && (j === columns || common[i + 1]![j]! >= common[i]![j + 1]!))
      lines.push({ mark: "-", text: a[start + i++]! });
    else lines.push({ mark: "+", text: b[start + j++]! });
  }
  return [...lines, ...a.slice(endA).map((text): DiffLine => ({ mark: " ", text }))];
}

/** Returns the changed lines with context. An undefined entry marks omitted lines. */
export function hunks(lines: readonly DiffLine[], context = 3): (DiffLine | undefined)[] {
  const near = lines.map((_, i) =>
    lines.slice(Math.max(0, i - context), i + context + 1).some(({ mark }) => mark !== " "),
  );
  return lines.flatMap((line, i) => (near[i] ? [line] : near[i - 1] || i === 0 ? [undefined] : []));
}
