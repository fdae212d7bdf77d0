// The scenario on one Kubernetes version. The upgrade has a cluster of its own, so that its failure
// does not hide what a drain or an uninstall would find.
import type { KubeObject } from "../../api/object.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { helmProblems } from "../judge/helm.ts";
import { InputError, isHelmHook, isKind, type Manifest, titleOf } from "../model/manifest.ts";
import { hasErrors, type Problem, type StepResult, unchecked } from "../model/problem.ts";
import type { CheckStepName } from "../model/report.ts";
import type { CheckRequest } from "../model/request.ts";
import { assumeCrds, assumeNamespace } from "../plan/assumptions.ts";
import { inNamespaces } from "../plan/kinds.ts";
import { lineOf, Sources } from "../report/locate.ts";
import type { VersionResult } from "../report/merge.ts";
import { redactorOf } from "../report/redact.ts";
import { IncompatibleChart, renderChart } from "./chart.ts";
import type { StartCluster } from "./cluster.ts";
import type { Deployer, Outcome } from "./deployer.ts";
import { drainNodes } from "./drain.ts";
import { HelmDeployer } from "./helm.ts";
import type { Input, Inputs } from "./inputs.ts";
import { type Listener, listen } from "./listener.ts";
import { PlainDeployer } from "./plain.ts";
import { install, installBase, uninstall, upgrade } from "./steps.ts";
import { Trial } from "./trial.ts";
import type { Workspace } from "./workspace.ts";

export interface ScenarioContext {
  readonly request: CheckRequest;
  readonly inputs: Inputs;
  readonly workspace: Workspace;
  readonly startCluster: StartCluster;
  onStep(name: CheckStepName): void;
}

const describe = ({ object, message }: Problem): string =>
  object ? `${titleOf(object)}: ${message}` : message;

function resultOf(name: CheckStepName, { isComplete, problems }: Outcome): StepResult {
  const otherwise = isComplete ? "passed" : "skipped";
  return { name, status: hasErrors(problems) ? "failed" : otherwise, problems };
}

const skipped = (name: CheckStepName, ...notes: string[]): StepResult => ({
  name,
  status: "skipped",
  problems: notes.map(unchecked),
});

/** A temporary cluster with the surroundings, in which inputs can be deployed. */
class Site implements AsyncDisposable {
  readonly trial: Trial;
  readonly #version: KubernetesVersion;
  readonly #context: ScenarioContext;
  #listener: Listener | undefined;

  constructor(trial: Trial, version: KubernetesVersion, context: ScenarioContext) {
    this.trial = trial;
    this.#version = version;
    this.#context = context;
  }

