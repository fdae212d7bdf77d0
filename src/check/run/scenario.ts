// The scenario on one Kubernetes version. The upgrade has a cluster of its own, so that its failure
// does not hide what a drain or an uninstall would find.
import { readFileSync } from "node:fs";
import type { KubernetesVersion } from "../../api/version.ts";
import { movedSubPathProblems, unmountedClaimProblems } from "../judge/data.ts";
import { helmProblems, placeInHelmError } from "../judge/helm.ts";
import { standInProblems } from "../judge/stand-ins.ts";
import {
  driftProblems,
  effectsOf,
  placementProblems,
  regeneratedSecretProblems,
  staleEnvironmentProblems,
} from "../judge/states.ts";
import { type Acceptance, errorsAsWarnings, errorsOfName, resultOf } from "../judge/verdict.ts";
import { BrokenInput, type Manifest } from "../model/manifest.ts";
import {
  assumed,
  describe,
  hasErrors,
  isError,
  type Outcome,
  type Problem,
  unchecked,
} from "../model/problem.ts";
import type { StepName } from "../model/report.ts";
import type { ClusterState } from "../model/state.ts";
import { unservedApiNotes } from "../plan/assumptions.ts";
import type { VersionResult } from "../report/merge.ts";
import {
  apiConditionsOf,
  type Chart,
  IncompatibleChart,
  releaseNameOf,
  withNextVersion,
} from "./chart.ts";
import type { Deployer } from "./deployer.ts";
import { drainNodes } from "./drain.ts";
import type { HelmDeployer } from "./helm.ts";
import type { Input } from "./inputs.ts";
import { Site, type SiteContext } from "./site.ts";
import {
  install,
  installBase,
  rollBack,
  runTestHooks,
  type Upgrade,
  uninstall,
  upgrade,
} from "./steps.ts";

export interface ScenarioContext extends SiteContext {
  readonly acceptances: readonly Acceptance[];
  onStep(name: StepName): void;
}

/** Like `Promise.all`, but lets every cluster stop before it rejects. */
export async function allEnded<T extends readonly unknown[] | []>(
  work: T,
): Promise<{ -readonly [K in keyof T]: Awaited<T[K]> }> {
  await Promise.allSettled(work);
  return Promise.all(work);
}

/** A cluster in which the base is installed. */
interface Start {
  readonly site: Site;
  readonly base: Deployer;
  readonly head: Deployer;
  /** For manifests, of which the others are applied all the same. */
  readonly refusal: Problem | undefined;
}

interface Installed {
  readonly manifests: readonly Manifest[];
  readonly pods: number;
  /** Absent if the install failed. */
  readonly state?: ClusterState;
}

const notRun: Outcome = { isComplete: false, problems: [] };

const notesOf = ({ trial }: Site): Problem[] => [...trial.standIns.notes].map(assumed);

const haveSameValues = (a: Chart, b: Chart): boolean =>
  a.values.every((file, index) => readFileSync(file).equals(readFileSync(b.values[index]!)));

class Scenario implements AsyncDisposable {
  readonly #version: KubernetesVersion;
  readonly #context: ScenarioContext;
  /** The input, if it is a chart and this is the version that gets the further upgrades. */
  readonly #chart: Chart | undefined;
  readonly #sites: Site[] = [];
  readonly #outcomes = new Map<StepName, Outcome>();

  constructor(version: KubernetesVersion, context: ScenarioContext) {
    const { inputs, request } = context;
    this.#version = version;
    this.#context = context;
    this.#chart =
      "chart" in inputs.head && version === request.versions.at(-1) ? inputs.head.chart : undefined;
    for (const name of ["install", "drain", "uninstall"] as const) this.#outcomes.set(name, notRun);
    if (inputs.base) this.#outcomes.set("upgrade", notRun);
    this.#add("install", inputs.notes);
  }

