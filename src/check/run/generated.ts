// Tries a chart's generated cases, and reduces each failure to the values that cause it.
import { join } from "node:path";
import { deepEqual } from "../../api/equal.ts";
import { planCases } from "../generate/cases.ts";
import { pathOfField } from "../generate/conflicts.ts";
import {
  isSameOutput,
  type Rendering,
  settingsToReach,
  unseenSamples,
} from "../generate/effects.ts";
import { missesSample } from "../generate/excuses.ts";
import { traitsOf } from "../generate/novelty.ts";
import { reduce } from "../generate/reduce.ts";
import { markOf } from "../generate/samples.ts";
import { argumentOf, includesAll, nameOf, type Setting } from "../generate/settings.ts";
import { isPartial, type Read } from "../generate/templates.ts";
import { pathsIn } from "../generate/terms.ts";
import { unfilledValues } from "../generate/unfilled.ts";
import { ChartValues } from "../generate/values.ts";
import type { Manifest } from "../model/manifest.ts";
import { listOf, type Problem, unchecked } from "../model/problem.ts";
import { definedKinds } from "../plan/kinds.ts";
import type { GeneratedResult } from "../report/generated.ts";
import { Blame, type Method, type Version } from "./blame.ts";
import type { Chart } from "./chart.ts";
import { type Fault, isBlocking, Probes } from "./probes.ts";
import { Site, type SiteContext } from "./site.ts";
import { readSource, withFastTemplates } from "./source.ts";

/** The limits are counts and not times, so that the result is the same on every machine. */
const MAX_RENDERINGS = 200;
const MAX_DEPLOYED_CASES = 6;
const MAX_CLUSTERS = 30;

/** Whether a fault of the base is one of the chart, perhaps in another template, or could hide it. */
const mayHide = ({ problem }: Fault, fault: Fault): boolean =>
  !problem.object || pathOfField(problem.field).at(-1) === pathOfField(fault.problem.field).at(-1);

class Search {
  readonly problems: Record<Method["step"], Problem[]> = { install: [], upgrade: [] };
  readonly manifests: Manifest[] = [];
  /** The settings of the cases that were judged, also of those that failed. */
  readonly tried: Setting[] = [];
  /** The values that the chart refuses on purpose, as the base does if there is one. */
  readonly refused: string[] = [];
  /** The values whose sample names an object that the chart does not have. */
  readonly assumed: string[] = [];
  readonly #head: Version;
  readonly #base: Version | undefined;
  readonly #probes: Probes;
  readonly #blame: Blame;
  /** The keys of the faults that were reported or excused, or that need no generated value. */
  readonly #known = new Set<string>();
  /** Settings that fail together, and what to use in place of the last. */
  readonly #obstacles: { settings: readonly Setting[]; replacement: Setting[] }[] = [];
  /** The cases as they were rendered in the end, with the keys of their faults. */
  readonly #finished: (Rendering & { keys: readonly string[] })[] = [];

  constructor(head: Version, base: Version | undefined, probes: Probes) {
    this.#head = head;
    this.#base = base;
    this.#probes = probes;
    this.#blame = new Blame(head, base, probes);
  }

  /** Returns the number of cases that were judged to their end. */
  async dryRun(cases: readonly (readonly Setting[])[]): Promise<number> {
    const probes = this.#probes;
    const { chart } = this.#head;
    const base = this.#base?.chart;
    const method: Method = {
      step: "install",
      isDryRun: true,
      ofHead: (settings) => probes.dryRun(chart, settings),
      ofBase: base && ((settings) => probes.dryRun(base, settings)),
      hasBudget: () => probes.renderings < MAX_RENDERINGS,
    };
    // A chart that insists on `lookup` renders only in a cluster.
    if ((await probes.render(chart, [])).failure) return 0;
    for (const { key } of await method.ofHead([])) this.#known.add(key);
    for (const each of cases) {
      const settings = await this.#explore(each, method);
      if (!settings) continue;
      const { text } = await probes.render(chart, settings);
      const keys = (await method.ofHead(settings)).map(({ key }) => key);
      this.tried.push(...settings);
      this.#finished.push({ settings, text, keys });
    }
    return this.#finished.length;
  }

