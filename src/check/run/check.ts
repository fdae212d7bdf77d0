// A whole check: finds its cases, runs the scenario on each version, and merges the results.

import { existsSync, realpathSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename, join, relative, resolve } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import type { Acceptance } from "../judge/verdict.ts";
import { InputError } from "../model/manifest.ts";
import { listOf, type Problem, unchecked } from "../model/problem.ts";
import type { CheckCase, CheckReport } from "../model/report.ts";
import type { CheckRequest } from "../model/request.ts";
import type { ParsedDocuments } from "../plan/parse.ts";
import { isBreaking } from "../plan/versions.ts";
import { withGenerated, withoutNotes } from "../report/generated.ts";
import { mergeCases } from "../report/merge.ts";
import { type Base, baseAt, GitBase } from "./base.ts";
import { type JudgedCase, runCase, UnusableDefaults } from "./case.ts";
import { MAX_RELEASE_NAME } from "./chart.ts";
import type { StartCluster } from "./cluster.ts";
import { below, isChart, type Location, locate, STDIN } from "./files.ts";
import { runGeneratedCases } from "./generated.ts";
import { Revision } from "./git.ts";
import { type Case, InputReader, type Inputs } from "./inputs.ts";
import { findCharts, isAffected, uncoveredCharts } from "./repository.ts";
import { allEnded, type ScenarioContext } from "./scenario.ts";
import {
  casesOf,
  ciFilesOf,
  ciValuesOf,
  generatesCases,
  readAcceptances,
  readCtSettings,
} from "./settings.ts";
import { Workspace } from "./workspace.ts";

export interface CheckControls {
  readonly signal?: AbortSignal | undefined;
  /** Called with a phrase whenever a step begins. */
  onProgress?(text: string): void;
}

/** The clusters share one thread, which this many keep busy while the others wait for Helm. */
const MAX_PARALLEL_CASES = 4;

interface CaseResult extends Omit<CheckCase, "report"> {
  readonly judged?: JudgedCase;
}

/** @param work gets an item and its position, such as "2 of 5" */
async function inParallel<T, R>(
  items: readonly T[],
  work: (item: T, position: string) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  const queue = items.entries();
  const drain = async (): Promise<void> => {
    for (const [index, item] of queue)
      results[index] = await work(item, `${index + 1} of ${items.length}`);
  };
  await allEnded(
    Array.from({ length: Math.min(availableParallelism(), MAX_PARALLEL_CASES) }, drain),
  );
  return results;
}

function validate({ base, namespace, releaseName }: CheckRequest): void {
  if (base === "") throw new InputError("the base is empty: name a Git revision or a path");
  if (!/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(namespace))
    throw new InputError(`the namespace ${JSON.stringify(namespace)} is not an RFC 1123 label`);
  if (releaseName === undefined) return;
  if (
    !/^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$/.test(releaseName) ||
    releaseName.length > MAX_RELEASE_NAME
  )
    throw new InputError(
      `the release name ${JSON.stringify(releaseName)} must have up to ${MAX_RELEASE_NAME} lowercase letters, digits and dashes`,
    );
}

/** ct does not test such an upgrade at all. */
function breakingChanges({ head, base }: Inputs): Acceptance[] {
  if (!("chart" in head && base && "chart" in base)) return [];
  const reason = `breaking changes from ${base.chart.version} to ${head.chart.version}`;
  if (!isBreaking(base.chart.version, head.chart.version)) return [];
  const steps = ["upgrade", "base-values", "reuse-values", "rollback"] as const;
  return steps.map((step) => ({ step, reason }));
}

function unusedValuesNotes({ head }: Inputs, { path }: Location): Problem[] {
  const unused =
    "chart" in head
      ? ciValuesOf(path).filter((file) => !head.chart.values.includes(join(path, file)))
      : [];
  return unused.length > 0
    ? [unchecked(`${listOf(unused)}: use --values, or check the directory above the chart`)]
    : [];
}

class Check {
  readonly #request: CheckRequest;
  readonly #workspace: Workspace;
  readonly #startCluster: StartCluster;
  readonly #controls: CheckControls;
  readonly #locations: readonly Location[];
  readonly #reader: InputReader;
  /** What is left out of a repository as a whole. */
  readonly #notes: string[] = [];
  /** The cases of a chart follow each other, and share most documents, such as large CRDs. */
  #parsed: { chart: string; documents: ParsedDocuments } | undefined;

