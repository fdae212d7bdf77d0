// Finds the charts of a repository, and those that a change affects.

import { existsSync, readdirSync, realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import { InputError } from "../model/manifest.ts";

import { readMetadata } from "./chart.ts";
import { dependenciesOf, localSourceOf } from "./dependencies.ts";
import { entriesBelow } from "./directory.ts";
import { isChart, isDirectory, type Location, readText, STDIN } from "./files.ts";
import { isKustomization } from "./kustomization.ts";
import { readCtSettings } from "./settings.ts";

const NOT_OWN = /^\.|^(node_modules|vendor|testdata)$/;

/** A chart that cannot be read stays in the list, and its case reports why. */
function unlessBroken<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof InputError) return undefined;
    throw error;
  }
}

const hasManifests = (entry: Location): boolean =>
  isKustomization(entry.path) ||
  (/\.ya?ml$/i.test(entry.path) && /^kind: /m.test(unlessBroken(() => readText(entry)) ?? ""));

/** Returns nothing if the location has no charts, not even excluded ones. */
function chartsIn(location: Location, cwd: string, notes: string[]): Location[] | undefined {
  if (isChart(location.path)) return [location];
  const entries = entriesBelow(location, NOT_OWN);
  // The archives in a repository are its published versions.
  const all = entries.filter(({ path }) => isDirectory(path) && isChart(path));
  if (all.length === 0) return undefined;
  const settings = readCtSettings(location.path, cwd);
  const { directories, excluded, excludesDeprecated } = settings;
  notes.push(...settings.notes);
  const named = all.filter(
    ({ path }) => directories.includes(path) || directories.includes(dirname(path)),
  );
  const other = named.length === 0 && entries.find(hasManifests);
  if (other)
    notes.push(
      `the manifests outside of the charts, such as ${other.name}: check them by themselves`,
    );
  return (named.length > 0 ? named : all)
    .filter(({ path }) => !excluded.includes(basename(path)))
    .filter((chart) => !(excludesDeprecated && unlessBroken(() => readMetadata(chart).deprecated)));
}

/** The installable charts, unless the input is one chart or has none. */
export function findCharts(
  locations: readonly Location[],
  cwd: string,
  notes: string[],
): Location[] | undefined {
  if (locations.length === 1 && isChart(locations[0]!.path)) return undefined;
  const found = locations.map((location) => chartsIn(location, cwd, notes));
  if (!found.some(Boolean)) return undefined;
  // `charts/*` also names a README.
  const other = locations.find(
    ({ path }, index) =>
      !found[index] && (path === STDIN || isDirectory(path) || /\.(ya?ml|json)$/i.test(path)),
  );
  if (other) throw new InputError(`${other.name} is not a chart: check it by itself`);
  const charts = new Map(found.flatMap((each) => each ?? []).map((chart) => [chart.path, chart]));
  return [...charts.values()].filter(
    (chart) => unlessBroken(() => readMetadata(chart).type) !== "library",
  );
}

/** The real paths of a chart, of what its links lead to, and of its local dependencies. */
function sourcesOf(chart: Location, found = new Set<string>()): Set<string> {
  const path = existsSync(chart.path) ? realpathSync(chart.path) : chart.path;
  if (found.has(path)) return found;
  found.add(path);
  if (!isDirectory(path)) return found;
  const links = readdirSync(path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isSymbolicLink())
    .map(({ parentPath, name }) => ({ name, path: join(parentPath, name) }));
  const local = unlessBroken(() => dependenciesOf(chart))?.flatMap(
    (each) => localSourceOf(chart, each) ?? [],
  );
  for (const source of [...links, ...(local ?? [])]) sourcesOf(source, found);
  return found;
}

export const isAffected = (input: Location, changedFiles: readonly string[]): boolean =>
  [...sourcesOf(input)].some((source) =>
    changedFiles.some((file) => isWithin(file, source) || isWithin(source, file)),
  );

/**
 * The directories of the charts that have changed, and that no case covers.
 * @param oldFiles those of the base
 */
export function uncoveredCharts(
  checked: readonly Location[],
  changedFiles: readonly string[],
  oldFiles: readonly string[],
): string[] {
  const covered = checked.flatMap((chart) => [...sourcesOf(chart)]);
  const uncovered = changedFiles.filter(
    (file) => !covered.some((source) => isWithin(file, source)),
  );
  const charts = [...oldFiles, ...changedFiles]
    .filter((file) => basename(file) === "Chart.yaml")
    .map((file) => dirname(file));
  return [...new Set(charts)].filter((chart) => uncovered.some((file) => isWithin(file, chart)));
}