  /** Those that have a workload, or a difference from the base, which no earlier one has. */
  async #worthDeploying(all: readonly Setting[][]): Promise<Setting[][]> {
    const seen = new Set<string>();
    const cases: Setting[][] = [];
    for (const settings of all.filter(({ length }) => length > 0)) {
      const releaseOf = async ({ chart }: Version) => ({
        chart,
        ...(await this.#probes.render(chart, settings)),
      });
      const traits = traitsOf(
        await releaseOf(this.#head),
        this.#base && (await releaseOf(this.#base)),
      );
      if (traits.some((trait) => !seen.has(trait))) cases.push(settings);
      for (const trait of traits) seen.add(trait);
    }
    if (cases.length > MAX_DEPLOYED_CASES)
      this.problems.install.push(
        unchecked(`the pods and upgrades of more than ${MAX_DEPLOYED_CASES} generated cases`),
      );
    return cases.slice(0, MAX_DEPLOYED_CASES);
  }

  /** Leaves out the samples with which a healthy chart's pods may not start, if the case can. */
  async #withoutHazards(all: readonly Setting[]): Promise<Setting[]> {
    const { chart, values } = this.#head;
    const settings = all.filter((each) => !/schedulerName$/i.test(nameOf(each)));
    const proven = settings.filter((each) => !values.isDerived(each));
    const faults = await this.#probes.dryRun(chart, proven);
    return faults.some((each) => isBlocking(each) && !this.#known.has(each.key))
      ? settings
      : proven;
  }

  async deploy(): Promise<void> {
    const probes = this.#probes;
    const { chart } = this.#head;
    const base = this.#base;
    const hasBudget = (): boolean => probes.clusters < MAX_CLUSTERS;
    const cases: Setting[][] = [];
    for (const { settings } of this.#finished) cases.push(await this.#withoutHazards(settings));
    for (const settings of await this.#worthDeploying(cases))
      await this.#explore(settings, {
        step: "install",
        isDryRun: false,
        ofHead: (some) => probes.deploy(chart, some),
        ofBase: base && ((some) => probes.deploy(base.chart, some)),
        hasBudget,
      });
    if (!base) return;
    // No release of the base has a value that the base does not read.
    const isUsable = ({ path }: Setting): boolean =>
      base.values.readsOf(path).length > 0 || typeof base.values.at(path) === "boolean";
    for (const settings of await this.#worthDeploying(cases.map((each) => each.filter(isUsable))))
      await this.#explore(settings, {
        step: "upgrade",
        isDryRun: false,
        ofHead: (some) => probes.deploy(chart, some, base.chart),
        ofBase: (some) => probes.deploy(probes.nextOf(base.chart), some, base.chart),
        hasBudget,
      });
  }

