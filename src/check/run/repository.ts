// Finds the charts of a repository, and those that a change affects.
import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { InputError } from "../model/manifest.ts";
import { readMetadata } from "./chart.ts";
import { dependenciesOf, localSourceOf } from "./dependencies.ts";
import { below, isChart, isWithin, type Location, STDIN } from "./files.ts";
import { isKustomization } from "./kustomize.ts";
import { readCtSettings } from "./settings.ts";

const isDirectory = (path: string): boolean => existsSync(path) && statSync(path).isDirectory();

const isOwn = (name: string): boolean => !/^\.|^(node_modules|vendor|testdata)$/.test(name);

function chartsBelow(directory: Location, depth: number, visited: Set<string>): Location[] {
  // A symbolic link can lead back to a directory that was read.
  if (!isDirectory(directory.path) || visited.has(realpathSync(directory.path))) return [];
  visited.add(realpathSync(directory.path));
  if (isChart(directory.path)) return [directory];
  if (depth === 0 || isKustomization(directory.path)) return [];
  return readdirSync(directory.path)
    .filter(isOwn)
    .sort()
    .flatMap((name) => chartsBelow(below(directory, name), depth - 1, visited));
}

/** A chart that cannot be read stays in the list, and its case reports why. */
function unlessBroken<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof InputError) return undefined;
    throw error;
  }
}

/** Returns nothing if the location has no charts, not even excluded ones. */
function chartsIn(location: Location, cwd: string): Location[] | undefined {
  if (isChart(location.path)) return [location];
  const all =
    location.path === STDIN ? [] : chartsBelow(location, Number.POSITIVE_INFINITY, new Set());
  if (all.length === 0) return undefined;
  const { directories, excluded, excludesDeprecated } = readCtSettings(location.path, cwd);
  const named = directories.flatMap((path) =>
    chartsBelow(below(location, relative(location.path, path)), 1, new Set()),
  );
  return (named.length > 0 ? named : all)
    .filter(({ path }) => !excluded.includes(basename(path)))
    .filter((chart) => !(excludesDeprecated && unlessBroken(() => readMetadata(chart).deprecated)));
}

/** The installable charts, unless the input is one chart or has none. */
export function findCharts(locations: readonly Location[], cwd: string): Location[] | undefined {
  if (locations.length === 1 && isChart(locations[0]!.path)) return undefined;
  const found = locations.map((location) => chartsIn(location, cwd));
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
    changedFiles.some((file) => isWithin(source, file) || isWithin(file, source)),
  );
