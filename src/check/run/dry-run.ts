// Judges many renderings of a chart in one cluster, which stores none of their objects.
import type { KubeObject } from "../../api/object.ts";
import type { Status } from "../../api/status.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { duplicateKeyProblems, duplicateProblems } from "../judge/duplicates.ts";
import {
  missingObjectProblems,
  missingPartProblems,
  type ReleaseGraph,
} from "../judge/references.ts";
import { refusalProblems, unservedProblem, warningProblem } from "../judge/requests.ts";
import { selectorProblems } from "../judge/selectors.ts";
import { unworkableProblems } from "../judge/unworkable.ts";
import { CRD, groupKindOf, isHelmTest, isKind, type Manifest, refOf } from "../model/manifest.ts";
import { hasErrors, type Problem } from "../model/problem.ts";
import { assumeCrds, assumeNamespace } from "../plan/assumptions.ts";
import { definedKinds, isBuiltin, type Kinds } from "../plan/kinds.ts";
import { readGraph } from "./graph.ts";
import { pathOf } from "./plain.ts";
import { warningsIn } from "./recorder.ts";
import type { Trial } from "./trial.ts";

interface Admission {
  /** The object with its defaults, unless it was refused. */
  readonly object?: KubeObject;
  readonly problems: readonly Problem[];
}

/** The API server does not find an invalid volume for its mounts either. */
function withoutConsequences(problems: readonly Problem[]): readonly Problem[] {
  if (!problems.some(({ field }) => field?.includes("spec.volumes["))) return problems;
  return problems.filter(({ message }) => !/volumeMounts\[\d+\]\.name: Not found/.test(message));
}

export class DryRun {
  readonly #trial: Trial;
  /** By each object's JSON. Most objects are the same in most cases. */
  readonly #admissions = new Map<string, Admission>();

  constructor(trial: Trial) {
    this.#trial = trial;
  }

  /**
   * There is a graph if no object was refused.
   * @param before that of the base with the same values
   */
  async judge(
    manifests: readonly Manifest[],
    before?: ReleaseGraph,
  ): Promise<{ problems: Problem[]; graph?: ReleaseGraph }> {
    await this.#prepare(manifests);
    const kinds = this.#trial.kinds();
    const admissions: Admission[] = [];
    for (const { object } of manifests) admissions.push(await this.#admit(object, kinds));
    const problems = admissions.flatMap((admission) => admission.problems);
    problems.push(...duplicateKeyProblems(manifests), ...duplicateProblems(manifests));
    if (admissions.some(({ object }) => !object)) return { problems };
    const objects = admissions.map(({ object }) => object!).filter((each) => !isHelmTest(each));
    const installed = manifests.filter(({ object }) => !isHelmTest(object));
    const graph = await readGraph(this.#trial, { objects, pods: [] }, installed);
    problems.push(
      ...missingObjectProblems(graph, before),
      ...missingPartProblems(graph, false),
      ...selectorProblems(graph, before),
      ...unworkableProblems(graph),
    );
    return { problems, graph };
  }

  async #prepare(manifests: readonly Manifest[]): Promise<void> {
    const namespaces = new Set(manifests.flatMap(({ object }) => object.metadata.namespace ?? []));
    const used = new Set(manifests.map(({ object }) => groupKindOf(object)));
    const created = await this.#trial.standIns.create([
      ...[...namespaces].map(assumeNamespace),
      ...[...definedKinds(manifests)].flatMap(([kind, object]) =>
        used.has(kind) ? { object } : [],
      ),
      ...assumeCrds(manifests, this.#trial.kinds()),
    ]);
    if (created.length > 0) await this.#trial.cluster.idle();
  }

  async #admit(object: KubeObject, kinds: Kinds): Promise<Admission> {
    const kind = kinds.of(object);
    if (!kind && isBuiltin(object)) return { problems: [unservedProblem(object)] };
    // A CRD is slow to validate, and hardly depends on values. The installs have it.
    if (!kind || isKind(object, CRD)) return { object, problems: [] };
    const body = stringifyJson(object);
    if (!this.#admissions.has(body))
      this.#admissions.set(
        body,
        await this.#send(pathOf(kind, object.metadata.namespace), object, body),
      );
    return this.#admissions.get(body)!;
  }

  async #send(path: string, sent: KubeObject, body: string): Promise<Admission> {
    const init = { method: "POST", headers: { "content-type": "application/json" }, body };
    const request = new Request(`http://cluster${path}?dryRun=All`, init);
    const response = await this.#trial.cluster.fetch(request);
    const reply: unknown = await response.json();
    const object = refOf(sent);
    // The other warnings are about what a value asks for, such as a deprecated field.
    const problems = warningsIn(response.headers).flatMap((text): Problem[] => {
      const problem = warningProblem(object, text);
      if (text.startsWith("unknown field")) return [{ ...problem, severity: "error" }];
      return /duplicate|hides previous/.test(text) ? [problem] : [];
    });
    if (response.ok) return { object: reply as KubeObject, problems };
    const status = reply as Status;
    // A stand-in has its name, or a pod needs what a real install would have created.
    if (status.reason === "AlreadyExists" || status.reason === "Forbidden")
      return { object: sent, problems };
    // A misspelled field also counts as missing.
    return {
      problems: hasErrors(problems)
        ? problems
        : withoutConsequences(refusalProblems({ object, status })),
    };
  }
}
