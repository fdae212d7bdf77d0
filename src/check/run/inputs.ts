// Reads the input of one case, its base and its surroundings.

import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import { BrokenInput, InputError, type Manifest } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import type { CheckRequest } from "../model/request.ts";
import { asDeployed } from "../plan/gitops.ts";
import { parseFile } from "../plan/parse.ts";
import type { Base } from "./base.ts";
import { type Chart, readMetadata, releaseNameOf, unpacked } from "./chart.ts";
import { Dependencies, type Lender } from "./dependencies.ts";
import { readDirectory } from "./directory.ts";
import {
  ancestorsOf,
  isChart,
  isDirectory,
  type Location,
  locate,
  readText,
  STDIN,
} from "./files.ts";
import { isKustomization } from "./kustomization.ts";
import { buildKustomization } from "./kustomize.ts";
import { readValues, secretValuesOf, type Values } from "./values.ts";
import type { Workspace } from "./workspace.ts";

export type Input = { readonly chart: Chart } | { readonly manifests: readonly Manifest[] };

export interface Inputs {
  readonly head: Input;
  /** A `fault` says why there is nothing to upgrade from, such as "does not have the input". */
  readonly base: Input | { readonly fault: string } | undefined;
  readonly surroundings: readonly Input[];
  readonly notes: readonly Problem[];
}

/** One check of a chart with its values, or of manifests. */
export interface Case {
  readonly locations: readonly Location[];
  /** A values file that comes before the user's, by its path in the chart. */
  readonly values?: string | undefined;
  /** Arguments for Helm that come before the user's. */
  readonly overrides?: readonly string[];
  readonly base: Base | undefined;
}

const noValues: Values = { values: [], overrides: [] };

/** A chart's templates and values are not manifests. */
function withChartHint(error: unknown, { path, name }: Location): unknown {
  const chart = path !== STDIN && ancestorsOf(path).find(isChart);
  if (!chart || !(error instanceof BrokenInput)) return error;
  const hint = `To check its chart, name the directory ${join(name, relative(path, chart))}`;
  return new BrokenInput(`${error.message}. ${hint}`, error.place);
}

export class InputReader {
  readonly #request: CheckRequest;
  readonly #workspace: Workspace;
  readonly #values: Values;
  readonly #dependencies: Dependencies;
  #surroundings: Promise<Input[]> | undefined;
  readonly #surroundingNotes: Problem[] = [];

  constructor(request: CheckRequest, workspace: Workspace) {
    this.#request = request;
    this.#workspace = workspace;
    this.#values = readValues(request, workspace);
    this.#dependencies = new Dependencies(workspace);
  }

  /** @throws InputError */
  async read({ locations, values: ofCase, overrides = [], base }: Case): Promise<Inputs> {
    const notes: Problem[] = [];
    const files = [...(ofCase ? [join(locations[0]!.path, ofCase)] : []), ...this.#values.values];
    const input = await this.#read(
      locations,
      { values: files, overrides: [...overrides, ...this.#values.overrides] },
      notes,
    );
    const release = this.#request.releaseName;
    const head = "chart" in input && release ? { chart: { ...input.chart, release } } : input;
    if (release && !("chart" in head)) throw new InputError("a release name needs a chart");
    this.#surroundings ??= this.#readSurroundings();
    const surroundings = await this.#surroundings;
    notes.push(...this.#surroundingNotes);
    return {
      head,
      base: base && (await this.#readBase(base, locations, head, notes)),
      surroundings,
      notes,
    };
  }

  async #readSurroundings(): Promise<Input[]> {
    const inputs: Input[] = [];
    for (const path of this.#request.with) {
      const input = await this.#read(
        [locate(path, this.#request.cwd)],
        noValues,
        this.#surroundingNotes,
      );
      if ("manifests" in input && input.manifests.length === 0)
        this.#surroundingNotes.push({
          severity: "warning",
          message: `--with ${path} has no objects`,
        });
      inputs.push(input);
    }
    return inputs;
  }

  async #read(locations: readonly Location[], values: Values, notes: Problem[]): Promise<Input> {
    const chart = locations.find(({ path }) => isChart(path));
    if (chart) return { chart: await this.#readChart(chart, values) };
    if (values.values.length > 0) throw new InputError("values files need a chart");
    if (values.overrides.length > 0) throw new InputError("--set and its relatives need a chart");
    const manifests: Manifest[][] = [];
    for (const location of locations)
      manifests.push(
        await this.#readManifests(location, notes).catch((error: unknown) => {
          throw withChartHint(error, location);
        }),
      );
    return { manifests: asDeployed(manifests.flat(), notes) };
  }

  async #readManifests(location: Location, notes: Problem[]): Promise<Manifest[]> {
    if (location.path === STDIN) return parseFile(this.#request.stdin ?? "", location.name);
    if (isKustomization(location.path)) return buildKustomization(location, this.#workspace, notes);
    if (isDirectory(location.path)) return readDirectory(location, this.#workspace, notes);
    return parseFile(readText(location), location.name);
  }

  async #readChart(given: Location, values: Values, lender?: Lender): Promise<Chart> {
    if (!this.#workspace.which("helm"))
      throw new InputError(`${given.name} is a chart, which needs helm`);
    const location = await unpacked(given, this.#workspace);
    // An archive is installed as it is.
    const chart =
      location === given ? await this.#dependencies.complete(location, lender) : location;
    return {
      ...chart,
      ...values,
      version: String(readMetadata(chart).version),
      release: releaseNameOf(chart),
      namespace: this.#request.namespace,
      secrets: secretValuesOf(chart, values, this.#request.cwd),
    };
  }

  async #readBase(
    base: Base,
    locations: readonly Location[],
    head: Input,
    notes: Problem[],
  ): Promise<Inputs["base"]> {
    const name = this.#request.base!;
    try {
      const found = await base.find(locations, notes);
      const [first] = found;
      if (!first) return { fault: "does not have the input" };
      if (isChart(first.path) !== "chart" in head)
        throw new InputError(`the input and the base ${name} must both be charts, or neither`);
      if (!("chart" in head)) {
        const input = await this.#read(found, noValues, []);
        return "manifests" in input && input.manifests.length === 0
          ? { fault: "has no objects" }
          : input;
      }
      const values: string[] = [];
      for (const file of head.chart.values) {
        const inChart = join(first.path, relative(locations[0]!.path, file));
        const hasOwn = isWithin(file, locations[0]!.path) && existsSync(inChart);
        values.push(hasOwn ? inChart : ((await base.findFile(file)) ?? file));
      }
      const chart = await this.#readChart(
        first,
        { values, overrides: head.chart.overrides },
        { chart: head.chart, base: name, notes },
      );
      return { chart: { ...chart, release: head.chart.release } };
    } catch (error) {
      if (error instanceof BrokenInput) return { fault: `does not render: ${error.message}` };
      if (!(error instanceof InputError)) throw error;
      const remedy = "Correct that, or pass a complete copy of that version as --base PATH";
      throw new InputError(
        `cannot rebuild the base ${name}: ${error.message}. ${remedy}`,
        error.place,
      );
    }
  }
}
