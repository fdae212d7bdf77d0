// Gives a chart the dependencies that `helm dependency build` would, in a copy.

import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { BrokenInput, InputError } from "../model/manifest.ts";
import { assumed, type Problem } from "../model/problem.ts";
import { aliasIn, type Dependency, isInSync } from "../plan/lock.ts";
import { exactVersion, excludes } from "../plan/versions.ts";
import { copyWithout, helmErrorOf, readMetadata, unpacked } from "./chart.ts";
import { below, isChart, type Location } from "./files.ts";
import { readCtSettings } from "./settings.ts";
import type { Workspace } from "./workspace.ts";

/** An entry of a chart's charts/ directory. */
interface Subchart {
  readonly path: string;
  readonly name: string;
  readonly version: string;
}

/** The working tree's chart, from which a base may borrow what it lacks. */
export interface Lender {
  readonly chart: Location;
  /** The name of the base. */
  readonly base: string;
  readonly notes: Problem[];
}

const LOCAL = "file://";

const isArchive = ({ path }: Subchart): boolean => path.endsWith(".tgz");

function readDependencies(chart: Location) {
  const stem = readMetadata(chart).dependencies ? "Chart" : "requirements";
  const wanted = readMetadata(chart, `${stem}.yaml`).dependencies ?? [];
  const lock = readMetadata(chart, `${stem}.lock`);
  const isOutdated = lock.dependencies !== undefined && !isInSync(wanted, lock);
  return { stem, wanted, isOutdated, locked: isOutdated ? [] : (lock.dependencies ?? []) };
}

export function lockProblems(chart: Location): Problem[] {
  const { stem, isOutdated } = readDependencies(chart);
  // An archive has its dependencies, and nothing builds them again.
  if (!isOutdated || /\.(tgz|gz)$/i.test(chart.name)) return [];
  return [
    {
      severity: "error",
      place: { file: join(chart.name, `${stem}.lock`) },
      message: `the lock file (${stem}.lock) is out of sync with the dependencies file (${stem}.yaml)`,
      details: ["`helm dependency build` fails until you run `helm dependency update`"],
    },
  ];
}

/** The directories and archives in a chart's charts/. */
export function subchartLocationsOf(chart: Location): Location[] {
  const directory = below(chart, "charts");
  return (existsSync(directory.path) ? readdirSync(directory.path) : [])
    .filter((entry) => !/^[._]/.test(entry))
    .sort()
    .map((entry) => below(directory, entry))
    .filter(({ path }) => isChart(path));
}

/** The dependencies of a chart, with the versions of a current lock file in place of ranges. */
export function dependenciesOf(chart: Location): Dependency[] {
  const { wanted, locked } = readDependencies(chart);
  return wanted.map((dependency, index) => {
    const lock = [locked[index], ...locked].find((each) => each?.name === dependency.name);
    return exactVersion(dependency.version) || !lock
      ? dependency
      : { ...dependency, version: lock.version, range: String(dependency.version) };
  });
}

/** The directory that a `file://` dependency names. */
export function localSourceOf(chart: Location, { repository }: Dependency): Location | undefined {
  if (!repository?.startsWith(LOCAL)) return undefined;
  const path = repository.slice(LOCAL.length);
  return { path: resolve(chart.path, path), name: join(chart.name, path) };
}

function fittingSource(chart: Location, dependency: Dependency): Location | undefined {
  const source = localSourceOf(chart, dependency);
  if (!source || !isChart(source.path)) return undefined;
  const constraint = dependency.range ?? String(dependency.version);
  return excludes(constraint, String(readMetadata(source).version)) ? undefined : source;
}

function findIn(subcharts: readonly Subchart[], dependency: Dependency): Subchart | undefined {
  return subcharts.find(
    ({ name, version }) =>
      name === dependency.name && !excludes(String(dependency.version), version),
  );
}

