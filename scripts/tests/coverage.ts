// Merges the line coverage of several test processes.

/** Execution counts, by file and line. */
export type Coverage = Map<string, Map<number, number>>;

const NOT_SHIPPED = /\.(test|cases)\.ts$|\/(testing|testdata|gen)(\/|\.ts$)/;

/** Reads LCOV reports, and keeps the hand-written files that ship. */
export function mergeLcov(reports: readonly string[]): Coverage {
  const coverage: Coverage = new Map();
  for (const record of reports.flatMap((report) => report.split("end_of_record"))) {
    const file = /^SF:(src\/.*)$/m.exec(record)?.[1];
    if (!file || NOT_SHIPPED.test(file)) continue;
    const counts = new Map(
      [...record.matchAll(/^DA:(\d+),(\d+)/gm)].map(([, line, count]) => [
        Number(line),
        Number(count),
      ]),
    );
    const known = coverage.get(file);
    coverage.set(file, known ? mergeLines(known, counts) : counts);
  }
  return coverage;
}

function mergeLines(
  a: ReadonlyMap<number, number>,
  b: ReadonlyMap<number, number>,
): Map<number, number> {
  const merged = new Map<number, number>();
  for (const line of new Set([...a.keys(), ...b.keys()])) {
    const count = (a.get(line) ?? 0) + (b.get(line) ?? 0);
    // Of a function that never ran, Bun also lists the comments and blank lines.
    if (count > 0 || (a.has(line) && b.has(line))) merged.set(line, count);
  }
  return merged;
}

export function formatLcov(coverage: Coverage): string {
  const lines = [...coverage].flatMap(([file, counts]) => [
    `SF:${file}`,
    ...[...counts].map(([line, count]) => `DA:${line},${count}`),
    "end_of_record",
  ]);
  return `${lines.join("\n")}\n`;
}

/** A line for each package of src/. */
export function coverageTable(coverage: Coverage): string[] {
  const packages = Map.groupBy([...coverage.keys()].sort(), (file) => file.split("/", 2).join("/"));
  return [...packages].map(([name, files]) => {
    const counts = files.flatMap((file) => [...coverage.get(file)!.values()]);
    const percent = (100 * counts.filter((count) => count > 0).length) / counts.length;
    return `${percent.toFixed(1).padStart(5)}% of ${String(counts.length).padStart(5)} lines  ${name}`;
  });
}
