// Finds out what the paths of a request are, and reads the input, its base and its surroundings.
import { existsSync } from "node:fs";
import { basename, dirname, join, normalize, relative, resolve } from "node:path";
import { InputError, type Manifest } from "../model/manifest.ts";
import type { CheckRequest } from "../model/request.ts";
import { parseFile } from "../plan/parse.ts";
import { addDependencies, type Chart, dependenciesOf, releaseNameOf } from "./chart.ts";
import { isChart, isKustomization, type Location, readManifests } from "./files.ts";
import { Revision } from "./git.ts";
import type { Workspace } from "./workspace.ts";

export type Input = { readonly chart: Chart } | { readonly manifests: readonly Manifest[] };

export interface Inputs {
  readonly head: Input;
  /** Absent without a base, or if the base does not have the input yet. */
  readonly base: Input | undefined;
  readonly surroundings: readonly Input[];
  readonly notes: readonly string[];
}

const STDIN = "-";

class InputReader {
  readonly notes: string[] = [];
  readonly #request: CheckRequest;
  readonly #workspace: Workspace;

  constructor(request: CheckRequest, workspace: Workspace) {
    this.#request = request;
    this.#workspace = workspace;
  }

  locate(given: string): Location {
    if (given === STDIN) return { path: STDIN, name: "<stdin>" };
    const namesDirectory = /^(Chart\.yaml|kustomization\.ya?ml|Kustomization)$/.test(
      basename(given),
    );
    const name = normalize(namesDirectory ? dirname(given) : given).replace(/(?<=.)\/$/, "");
    if (!existsSync(resolve(this.#request.cwd, given)))
      throw new InputError(`${given}: no such file or directory`);
    return { path: resolve(this.#request.cwd, name), name };
  }

  async read(locations: readonly Location[], values: readonly string[] = []): Promise<Input> {
    const chart = locations.find(({ path }) => isChart(path));
    if (chart && locations.length > 1)
      throw new InputError(`${chart.name} is a chart: check it by itself`);
    if (chart) {
      const release = await releaseNameOf(chart, this.#workspace);
      return { chart: { ...chart, release, namespace: this.#request.namespace, values } };
    }
    if (values.length > 0) throw new InputError("values files need a chart");
    const manifests: Manifest[][] = [];
    for (const location of locations)
      manifests.push(
        location.path === STDIN
          ? parseFile(this.#request.stdin ?? "", location.name)
          : await readManifests(location, this.#workspace, this.notes),
      );
    return { manifests: manifests.flat() };
  }

  async readBase(
    name: string,
    locations: readonly Location[],
    head: Input,
  ): Promise<Input | undefined> {
    const base = existsSync(resolve(this.#request.cwd, name))
      ? await this.#fromPath(this.locate(name), head)
      : await this.#fromGit(name, locations, head);
    if (!base) return undefined;
    if ("chart" in base !== "chart" in head)
      throw new InputError(`the input and the base ${name} must both be charts, or neither`);
    if (!("chart" in base && "chart" in head)) return base;
    return { chart: { ...base.chart, release: head.chart.release } };
  }

  /** A values file inside the chart is replaced by the base's, if that has one. */
  #fromPath(location: Location, head: Input): Promise<Input> {
    if (!("chart" in head && isChart(location.path))) return this.read([location]);
    const values = head.chart.values.map((file) => {
      const inChart = relative(head.chart.path, file);
      const inBase = join(location.path, inChart);
      return !inChart.startsWith("..") && existsSync(inBase) ? inBase : file;
    });
    return this.read([location], values);
  }

  async #fromGit(
    name: string,
    locations: readonly Location[],
    head: Input,
  ): Promise<Input | undefined> {
    if (locations.some(({ path }) => path === STDIN))
      throw new InputError(`with standard input, the base must be a path: ${name} does not exist`);
    const revision = await Revision.open(name, locations[0]!.path, this.#workspace);
    const copies: Location[] = [];
    for (const location of locations) {
      const path = await revision.copy(location.path);
      if (path) copies.push({ path, name: location.name });
    }
    const [first] = copies;
    if (!first) return undefined;
    const refersOutside = (copy: Location): boolean =>
      isKustomization(copy.path) ||
      dependenciesOf(copy).some(({ repository }) => repository?.startsWith("file://"));
    if (copies.some(refersOutside)) await revision.copyAll();
    if (!("chart" in head && isChart(first.path))) return this.read(copies);
    for (const dependency of addDependencies(first, head.chart))
      this.notes.push(
        `${name} is assumed to use the working tree's copy of the chart ${dependency}`,
      );
    const values: string[] = [];
    for (const file of head.chart.values) values.push((await revision.copy(file)) ?? file);
    return this.read(copies, values);
  }
}

/** @throws InputError */
export async function readInputs(request: CheckRequest, workspace: Workspace): Promise<Inputs> {
  if (!/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(request.namespace))
    throw new InputError(
      `the namespace ${JSON.stringify(request.namespace)} is not an RFC 1123 label`,
    );
  const reader = new InputReader(request, workspace);
  const locations = request.paths.map((path) => reader.locate(path));
  const values = request.values.map((file) => reader.locate(file).path);
  if (values.includes(STDIN)) throw new InputError("a values file cannot be standard input");
  const head = await reader.read(locations, values);
  const surroundings: Input[] = [];
  for (const path of request.with) surroundings.push(await reader.read([reader.locate(path)]));
  const base =
    request.base === undefined ? undefined : await reader.readBase(request.base, locations, head);
  return { head, base, surroundings, notes: reader.notes };
}