  get #helmEnv(): Record<string, string> {
    const { recorder } = this.trial;
    this.#listener ??= listen(
      (request) => recorder.fetch(request),
      this.#context.workspace.newDirectory(),
    );
    return this.#listener.env;
  }

  async render(input: Input): Promise<Manifest[]> {
    const { workspace, request } = this.#context;
    const kinds = this.trial.kinds();
    const manifests =
      "chart" in input
        ? await renderChart(input.chart, this.#version, kinds, workspace, this.#helmEnv)
        : input.manifests;
    return inNamespaces(manifests, kinds, request.namespace);
  }

  deployerOf(input: Input, manifests: readonly Manifest[]): Deployer {
    const { trial } = this;
    if (!("chart" in input)) return new PlainDeployer(manifests, trial);
    const { workspace } = this.#context;
    return new HelmDeployer(input.chart, manifests, { trial, workspace, env: this.#helmEnv });
  }

  /** @throws InputError if the cluster refuses one of them */
  async installSurroundings(): Promise<void> {
    const { trial } = this;
    const { head, surroundings } = this.#context.inputs;
    if (surroundings.length === 0) return;
    const rendered = await Promise.all(surroundings.map((input) => this.render(input)));
    const manifests = rendered.flat().filter(({ object }) => !isHelmHook(object));
    if (manifests.some(({ object }) => isKind(object, "/Node")))
      trial.standIns.mayChangeNodes = false;
    // Namespaces come before the policies that could refuse a stand-in. Other references stay
    // open, because the input may bring those objects.
    const ofInput = "manifests" in head ? head.manifests : [];
    const names = new Set([
      this.#context.request.namespace,
      ...[...manifests, ...ofInput].flatMap(({ object }) => object.metadata.namespace || []),
    ]);
    for (const { object } of manifests)
      if (isKind(object, "/Namespace")) names.delete(object.metadata.name!);
    const deployer = this.deployerOf(head, []);
    const namespaces = [...names].map((name) => ({
      object: deployer.adoptable(assumeNamespace(name).object),
    }));
    await trial.standIns.create([...namespaces, ...assumeCrds(manifests, trial.kinds())]);
    const { problems } = await new PlainDeployer(manifests, trial).install();
    const refusal = problems.find(({ severity }) => severity === "error");
    if (refusal) {
      const { file, document } = new Sources(manifests).of(refusal.object!) ?? {};
      const redact = redactorOf(manifests.map(({ object }) => object));
      const message = redact(describe(refusal), refusal.object?.kind === "Secret");
      const line = document ? `:${lineOf(document, refusal.field)}` : "";
      throw new InputError(`${file}${line}: ${message} (on Kubernetes ${this.#version})`);
    }
    await trial.pause();
    trial.recorder.written.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#listener?.[Symbol.asyncDispose]();
    await this.trial.cluster[Symbol.asyncDispose]();
  }
}

async function openSite(version: KubernetesVersion, context: ScenarioContext): Promise<Site> {
  const trial = new Trial(await context.startCluster(version), context.workspace.signal);
  return new Site(trial, version, context);
}

/** Adds the assumptions that were made so far to a step. */
const withNotes = (step: StepResult, { standIns }: Trial): StepResult => ({
  ...step,
  problems: [...step.problems, ...[...standIns.notes].map(unchecked)],
});

async function checkLifecycle(
  site: Site,
  deployer: Deployer,
  context: ScenarioContext,
): Promise<StepResult[]> {
  const { trial } = site;
  context.onStep("install");
  const installed = resultOf("install", await install(trial, deployer));
  if (installed.status !== "passed")
    return [withNotes(installed, trial), skipped("drain"), skipped("uninstall")];
  context.onStep("drain");
  const drained = resultOf("drain", { isComplete: true, problems: await drainNodes(trial) });
  context.onStep("uninstall");
  const uninstalled = resultOf("uninstall", await uninstall(trial, deployer));
  return [installed, drained, withNotes(uninstalled, trial)];
}

interface UpgradeResult {
  readonly step: StepResult;
  readonly manifests: readonly Manifest[];
  readonly secrets: readonly KubeObject[];
}

async function checkUpgrade(
  version: KubernetesVersion,
  head: Promise<readonly Manifest[]>,
  context: ScenarioContext,
): Promise<UpgradeResult> {
  const { inputs, request } = context;
  const skip = (why: string): StepResult =>
    skipped("upgrade", `the upgrade, because ${request.base} ${why}`);
  if (!inputs.base) return { step: skip("does not have the input"), manifests: [], secrets: [] };
  await using site = await openSite(version, context);
  const { trial } = site;
  const { secrets } = trial.recorder;
  await site.installSurroundings();
  let manifests: Manifest[];
  try {
    manifests = await site.render(inputs.base);
  } catch (error) {
    if (!(error instanceof InputError || error instanceof IncompatibleChart)) throw error;
    return { step: skip(`does not render: ${error.message}`), manifests: [], secrets };
  }
  const base = site.deployerOf(inputs.base, manifests);
  const next = site.deployerOf(inputs.head, await head);
  const failure = await installBase(trial, base, next);
  if (failure) return { step: skip(`does not install: ${describe(failure)}`), manifests, secrets };
  // What only the base expects says nothing about the input.
  trial.standIns.notes.clear();
  context.onStep("upgrade");
  const step = withNotes(resultOf("upgrade", await upgrade(trial, base, next)), trial);
  return { step, manifests, secrets };
}

/** Like `Promise.all`, but lets every cluster stop before it rejects. */
export async function allEnded<T extends readonly unknown[] | []>(
  work: T,
): Promise<{ -readonly [K in keyof T]: Awaited<T[K]> }> {
  await Promise.allSettled(work);
  return Promise.all(work);
}

export async function runScenario(
  version: KubernetesVersion,
  context: ScenarioContext,
): Promise<VersionResult> {
  const { inputs, request } = context;
  await using site = await openSite(version, context);
  await site.installSurroundings();
  const head = site.render(inputs.head);
  try {
    const [manifests, steps, upgraded] = await allEnded([
      head,
      head.then((rendered) =>
        checkLifecycle(site, site.deployerOf(inputs.head, rendered), context),
      ),
      request.base === undefined ? undefined : checkUpgrade(version, head, context),
    ]);
    return {
      version,
      steps: upgraded ? [...steps, upgraded.step] : steps,
      manifests,
      baseManifests: upgraded?.manifests ?? [],
      secrets: [...site.trial.recorder.secrets, ...(upgraded?.secrets ?? [])],
    };
  } catch (error) {
    if (!(error instanceof IncompatibleChart && "chart" in inputs.head)) throw error;
    const message = error.message.replace(/ v\d[\d.]*$/, "");
    const steps = [
      resultOf("install", {
        isComplete: false,
        problems: helmProblems(message, inputs.head.chart.name, []),
      }),
      ...(request.base === undefined ? [] : [skipped("upgrade")]),
      skipped("drain"),
      skipped("uninstall"),
    ];
    return { version, steps, manifests: [], baseManifests: [], secrets: [] };
  }
}