  async findIneffectiveValues(): Promise<void> {
    const limit = this.#probes.renderings + MAX_RENDERINGS / 4;
    for (const setting of unseenSamples(this.#head.values, this.#finished)) {
      if (this.#probes.renderings >= limit) return;
      const settings = await this.#showNoEffect(this.#head, setting);
      if (!settings) continue;
      this.problems.install.push({
        severity: "warning",
        place: { file: join(this.#head.chart.name, "values.yaml") },
        message: `${nameOf(setting)} is declared, but setting it changes nothing`,
        with: settings.map(argumentOf),
        isOld: Boolean(this.#base && (await this.#showNoEffect(this.#base, setting))),
      });
    }
  }

  /** Returns a case in which a setting should change the output, and does not. */
  async #showNoEffect(
    { chart, values }: Version,
    setting: Setting,
  ): Promise<Setting[] | undefined> {
    const others = settingsToReach(values, setting);
    if (!others) return undefined;
    const settings = [...others, setting];
    const before = await this.#probes.render(chart, others);
    const after = await this.#probes.render(chart, settings);
    if (before.failure || after.failure) return undefined;
    const again =
      before.text === after.text ? before : await this.#probes.renderAgain(chart, others);
    return isSameOutput(before.text, again.text, after.text) ? settings : undefined;
  }

  /** Judges each fault of a case. Returns the case without what fails, unless a limit is reached. */
  async #explore(
    given: readonly Setting[],
    method: Method,
  ): Promise<readonly Setting[] | undefined> {
    const { chart } = this.#head;
    let settings = given;
    for (;;) {
      for (const { settings: failing, replacement } of this.#obstacles)
        if (includesAll(settings, failing))
          settings = settings.flatMap((each) =>
            deepEqual(each, failing.at(-1)) ? replacement : each,
          );
      const { manifests, failure } = await this.#probes.render(chart, settings);
      this.manifests.push(...manifests);
      const faults = (await method.ofHead(settings)).filter(
        (each) => each === failure || !this.#known.has(each.key),
      );
      const fault = faults.find(isBlocking) ?? faults.find(({ problem }) => !missesSample(problem));
      if (!fault) {
        for (const each of faults) this.#noteMissingSample(each, settings);
        return settings;
      }
      if (!method.hasBudget()) {
        this.problems.install.push(
          unchecked(
            "the rest of the generated cases, because too many of them fail or are refused",
          ),
        );
        return undefined;
      }
      await this.#judge(fault.key, await this.#causeOf(fault, settings, method), method);
    }
  }

  #noteMissingSample({ problem }: Fault, settings: readonly Setting[]): void {
    const named = settings.filter(({ value }) => problem.missing?.includes(markOf(value) ?? "\0"));
    this.assumed.push(...named.map(nameOf));
  }

  /**
   * The fewest settings that cause a fault. If the base fails with those too, the reduction may have
   * dropped a second value that only the base still uses, so that one is sought as well.
   */
  async #causeOf(fault: Fault, all: readonly Setting[], method: Method): Promise<Setting[]> {
    const { ofHead, ofBase, isDryRun } = method;
    const fails = async (some: readonly Setting[]): Promise<boolean> =>
      (await ofHead(some)).some(({ key }) => key === fault.key);
    const fewest = await this.#reduce(all, fault, fails);
    if (!ofBase || !isDryRun || !isBlocking(fault) || fault.isRefusal) return fewest;
    const basePasses = async (some: readonly Setting[]): Promise<boolean> =>
      !(await ofBase(some)).some((each) => isBlocking(each) && mayHide(each, fault));
    if ((await basePasses(fewest)) || !(await basePasses(all))) return fewest;
    const isNew = async (some: readonly Setting[]): Promise<boolean> =>
      (await fails(some)) && (await basePasses(some));
    const needed = await this.#reduce(all, fault, isNew);
    // The obstacle drops the last setting from later cases, and that must end the fault.
    const isCause = (each: Setting): number => Number(fewest.includes(each));
    return needed.sort((a, b) => isCause(a) - isCause(b));
  }

  #readsIn(file: string, { path }: Setting): Read[] {
    return this.#head.values
      .readsOf(path)
      .filter((read) => read.file === file || read.source === file);
  }

  /** The settings of a fault's template whose name or sample is in its message. */
  #namedBy({ file, problem }: Fault, settings: readonly Setting[]): Setting[] {
    const words = new Set<string | undefined>(problem.message.match(/[\w-]+/g));
    return settings.filter(
      (each) =>
        (words.has(each.path.at(-1)) || words.has(markOf(each.value))) &&
        this.#readsIn(file, each).length > 0,
    );
  }

