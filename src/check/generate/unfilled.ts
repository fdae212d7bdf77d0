// Finds the empty values that the generated cases say nothing about.
import { nameOf, type Setting } from "./settings.ts";
import { isSettable, type Path, startsWith } from "./terms.ts";
import type { ChartValues } from "./values.ts";

/**
 * The names of the empty values that a template reads, and that no setting has filled.
 * @param tried the settings of the cases that were judged
 */
export function unfilledValues(chart: ChartValues, tried: readonly Setting[]): string[] {
  const set = [...tried.map(({ path }) => path), ...chart.source.fixed];
  const paths = chart.scan.reads
    .map(({ path }): Path => (path.includes("*") ? path.slice(0, path.indexOf("*")) : path))
    .filter((path) => path[0] === "Values" && path.length > 1 && isSettable(path))
    .filter((path) => chart.isLeftOpen(path))
    .filter((path) => !set.some((each) => startsWith(each, path) || startsWith(path, each)));
  const outermost = paths.filter(
    (path) => !paths.some((other) => other.length < path.length && startsWith(path, other)),
  );
  return [...new Set(outermost.map((path) => nameOf({ path })))].sort();
}