  async run(): Promise<VersionResult> {
    const { inputs, acceptances } = this.#context;
    let installed: Installed = { manifests: [], pods: 0 };
    let upgraded: (Upgrade & Start) | undefined;
    try {
      [installed, upgraded] = await allEnded([this.#checkLifecycle(), this.#checkUpgrade()]);
      if (upgraded) {
        this.#compareStates(installed, upgraded);
        this.#add("upgrade", notesOf(upgraded.site));
      }
      if (this.#chart && this.#hasPassed("install"))
        await allEnded([
          this.#checkOtherNames(this.#chart),
          upgraded &&
            !hasErrors(this.#outcomes.get("upgrade")!.problems) &&
            this.#checkOtherUpgrades(this.#chart, upgraded),
        ]);
    } catch (error) {
      if (!(error instanceof IncompatibleChart && "chart" in inputs.head)) throw error;
      this.#add(
        "install",
        helmProblems(error.message.replace(/ v\d[\d.]*$/, ""), inputs.head.chart.name, []),
      );
    }
    return {
      version: this.#version,
      steps: [...this.#outcomes].map(([name, outcome]) => resultOf(name, outcome, acceptances)),
      manifests: installed.manifests,
      pods: installed.pods,
      effects: upgraded && effectsOf(upgraded.before, upgraded.after),
      otherManifests: this.#sites.flatMap(({ rendered }) => rendered.flat()),
      secrets: this.#sites.flatMap(({ trial }) => trial.recorder.secrets),
      refusedStandIns: this.#sites.flatMap(({ trial }) => [...trial.standIns.refused.values()]),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await allEnded(this.#sites.map((site) => site[Symbol.asyncDispose]()));
  }

  async #openSite(head = this.#context.inputs.head): Promise<Site> {
    const site = await Site.open(this.#version, {
      ...this.#context,
      inputs: { ...this.#context.inputs, head },
    });
    this.#sites.push(site);
    return site;
  }

  #add(name: StepName, problems: readonly Problem[], isComplete?: boolean): void {
    const earlier = this.#outcomes.get(name) ?? notRun;
    this.#outcomes.set(name, {
      isComplete: isComplete ?? earlier.isComplete,
      problems: [...earlier.problems, ...problems],
    });
  }

  async #step<T extends Outcome>(name: StepName, work: () => Promise<T>): Promise<T> {
    this.#context.onStep(name);
    const outcome = await work();
    this.#add(name, outcome.problems, outcome.isComplete);
    return outcome;
  }

  #hasPassed(name: StepName): boolean {
    const outcome = this.#outcomes.get(name) ?? notRun;
    return resultOf(name, outcome, this.#context.acceptances).status === "passed";
  }