  async #reduce(
    settings: readonly Setting[],
    fault: Fault,
    fails: (some: readonly Setting[]) => Promise<boolean>,
  ): Promise<Setting[]> {
    const encloses = (outer: Setting, inner: Setting): boolean =>
      this.#readsIn(fault.file, inner).some(({ guards }) =>
        guards.flatMap(pathsIn).some((path) => deepEqual(path, outer.path)),
      );
    const named = this.#namedBy(fault, settings);
    const likely = settings.filter((each) =>
      named.some((one) => each === one || encloses(each, one)),
    );
    const steps = reduce((await fails(likely)) ? likely : settings, (setting, needed) =>
      needed.length === 0
        ? this.#readsIn(fault.file, setting).length > 0
        : needed.some((each) => encloses(setting, each)),
    );
    let step = steps.next();
    while (!step.done) step = steps.next(await fails(step.value));
    return step.value;
  }

  /** @param settings the fewest that cause the fault */
  async #judge(key: string, settings: readonly Setting[], method: Method): Promise<void> {
    const faults = (await method.ofHead(settings)).filter(
      (each) => each.key === key || !this.#known.has(each.key),
    );
    const fault = faults.find((each) => each.key === key);
    if (!fault || settings.length === 0) {
      this.#known.add(key);
      return;
    }
    if (await this.#findOtherForm(fault, settings, method)) return;
    if (isBlocking(fault)) this.#obstacles.push({ settings, replacement: [] });
    else this.#known.add(key);
    this.tried.push(...settings);
    // The obstacle keeps later cases from showing the other faults of these settings.
    for (const each of isBlocking(fault) ? faults.filter(isBlocking) : [fault]) {
      const passesWithMore = this.#finished.some(
        (other) => includesAll(other.settings, settings) && !other.keys.includes(each.key),
      );
      const verdict = await this.#blame.judge(each, settings, method, passesWithMore);
      if (verdict === "refused") this.refused.push(settings.map(argumentOf).join(" "));
      else if (verdict.severity === "unchecked") this.problems[method.step].push(verdict);
      else await this.#report(each, verdict, settings, method);
    }
  }

  async #report(
    { key, file }: Fault,
    problem: Problem,
    settings: readonly Setting[],
    { step }: Method,
  ): Promise<void> {
    const { chart } = this.#head;
    if (problem.object) this.#known.add(key);
    this.manifests.push(...(await this.#probes.render(chart, settings)).manifests);
    this.problems[step].push({
      ...problem,
      place: { ...problem.place, file: join(chart.name, file) },
      with: settings.map(argumentOf),
    });
  }

  /** The chart may take a value in another form than the sample's, such as a map for a list. */
  async #findOtherForm(
    fault: Fault,
    settings: readonly Setting[],
    method: Method,
  ): Promise<boolean> {
    for (const setting of settings) {
      const [first, ...forms] = this.#head.values.formsOf(setting.path);
      for (const value of deepEqual(first, setting.value) ? forms : []) {
        const other = { ...setting, value };
        const changed = settings.map((each) => (each === setting ? other : each));
        const faults = [
          ...(await this.#probes.dryRun(this.#head.chart, changed)),
          ...(await method.ofHead(changed)),
        ];
        if (
          faults.some(
            (each) => each.key === fault.key || (isBlocking(each) && !this.#known.has(each.key)),
          )
        )
          continue;
        this.#obstacles.push({ settings: [setting], replacement: [other] });
        return true;
      }
    }
    return false;
  }
}

/** A note that names all its items, because no other part of the report has them. */
const noteOn = (subject: string, items: readonly string[]): Problem[] =>
  items.length > 0 ? [unchecked(`${subject}: ${[...new Set(items)].join(", ")}`)] : [];

/** Runs on the newest version. */
export async function runGeneratedCases(
  chart: Chart,
  context: SiteContext,
): Promise<GeneratedResult> {
  const { inputs, request, workspace } = context;
  const version = request.versions.at(-1)!;
  await using site = await Site.open(version, context);
  const probes = new Probes(site, version, context);
  const read = async (each: Chart): Promise<Version> => {
    const fast = withFastTemplates(each, workspace);
    const { manifests } = await probes.render(fast, []);
    const crds = [...definedKinds([...site.rendered.flat(), ...manifests]).values()];
    return { chart: fast, values: new ChartValues(await readSource(each, crds, workspace)) };
  };
  const head = await read(chart);
  const base = inputs.base && "chart" in inputs.base ? await read(inputs.base.chart) : undefined;
  const { cases, omitted } = planCases(head.values, base?.values);
  const templates = [...head.values.source.templates.keys()].filter(
    (file) => !isPartial(file) && /\.(ya?ml|json)$/i.test(file),
  );
  const search = new Search(head, base, probes);
  const finished = cases.length > 0 ? await search.dryRun(cases) : 0;
  await search.findIneffectiveValues();
  await search.deploy();
  const { install, upgrade } = search.problems;
  if (omitted.length > 0)
    install.push(
      unchecked(
        `other values of ${listOf(omitted.map(nameOf))}, for which no generated case had room`,
      ),
    );
  if (cases.length > 0 && search.manifests.length === 0 && finished === 0)
    install.push(unchecked("generated cases, because the chart renders only in a cluster"));
  install.push(
    ...noteOn("values that the chart refuses", search.refused),
    ...noteOn("the objects that these values name", search.assumed),
    ...noteOn("empty values that no case has filled", unfilledValues(head.values, search.tried)),
  );
  return { cases: finished, templates, manifests: search.manifests, install, upgrade };
}
