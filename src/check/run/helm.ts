// Installs, upgrades and uninstalls a chart with the user's Helm.
import type { KubeObject } from "../../api/object.ts";
import { deletionProblems, isTerminating } from "../judge/deletions.ts";
import { helmProblems } from "../judge/helm.ts";
import { unknownHookProblems } from "../judge/ignored.ts";
import { shortfallOf } from "../judge/readiness.ts";
import { workloadProblems } from "../judge/workloads.ts";
import { CRD, InputError, isHelmHook, isKind, type Manifest } from "../model/manifest.ts";
import { hasErrors, type Outcome, type Problem } from "../model/problem.ts";
import type { ClusterState } from "../model/state.ts";
import { type Chart, chartArguments, helmErrorOf } from "./chart.ts";
import type { Deployer } from "./deployer.ts";
import type { Trial } from "./trial.ts";
import type { Workspace } from "./workspace.ts";

export interface HelmContext {
  readonly trial: Trial;
  readonly workspace: Workspace;
  /** The variables with which Helm reaches the trial's cluster. */
  readonly env: Record<string, string>;
}

/** Helm would parse the OpenAPI documents only to learn that the server validates fields itself. */
const NO_OPENAPI = "--disable-openapi-validation";

/** Later objects depend on what a controller does for these. */
const awaitedKinds = [CRD, "/Namespace", "/ResourceQuota"];

/** Whether Helm would wait for this hook. */
const isPending = (hook: KubeObject): boolean =>
  isTerminating(hook) ||
  ((isKind(hook, "batch/Job") || isKind(hook, "/Pod")) && shortfallOf(hook) !== undefined);

/** Helm retries after a conflict, and goes on after some refusals, such as that of a deletion. */
function afterSuccess(problem: Problem): Problem[] {
  if (problem.severity !== "error") return [problem];
  if (/already exists|Operation cannot be fulfilled/.test(problem.message)) return [];
  return [{ ...problem, severity: "warning", details: ["Helm goes on after this refusal"] }];
}

export class HelmDeployer implements Deployer {
  readonly manifests: readonly Manifest[];
  readonly ownNamespace: string;
  readonly #chart: Chart;
  readonly #context: HelmContext;

  constructor(chart: Chart, manifests: readonly Manifest[], context: HelmContext) {
    this.manifests = manifests;
    this.ownNamespace = chart.namespace;
    this.#chart = chart;
    this.#context = context;
  }

  adoptable(object: KubeObject): KubeObject {
    const { metadata } = object;
    const labels = { ...metadata.labels, "app.kubernetes.io/managed-by": "Helm" };
    const annotations = {
      ...metadata.annotations,
      "meta.helm.sh/release-name": this.#chart.release,
      "meta.helm.sh/release-namespace": this.#chart.namespace,
    };
    return { ...object, metadata: { ...metadata, labels, annotations } };
  }

  install(): Promise<Outcome> {
    return this.#helm(["install", ...chartArguments(this.#chart), NO_OPENAPI]);
  }

  /** Without any values, Helm would keep those of the installed release. */
  upgrade(): Promise<Outcome> {
    return this.#helm(["upgrade", ...chartArguments(this.#chart), "--reset-values", NO_OPENAPI]);
  }

  async upgradeReusingValues(): Promise<Outcome> {
    const chart = { ...this.#chart, values: [], overrides: [] };
    const outcome = await this.#helm([
      "upgrade",
      ...chartArguments(chart),
      "--reuse-values",
      NO_OPENAPI,
    ]);
    const details = [
      "this flag ignores new defaults: write (.Values.a).b, or upgrade with --reset-then-reuse-values",
    ];
    const problems = outcome.problems.map((each) =>
      each.message.includes("nil pointer") ? { ...each, details } : each,
    );
    return { ...outcome, problems };
  }

  rollBack(): Promise<Outcome> {
    return this.#helm(["rollback", this.#chart.release, `--namespace=${this.#chart.namespace}`]);
  }

  uninstall(): Promise<Outcome> {
    return this.#helm(["uninstall", this.#chart.release, `--namespace=${this.#chart.namespace}`]);
  }

  /** Runs a hook to its end before Helm begins to wait for it. Returns why it cannot end. */
  async #finishHook({ metadata: { uid } }: KubeObject): Promise<Problem[]> {
    const { trial } = this.#context;
    const hookIn = (state: ClusterState): KubeObject[] =>
      state.objects.filter((object) => object.metadata.uid === uid && isPending(object));
    const state = await trial.settle((each) => hookIn(each).length === 0);
    const ofHook = { ...state, objects: hookIn(state) };
    const problems = ofHook.objects.some(isTerminating)
      ? deletionProblems(ofHook)
      : workloadProblems(ofHook);
    const events = ofHook.objects[0]?.metadata.annotations?.["helm.sh/hook"];
    return problems.map((problem) => ({
      ...problem,
      details: [`Helm waits for this ${events} hook`],
    }));
  }

  async #helm(args: readonly string[]): Promise<Outcome> {
    const { trial, workspace, env } = this.#context;
    const stuck = new AbortController();
    const ofHooks: Problem[] = [];
    trial.recorder.onWrite = async (object) => {
      if (isKind(object, "/Namespace")) await trial.standIns.createWaiting();
      if (awaitedKinds.some((kind) => isKind(object, kind))) await trial.cluster.idle();
      if (!isHelmHook(object) || !isPending(object)) return;
      ofHooks.push(...(await this.#finishHook(object)));
      if (ofHooks.length > 0) stuck.abort();
    };
    try {
      const { code, stderr } = await workspace.run(["helm", ...args], {
        env,
        signal: stuck.signal,
      });
      // Helm sends the objects of a kind side by side.
      const problems = trial.recorder
        .takeProblems()
        .sort((a, b) => a.object!.name.localeCompare(b.object!.name));
      if (code === 0)
        return {
          isComplete: true,
          problems: [
            ...problems.flatMap(afterSuccess),
            ...unknownHookProblems(stderr, this.#chart.name),
          ],
        };
      if (!/^Error: /m.test(stderr))
        throw new InputError(`helm ${args[0]} exited with ${code}, and gave no error`);
      if (!hasErrors(problems))
        problems.push(
          ...helmProblems(
            helmErrorOf(stderr, this.#chart.secrets),
            this.#chart.name,
            this.manifests,
          ),
        );
      return { isComplete: false, problems };
    } catch (error) {
      if (!stuck.signal.aborted) throw error;
      const warnings = trial.recorder.takeProblems().filter(({ severity }) => severity !== "error");
      return { isComplete: false, problems: [...warnings, ...ofHooks] };
    } finally {
      trial.recorder.onWrite = async () => {};
    }
  }
}