  async #checkLifecycle(): Promise<Installed> {
    const { head } = this.#context.inputs;
    const site = await this.#openSite();
    const { trial } = site;
    const rendered = await site.render(head);
    const deployer = site.deployerOf(head, rendered);
    const { manifests } = deployer;
    await this.#step("install", () => install(trial, deployer));
    const pods = trial.podCount;
    if (manifests.length === 0)
      this.#add("install", [
        { severity: "warning", message: "the chart has no objects with these values" },
      ]);
    if (this.#chart)
      this.#add(
        "install",
        unservedApiNotes(apiConditionsOf(this.#chart), trial.kinds()).map(unchecked),
      );
    if ("chart" in head && this.#hasPassed("install"))
      this.#add("install", await runTestHooks(trial, rendered));
    this.#add("install", notesOf(site));
    if (!this.#hasPassed("install")) return { manifests, pods };
    const state = await trial.state();
    await this.#step("drain", async () => ({
      isComplete: true,
      problems: [...(await drainNodes(trial)), ...notesOf(site)],
    }));
    const chart = this.#chart;
    if (chart) await this.#step("next-upgrade", () => this.#upgradeToNext(site, chart, deployer));
    await this.#step("uninstall", () => uninstall(trial, deployer));
    this.#add("uninstall", notesOf(site));
    return { manifests, pods, state };
  }

  async #upgradeToNext(site: Site, current: Chart, installed: Deployer): Promise<Outcome> {
    const chart = withNextVersion(current, this.#context.workspace);
    const manifests = await site.renderUpgrade({ chart }, installed.manifests);
    const { isComplete, problems, before, after } = await upgrade(
      site.trial,
      installed,
      site.helmOf(chart, manifests),
    );
    return {
      isComplete,
      problems: [
        ...problems,
        ...regeneratedSecretProblems(before, after, chart.version),
        ...notesOf(site),
      ],
    };
  }

  /** Installs the base in a new cluster. Returns what is wrong with it, if it is broken. */
  async #start(baseInput: Input, headInput: Input): Promise<Start | string> {
    const site = await this.#openSite(headInput);
    let base: Deployer;
    try {
      base = site.deployerOf(baseInput, await site.render(baseInput));
    } catch (error) {
      if (!(error instanceof BrokenInput)) throw error;
      return `does not render: ${error.message}`;
    }
    const head = site.deployerOf(headInput, await site.renderUpgrade(headInput));
    const { isComplete, problems } = await installBase(site.trial, base, head);
    const refusal = problems.find(isError);
    return isComplete
      ? { site, base, head, refusal }
      : `does not install: ${describe(refusal ?? problems.at(-1)!)}`;
  }

  /** Returns the upgrade if it was applied. */
  async #checkUpgrade(): Promise<(Upgrade & Start) | undefined> {
    const { inputs, request } = this.#context;
    if (!inputs.base) return undefined;
    const start =
      "fault" in inputs.base ? inputs.base.fault : await this.#start(inputs.base, inputs.head);
    if (typeof start === "string") {
      const place =
        "chart" in inputs.head ? placeInHelmError("", inputs.head.chart.name) : undefined;
      const message = `the upgrade was not checked, because ${request.base} ${start}`;
      this.#add("upgrade", [{ severity: "warning", place, message }]);
      return undefined;
    }
    const { site, base, head, refusal } = start;
    if (refusal)
      this.#add("upgrade", [
        {
          severity: "warning",
          message: `${request.base} installs only in part: ${describe(refusal)}`,
        },
      ]);
    const upgraded = await this.#step("upgrade", () => upgrade(site.trial, base, head));
    this.#add("upgrade", upgraded.outages);
    if (upgraded.isComplete) return { ...upgraded, ...start };
    this.#add("upgrade", notesOf(site));
    return undefined;
  }

  #compareStates(
    { state, manifests }: Installed,
    { before, after, problems, site }: Upgrade & Start,
  ): void {
    if (!state || hasErrors(problems)) return;
    const { standIns } = site.trial;
    const ofStandIns =
      "chart" in this.#context.inputs.head
        ? standInProblems({ installed: state, before, after }, standIns.created)
        : [];
    for (const { missing } of ofStandIns) standIns.unlist(missing!);
    this.#add("upgrade", [
      ...ofStandIns,
      ...staleEnvironmentProblems(before, after),
      ...unmountedClaimProblems(before, after),
      ...movedSubPathProblems(before, after),
      ...placementProblems(before, after),
      ...driftProblems(state, after, manifests, standIns.created),
    ]);
  }

  /** A rollback, and the upgrades of users who keep their values. */
  async #checkOtherUpgrades(chart: Chart, upgraded: Start): Promise<void> {
    const old = this.#context.inputs.base as { chart: Chart };
    const { site, base, head } = upgraded;
    const rollback = await this.#step("rollback", async () => {
      const helm = site.helmOf(old.chart, base.manifests);
      return errorsAsWarnings(await rollBack(site.trial, head, helm));
    });
    const fromBase = (
      name: StepName,
      next: Chart,
      apply: (helm: HelmDeployer) => Promise<Outcome>,
      reused?: Start,
    ) =>
      this.#step(name, async () => {
        const start = reused ?? (await this.#start(old, { chart }));
        if (typeof start === "string") return notRun;
        const helm = start.site.helmOf(next, start.head.manifests);
        return errorsAsWarnings(
          await upgrade(start.site.trial, start.base, helm, () => apply(helm)),
        );
      });
    const withOldValues = {
      ...chart,
      values: old.chart.values,
      secrets: [...chart.secrets, ...old.chart.secrets],
    };
    const isBack = rollback.isComplete && rollback.problems.length === 0;
    await fromBase(
      "reuse-values",
      withOldValues,
      (helm) => helm.upgradeReusingValues(),
      isBack ? upgraded : undefined,
    );
    if (!haveSameValues(chart, old.chart))
      await fromBase("base-values", withOldValues, (helm) => helm.upgrade());
  }

  /**
   * A release that has its chart's name hides every mix-up of the two. The existing releases of a
   * renamed chart often have its former name.
   */
  async #checkOtherNames(chart: Chart): Promise<void> {
    const {
      inputs: { base },
      request,
    } = this.#context;
    if (request.releaseName) return;
    const former = base && "chart" in base ? releaseNameOf(base.chart) : chart.release;
    if (former !== chart.release) await this.#checkName(chart, former);
    const unrelated = ["demo", "trial"].find(
      (name) => !name.includes(chart.release) && !chart.release.includes(name),
    );
    await this.#checkName(chart, unrelated ?? "x");
  }

  async #checkName(chart: Chart, release: string): Promise<void> {
    const { inputs } = this.#context;
    const renamed = (input: { chart: Chart }): Input => ({ chart: { ...input.chart, release } });
    const known = [...this.#outcomes.values()].flatMap(({ problems }) => problems);
    const head = renamed({ chart });
    const canUpgrade = inputs.base && "chart" in inputs.base && this.#hasPassed("upgrade");
    try {
      const start = canUpgrade ? await this.#start(renamed(inputs.base), head) : undefined;
      if (typeof start === "object") {
        const { problems } = await upgrade(start.site.trial, start.base, start.head);
        this.#add("upgrade", errorsOfName(release, problems, known));
        return;
      }
      const site = await this.#openSite(head);
      const { problems } = await install(
        site.trial,
        site.deployerOf(head, await site.render(head)),
      );
      this.#add("install", errorsOfName(release, problems, known));
    } catch (error) {
      if (!(error instanceof BrokenInput)) throw error;
      this.#add("install", [
        assumed(
          `the release is assumed to have the chart's name, because another does not render: ${error.message}`,
        ),
      ]);
    }
  }
}

export async function runScenario(
  version: KubernetesVersion,
  context: ScenarioContext,
): Promise<VersionResult> {
  await using scenario = new Scenario(version, context);
  return await scenario.run();
}
