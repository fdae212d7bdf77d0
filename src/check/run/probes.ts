// The ways in which a chart is tried with generated values: a dry run, an install and an upgrade.
import { relative } from "node:path";
import type { KubernetesVersion } from "../../api/version.ts";
import { argumentOf, isApi, keyOfSettings, type Setting } from "../generate/settings.ts";
import { strandedDataProblems } from "../judge/data.ts";
import { helmProblems } from "../judge/helm.ts";
import type { ReleaseGraph } from "../judge/references.ts";
import { BrokenInput, type Manifest } from "../model/manifest.ts";
import { hasErrors, isError, type Problem } from "../model/problem.ts";
import { inNamespaces } from "../plan/kinds.ts";
import { parseRendered } from "../plan/parse.ts";
import { Sources } from "../report/locate.ts";
import { type Chart, renderChart, ValuesRejected, withNextVersion } from "./chart.ts";
import type { Deployer } from "./deployer.ts";
import { DryRun } from "./dry-run.ts";
import { Site, type SiteContext } from "./site.ts";
import { install, installBase, upgrade } from "./steps.ts";
import type { Trial } from "./trial.ts";

export interface Fault {
  /** The same for this fault in every case, and on the base. */
  readonly key: string;
  /** By its path in the chart. */
  readonly file: string;
  readonly problem: Problem;
  /** Whether the chart has refused the values on purpose. */
  readonly isRefusal?: boolean;
}

/** Whether it hides the rest of its case. */
export const isBlocking = ({ problem }: Fault): boolean => isError(problem);

export interface Rendered {
  readonly text: string;
  readonly manifests: readonly Manifest[];
  readonly failure?: Fault;
}

export type Probe = (settings: readonly Setting[]) => Promise<readonly Fault[]>;

function faultsOf(
  chart: Chart,
  problems: readonly Problem[],
  manifests: readonly Manifest[],
): Fault[] {
  const sources = new Sources(manifests);
  const names = new Set(
    manifests.flatMap(({ object: { metadata } }) => [metadata.name, metadata.namespace]),
  );
  return problems.map((problem) => {
    const { object, place, field, missing, message } = problem;
    const file = relative(
      chart.name,
      ((object && sources.of(object)) ?? place)?.file ?? chart.name,
    );
    // Other settings move lines and list items, and change names and ports.
    const cause = (missing ? `${field}` : message)
      .replace(/(YAML parse error|Invalid value).*?(: [^:]*$|$)/s, (_, start, end) =>
        object ? end : start,
      )
      .replace(/[\w.-]+/g, (word) => (names.has(word) ? "" : word))
      .replace(/\d+(, \d+)*/g, "");
    return { key: `${file} ${object?.kind} ${cause}`, file, problem };
  });
}

/** An object that has the release's name does not come from elsewhere, unless it is a Secret. */
function withoutAssumptions(problems: readonly Problem[], { release }: Chart): Problem[] {
  return problems.flatMap((problem): Problem[] => {
    const { severity, fault, missing = "" } = problem;
    if (severity === "error" || severity === "warning") return [problem];
    const name = /^[\w.]*\/(?!Secret|Namespace)\w+\/.*\/(.*)/.exec(missing)?.[1];
    return fault && name?.startsWith(release)
      ? [{ ...problem, severity: "warning", message: fault }]
      : [];
  });
}

const withSettings = (chart: Chart, settings: readonly Setting[]): Chart => ({
  ...chart,
  overrides: [...chart.overrides, ...settings.filter((each) => !isApi(each)).map(argumentOf)],
});

/** The dry run has judged the templates and the references. */
const needsCluster = (problem: Problem): boolean =>
  isError(problem) && problem.object !== undefined && !problem.missing;

async function tryUpgrade(trial: Trial, base: Deployer, head: Deployer): Promise<Problem[]> {
  if (!(await installBase(trial, base, head)).isComplete) return [];
  const { problems, before, after } = await upgrade(trial, base, head);
  const errors = problems.filter((each) => isError(each) && each.object);
  return errors.length > 0 ? errors : strandedDataProblems(before, after, trial.standIns.created);
}

export class Probes {
  renderings = 0;
  clusters = 0;
  readonly #version: KubernetesVersion;
  readonly #context: SiteContext;
  readonly #site: Site;
  readonly #dryRun: DryRun;
  /** Those of the cluster before any case has added a CRD. */
  readonly #capabilities: readonly string[];
  readonly #rendered = new Map<string, Rendered>();
  readonly #deployed = new Map<string, Fault[]>();
  readonly #nextVersions = new Map<Chart, Chart>();