  constructor(
    request: CheckRequest,
    workspace: Workspace,
    startCluster: StartCluster,
    controls: CheckControls,
  ) {
    this.#request = request;
    this.#workspace = workspace;
    this.#startCluster = startCluster;
    this.#controls = controls;
    this.#locations = request.paths.map((path) => locate(path, request.cwd));
    this.#reader = new InputReader(request, workspace);
  }

  run(): Promise<CheckReport> {
    const charts = findCharts(this.#locations, this.#request.cwd, this.#notes);
    return charts ? this.#checkCharts(charts) : this.#checkOne();
  }

  async #openBase(at: "tip" | "merge-base"): Promise<Revision | Location | undefined> {
    const { base, cwd } = this.#request;
    if (base === undefined) return undefined;
    if (existsSync(resolve(cwd, base))) return locate(base, cwd);
    if (this.#locations.some(({ path }) => path === STDIN))
      throw new InputError(`with standard input, the base must be a path: ${base} does not exist`);
    return Revision.open(base, this.#locations[0]!.path, this.#workspace, at);
  }

  async #checkOne(): Promise<CheckReport> {
    const { paths, cwd, base: name, values, overrides = [] } = this.#request;
    const locations = this.#locations;
    const opened = locations.length > 0 ? await this.#openBase("tip") : undefined;
    const base = opened instanceof Revision ? new GitBase(name!, opened) : opened && baseAt(opened);
    const inputs = await this.#reader.read({ locations, base });
    if ("manifests" in inputs.head && inputs.head.manifests.length === 0)
      throw new InputError(`found no Kubernetes objects in ${paths.join(", ")}`);
    const notes = [...inputs.notes, ...unusedValuesNotes(inputs, locations[0]!)];
    const acceptances = locations.flatMap(({ path }) => readAcceptances(resolve(cwd, path), cwd));
    const judged = await runCase(this.#contextOf({ ...inputs, notes }, acceptances, ""), false);
    const hasOwnValues = values.length > 0 || overrides.length > 0;
    return hasOwnValues ? judged.report : this.#generateFrom(judged, [judged], "");
  }

  /** A directory that is the base of several charts has them at the same paths as the input. */
  #baseOf(chart: Location, opened: Revision | Location): Base {
    if (opened instanceof Revision) return new GitBase(this.#request.base!, opened);
    if (isChart(opened.path))
      throw new InputError(
        `the base of several charts must be a revision or a directory of charts, and ${opened.name} is a chart`,
      );
    const given = this.#locations.find(({ path }) => isWithin(chart.path, path))!;
    return baseAt(below(opened, relative(given.path, chart.path) || basename(chart.path)));
  }

  async #changedCharts(
    charts: readonly Location[],
    revision: Revision,
  ): Promise<readonly Location[]> {
    const { values, with: surroundings, cwd } = this.#request;
    const files = await revision.changedFiles();
    for (const path of uncoveredCharts(charts, files, revision.files)) {
      const why = isChart(path) ? "is excluded or a library chart" : "has no Chart.yaml any more";
      if (this.#locations.some((given) => isWithin(path, realpathSync(given.path))))
        this.#notes.push(`${relative(realpathSync(cwd), path)}, which ${why}`);
    }
    if (files.length === 0)
      this.#notes.push(`any chart, because no file has changed since ${this.#request.base}`);
    const ct = readCtSettings(charts[0]!.path, cwd);
    const shared = [...values, ...surroundings, ...(ct.overrides.length > 0 ? [ct.file!] : [])]
      .map((path) => locate(path, cwd))
      .filter(({ path }) => path !== STDIN && !/^\/(dev|proc)\//.test(path));
    return shared.some((each) => isAffected(each, files))
      ? charts
      : charts.filter((chart) => isAffected(chart, files));
  }

  async #checkCharts(charts: readonly Location[]): Promise<CheckReport> {
    if (charts.length === 0)
      throw new InputError(
        `found only library charts and excluded charts in ${this.#request.paths.join(", ")}`,
      );
    const opened = await this.#openBase("merge-base");
    const changed = opened instanceof Revision ? await this.#changedCharts(charts, opened) : charts;
    const cases = changed.flatMap((chart): Case[] => {
      const files = casesOf(chart.path);
      const others = ciFilesOf(chart.path).filter((file) => !files.includes(file));
      if (others.length > 0)
        this.#notes.push(
          `${chart.name}: ${listOf(others)}, because only ci/*-values.yaml is a case`,
        );
      const base = opened && this.#baseOf(chart, opened);
      const { overrides } = readCtSettings(chart.path, this.#request.cwd);
      return files.map((values) => ({
        locations: [chart],
        values,
        overrides,
        base,
      }));
    });
    const results = await inParallel(cases, (each, position) => this.#checkCase(each, position));
    const byChart = Map.groupBy(
      results.flatMap((result) => result ?? []),
      ({ chart }) => chart,
    );
    const finished = await inParallel([...byChart.values()], (own, position) =>
      this.#finishChart(own, position),
    );
    const report = mergeCases(finished.flat(), this.#notes.sort(), this.#request);
    return {
      ...report,
      charts: charts.length,
      ...(opened instanceof Revision && { changedCharts: changed.length }),
    };
  }

  async #checkCase(each: Case, position: string): Promise<CaseResult | undefined> {
    const { name: chart, path } = each.locations[0]!;
    const { values } = each;
    const { cwd, strict } = this.#request;
    try {
      const inputs = await this.#reader.read(each);
      const acceptances = [
        ...readAcceptances(path, cwd),
        ...(strict ? [] : breakingChanges(inputs)),
      ];
      const context = this.#contextOf(inputs, acceptances, `${position}: ${basename(chart)}: `);
      return {
        chart,
        values,
        judged: await runCase(context, !values && ciValuesOf(path).length > 0),
      };
    } catch (error) {
      if (!(error instanceof UnusableDefaults))
        return { chart, values, error: this.#failureOf(error) };
      this.#notes.push(`${chart}: its defaults, which ${error.message}`);
      return undefined;
    }
  }

  #failureOf(error: unknown): CheckCase["error"] {
    this.#workspace.signal.throwIfAborted();
    const { message, place } = error as InputError;
    return { message, ...place };
  }

  /** Generates cases from the first of a chart's own that installs. */
  async #finishChart(own: readonly CaseResult[], position: string): Promise<CheckCase[]> {
    const cases = own.map(
      ({ judged, ...result }): CheckCase =>
        judged ? { ...result, report: judged.report } : result,
    );
    const index = own.findIndex(({ judged }) => judged?.installs);
    if (index < 0) return cases;
    const { judged: start, ...result } = own[index]!;
    const all = own.flatMap(({ judged }) => judged ?? []);
    try {
      const report = await this.#generateFrom(
        start!,
        all,
        `${position}: ${basename(result.chart)}: `,
      );
      const settled = start!.report.notChecked.filter((note) => !report.notChecked.includes(note));
      return cases.with(index, { ...result, report }).map((each) => withoutNotes(each, settled));
    } catch (error) {
      return cases.with(index, { ...result, error: this.#failureOf(error) });
    }
  }

  /** Returns the report of `start`, with the generated cases if it gets any. */
  async #generateFrom(
    start: JudgedCase,
    all: readonly JudgedCase[],
    label: string,
  ): Promise<CheckReport> {
    const { inputs, acceptances, installs } = start;
    const { cwd } = this.#request;
    const chart = "chart" in inputs.head && inputs.head.chart;
    if (!chart || !installs || !generatesCases(resolve(cwd, chart.name), cwd)) return start.report;
    this.#controls.onProgress?.(`${label}generated cases`);
    const context = this.#contextOf(inputs, acceptances, label);
    return withGenerated(start, all, await runGeneratedCases(chart, context), chart);
  }

  /** @param label precedes each step in the progress */
  #contextOf(inputs: Inputs, acceptances: readonly Acceptance[], label: string): ScenarioContext {
    const chart = "chart" in inputs.head ? inputs.head.chart.name : "";
    if (this.#parsed?.chart !== chart) this.#parsed = { chart, documents: new Map() };
    return {
      request: this.#request,
      inputs,
      acceptances,
      workspace: this.#workspace,
      parsed: this.#parsed.documents,
      startCluster: this.#startCluster,
      onStep: (name, version) =>
        this.#controls.onProgress?.(`${label}${name} on Kubernetes ${version}`),
    };
  }
}

/** @throws InputError if the input cannot be read, and the signal's reason after an abort */
export async function runCheck(
  request: CheckRequest,
  startCluster: StartCluster,
  controls: CheckControls,
): Promise<CheckReport> {
  validate(request);
  await using workspace = new Workspace(request, controls.signal ?? new AbortController().signal);
  return await new Check(request, workspace, startCluster, controls).run();
}
