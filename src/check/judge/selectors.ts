// Decides whether a selector without pods, or a port that its pods lack, is a mistake.

import type { KubeObject } from "../../api/object.ts";
import { reachesNoPort } from "../../api/rules/references/arguments.ts";
import type { Fault, Selection } from "../../api/rules/references/graph.ts";
import { textsAt, valuesAt } from "../../api/rules/references/references.ts";
import { CRD, idOf, isHelmHook, isKind, podTemplateOf, refOf, titleOf } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import { isBuiltin, mayCreatePods } from "../plan/kinds.ts";
import { isMisspelling, isVariant } from "../plan/likeness.ts";
import type { ReleaseGraph } from "./references.ts";

const withoutDigits = (text: string): string => text.replace(/\d/g, "");

const grantsPodUpdates = (role: KubeObject): boolean =>
  valuesAt(role, "rules").some(
    ({ value: rule }) =>
      textsAt(rule, "resources").includes("pods") &&
      textsAt(rule, "verbs").some((verb) => ["patch", "update", "*"].includes(verb)),
  );

class SelectorJudge {
  readonly #workloads: readonly KubeObject[];
  readonly #hasOperator: boolean;
  readonly #mayLackPods: boolean;
  readonly #mayLabelPods: boolean;
  /** "KIND ID" for each workload that an object of that kind selects. */
  readonly #uses: Set<string>;
  readonly #before: Map<string, Selection>;
  /** Whether the upgrade adds a custom resource, which may take over a workload's pods. */
  readonly #addsResources: boolean;

  constructor({ objects, selections }: ReleaseGraph, before: ReleaseGraph | undefined) {
    this.#workloads = objects.filter((object) => podTemplateOf(object) && !isHelmHook(object));
    this.#hasOperator = objects.some((object) => !isBuiltin(object) || isKind(object, CRD));
    this.#mayLackPods = objects.some(mayCreatePods);
    this.#mayLabelPods = objects.some(grantsPodUpdates);
    this.#uses = new Set(
      selections.flatMap((each) =>
        each.objects.map((object) => `${each.source.kind} ${idOf(object)}`),
      ),
    );
    this.#before = new Map(before?.selections.map((each) => [idOf(each.source), each]));
    const existed = new Set(before?.objects.map(idOf));
    this.#addsResources = objects.some(
      (object) => !isBuiltin(object) && !existed.has(idOf(object)),
    );
  }

  /** The label of a workload that the selector was meant to have, if all its others match. */
  #nearMiss({ source, selector }: Selection, workload: KubeObject): string | undefined {
    const { namespace, labels = {} } = podTemplateOf(workload)!.metadata;
    const wanted = Object.entries(selector.matchLabels ?? {});
    const wrong = wanted.filter(([key, value]) => labels[key] !== value);
    if (namespace !== source.metadata.namespace || wrong.length !== 1) return undefined;
    const [key, value] = wrong[0]!;
    // An operator's pods often have labels like its own.
    const isSpare = !this.#hasOperator && !this.#uses.has(`${source.kind} ${idOf(workload)}`);
    // "v1" and "v2" are both meant.
    const isNear = (a: string, b: string): boolean =>
      isMisspelling(withoutDigits(a), withoutDigits(b)) || (isSpare && isVariant(a, b));
    const meant = Object.entries(labels).find(([ownKey, ownValue]) =>
      ownKey === key
        ? isNear(ownValue, value) || (isSpare && wanted.length > 1 && this.#workloads.length === 1)
        : ownValue === value && (isNear(ownKey, key) || isVariant(ownKey, key)),
    );
    return meant && `${titleOf(refOf(workload))} has ${meant.join("=")}`;
  }

  #contradiction(selection: Selection): Pick<Problem, "severity" | "details"> | undefined {
    for (const workload of this.#workloads) {
      const nearMiss = this.#nearMiss(selection, workload);
      if (nearMiss) return { severity: "error", details: [nearMiss] };
    }
    const [earlier] = this.#before.get(idOf(selection.source))?.objects ?? [];
    if (!earlier) return undefined;
    // A policy that has outlived its pods does no harm.
    const mayBeMeant = this.#addsResources || selection.source.kind === "NetworkPolicy";
    return {
      severity: mayBeMeant ? "warning" : "error",
      details: [`before the upgrade, it selected ${titleOf(refOf(earlier))}`],
    };
  }

  /** A program that may update pods often marks its leader with one more label. */
  #awaitsLabel({ selector }: Selection): boolean {
    const wanted = Object.entries(selector.matchLabels ?? {});
    const lacksOne = (workload: KubeObject): boolean => {
      const { labels = {} } = podTemplateOf(workload)!.metadata;
      const wrong = wanted.filter(([key, value]) => labels[key] !== value);
      return wrong.length === 1 && !(wrong[0]![0] in labels);
    };
    return this.#mayLabelPods && wanted.length > 1 && this.#workloads.some(lacksOne);
  }

  judge(selection: Selection, { type, field, message }: Fault): Problem {
    const { source } = selection;
    const object = refOf(source);
    const problem = { object, field, message };
    const assume = (what: string): Problem => ({
      ...problem,
      severity: "assumed",
      message: `the pods of ${titleOf(object)} are assumed to ${what}`,
    });
    if (type === "port") return { ...problem, severity: "error" };
    if (type === "undeclared-port")
      return reachesNoPort(selection)
        ? { ...problem, severity: "warning" }
        : assume("listen on ports that they do not declare");
    const contradiction = this.#contradiction(selection);
    if (contradiction) return { ...problem, ...contradiction };
    if (this.#awaitsLabel(selection))
      return { ...assume("get one of their labels at run time"), fault: message };
    const needsPods =
      object.kind === "Service" ||
      (object.kind === "PodDisruptionBudget" && this.#workloads.length > 0);
    const isExpected = this.#mayLackPods || object.namespace === "kube-system" || !needsPods;
    return {
      ...(isExpected ? assume("come from elsewhere") : { ...problem, severity: "warning" }),
      fault: message,
    };
  }
}

/** @param before the release before an upgrade */
export function selectorProblems(graph: ReleaseGraph, before?: ReleaseGraph): Problem[] {
  const judge = new SelectorJudge(graph, before);
  return graph.selections.flatMap((selection) =>
    selection.faults.map((fault) => {
      const problem = judge.judge(selection, fault);
      // A workload's wrong label or port breaks each Service in front of it.
      const cause = [
        problem.details?.[0] ?? fault.message,
        ...selection.objects.slice(0, 1).map(idOf),
      ];
      const missing = fault.type === "pods" ? `the pods of ${idOf(selection.source)}` : undefined;
      return {
        ...problem,
        missing,
        sharedCause: `${selection.source.metadata.namespace} ${cause}`,
      };
    }),
  );
}