export class Dependencies {
  readonly #workspace: Workspace;
  readonly #downloads = new Map<string, Promise<string>>();

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  /**
   * Returns the chart, or a copy with the dependencies that it lacks or has in another version.
   * @throws InputError if one cannot be had
   */
  async complete(
    chart: Location,
    lender?: Lender,
    parents: readonly string[] = [],
  ): Promise<Location> {
    if (parents.includes(chart.path)) throw new BrokenInput(`${chart.name} depends on itself`);
    const dependencies = dependenciesOf(chart);
    if (dependencies.length === 0) return chart;
    const present = await this.#subchartsOf(chart);
    const undeclared = present.filter(
      ({ name }) => !dependencies.some((each) => each.name === name),
    );
    const paths = new Set(undeclared.map(({ path }) => path));
    for (const dependency of dependencies) {
      // Helm leaves an unpacked chart alone, and replaces an archive.
      const own =
        findIn(present, dependency) ??
        present.find(
          (each) => each.name === dependency.name && !(isArchive(each) && dependency.repository),
        );
      // The working tree's archive of a local chart may be older than its source.
      const isCurrent = own && (lender || !isArchive(own));
      const source = isCurrent ? undefined : fittingSource(chart, dependency);
      if (source) paths.add((await this.complete(source, lender, [...parents, chart.path])).path);
      else
        paths.add(
          own?.path ??
            (await this.#borrow(dependency, lender)) ??
            (await this.#download(dependency, chart)),
        );
    }
    if (paths.size === present.length && present.every(({ path }) => paths.has(path))) return chart;
    const copy = copyWithout("charts", chart, this.#workspace);
    mkdirSync(join(copy, "charts"));
    for (const [index, path] of [...paths].entries())
      symlinkSync(path, join(copy, "charts", `${index}-${basename(path)}`));
    return { ...chart, path: copy };
  }

  async #subchartsOf(chart: Location): Promise<Subchart[]> {
    const subcharts: Subchart[] = [];
    for (const location of subchartLocationsOf(chart)) {
      const { name, version } = readMetadata(await unpacked(location, this.#workspace));
      subcharts.push({ path: location.path, name: String(name), version: String(version) });
    }
    return subcharts;
  }

  async #borrow(dependency: Dependency, lender: Lender | undefined): Promise<string | undefined> {
    if (!lender || localSourceOf(lender.chart, dependency)) return undefined;
    const isSame = ({ name, version, repository }: Dependency): boolean =>
      name === dependency.name &&
      version === dependency.version &&
      repository === dependency.repository;
    if (!dependenciesOf(lender.chart).some(isSame)) return undefined;
    const found = findIn(await this.#subchartsOf(lender.chart), dependency);
    const isPublished =
      found && isArchive(found) && dependency.repository && exactVersion(dependency.version);
    if (found && !isPublished)
      lender.notes.push(
        assumed(
          `${lender.base} is assumed to use the working tree's copy of the chart ${found.name}`,
        ),
      );
    return found?.path;
  }

  async #download(
    { name, version = "*", repository }: Dependency,
    chart: Location,
  ): Promise<string> {
    const failure = (why: string): InputError =>
      new InputError(`${chart.name} needs the chart ${name} ${version}, which ${why}`, {
        file: join(chart.name, "Chart.yaml"),
      });
    if (!repository) throw failure("is not in charts/");
    if (repository.startsWith(LOCAL))
      throw new BrokenInput(failure(`is not in ${repository}`).message);
    const { cwd } = this.#workspace;
    const alias = aliasIn(repository);
    const url = alias && readCtSettings(resolve(cwd, chart.name), cwd).repositories.get(alias);
    const dependencies = [{ name, version: String(version), repository: url || repository }];
    const metadata = JSON.stringify({
      apiVersion: "v2",
      name: "check",
      version: "1.0.0",
      dependencies,
    });
    return this.#downloads
      .getOrInsertComputed(metadata, () => this.#downloadFor(metadata))
      .catch((error: unknown) => {
        throw error instanceof InputError
          ? failure(`Helm could not download: ${error.message}`)
          : error;
      });
  }

  /** Unlike `helm pull --repo`, this uses the credentials and the aliases of `helm repo add`. */
  async #downloadFor(metadata: string): Promise<string> {
    const chart = this.#workspace.newDirectory();
    const cache = this.#workspace.newDirectory();
    writeFileSync(join(chart, "Chart.yaml"), metadata);
    const env = { HELM_REPOSITORY_CACHE: cache, HELM_CONTENT_CACHE: cache };
    const { code, stdout, stderr } = await this.#workspace.run(
      ["helm", "dependency", "update", chart],
      { env },
    );
    // For a repository that is down, the error only says that its index is not in the cache.
    const unreachable =
      stderr.includes("no cached repo") && /Unable to get an update.*\n(.*)/.exec(stdout)?.[1];
    if (code !== 0) throw new InputError(helmErrorOf(unreachable || stderr));
    return join(chart, "charts", readdirSync(join(chart, "charts"))[0]!);
  }
}