  /** @param site the cluster for the dry runs */
  constructor(site: Site, version: KubernetesVersion, context: SiteContext) {
    this.#site = site;
    this.#version = version;
    this.#context = context;
    this.#dryRun = new DryRun(site.trial);
    this.#capabilities = site.capabilities();
  }

  async render(chart: Chart, settings: readonly Setting[]): Promise<Rendered> {
    const key = `${chart.path} ${keyOfSettings(settings)}`;
    if (!this.#rendered.has(key)) this.#rendered.set(key, await this.renderAgain(chart, settings));
    return this.#rendered.get(key)!;
  }

  async renderAgain(chart: Chart, settings: readonly Setting[]): Promise<Rendered> {
    const { workspace, parsed } = this.#context;
    const flags = [...this.#capabilities, ...settings.filter(isApi).map(argumentOf)];
    this.renderings++;
    try {
      const text = await renderChart(withSettings(chart, settings), flags, workspace);
      const manifests = parseRendered(text, chart.name, parsed);
      return {
        text,
        manifests: inNamespaces(manifests, this.#site.trial.kinds(), chart.namespace),
      };
    } catch (error) {
      if (!(error instanceof BrokenInput)) throw error;
      const [problem] = helmProblems(error.message.replace(/^.*?: /, ""), chart.name, []);
      const [fault] = faultsOf(chart, [{ ...problem!, place: error.place }], []);
      const isRefusal = error instanceof ValuesRejected;
      // A schema names all that it refuses in one message.
      const key = isRefusal ? `refused at ${fault!.file}:${error.place?.line}` : fault!.key;
      return { text: "", manifests: [], failure: { ...fault!, key, isRefusal } };
    }
  }

  /** @param base if given, the references that it had with these settings must still hold */
  async dryRun(chart: Chart, settings: readonly Setting[], base?: Chart): Promise<Fault[]> {
    const { manifests, failure } = await this.render(chart, settings);
    if (failure) return [failure];
    let before: ReleaseGraph | undefined;
    if (base)
      before = (await this.#dryRun.judge((await this.render(base, settings)).manifests)).graph;
    const { problems } = await this.#dryRun.judge(manifests, before);
    return faultsOf(chart, withoutAssumptions(problems, chart), manifests);
  }

  nextOf(chart: Chart): Chart {
    return this.#nextVersions.getOrInsertComputed(chart, () =>
      withNextVersion(chart, this.#context.workspace),
    );
  }

  /** Installs a case, and upgrades it to the chart's next version. */
  async #tryInstall(
    site: Site,
    head: Deployer,
    chart: Chart,
    settings: readonly Setting[],
  ): Promise<Problem[]> {
    const installed = await install(site.trial, head);
    if (hasErrors(installed.problems)) return installed.problems.filter(needsCluster);
    const { manifests, failure } = await this.render(this.nextOf(chart), settings);
    if (failure) return [];
    const next = site.helmOf(withSettings(this.nextOf(chart), settings), manifests);
    const { problems } = await upgrade(site.trial, head, next);
    return problems.filter(needsCluster).map((problem) => ({
      ...problem,
      details: [...(problem.details ?? []), "in the upgrade to the chart's next version"],
    }));
  }

  /** The faults of an install in a new cluster, or of the upgrade from `base`. */
  async deploy(chart: Chart, settings: readonly Setting[], base?: Chart): Promise<Fault[]> {
    const next = await this.render(chart, settings);
    const old = base && (await this.render(base, settings));
    if (next.failure || old?.failure || old?.text === next.text) return [];
    const key = `${old?.text}${next.text}`;
    if (this.#deployed.has(key)) return this.#deployed.get(key)!;
    this.clusters++;
    await using site = await Site.open(this.#version, this.#context);
    const head = site.helmOf(withSettings(chart, settings), next.manifests);
    const from = base && old && site.helmOf(withSettings(base, settings), old.manifests);
    const problems = await (from
      ? tryUpgrade(site.trial, from, head)
      : this.#tryInstall(site, head, chart, settings));
    const formerly = (old?.manifests ?? []).map(({ object, file }) => ({
      object,
      file: `${chart.name}/${relative(base!.name, file)}`,
    }));
    this.#deployed.set(key, faultsOf(chart, problems, [...formerly, ...next.manifests]));
    return this.#deployed.get(key)!;
  }
}
