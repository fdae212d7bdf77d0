// What preemption can evict, and which of it has to go.
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as policyV1 from "../api/gen/policy/v1.ts";
import { labelMatcher } from "../api/rules/label-matcher.ts";
import type { Cache, PlacedPod } from "./cache.ts";
import type { NodeInfo } from "./node-info.ts";
import type { PodFootprint } from "./pod-info.ts";

/** Pods that are evicted together: one, or all of a PodGroup whose disruptionMode is `all`. */
export interface Victim {
  readonly pods: readonly PlacedPod[];
  readonly priority: number;
  readonly isInGroup: boolean;
  /** The earliest `startOf` its pods. */
  readonly start: string;
}

/** Returns the victims on these nodes that are below a priority. They may have pods on other nodes. */
export type VictimsOf = (nodes: Iterable<NodeInfo>, below: number) => Victim[];

/** A pod that has not started loses no work, so it counts as the youngest. */
export const startOf = ({ pod }: PodFootprint): string =>
  pod.status?.startTime ?? `9999 ${pod.metadata.creationTimestamp}`;

/** Without PodGroups. It runs for each node that a preemptor tries. */
export const singleVictimsOf: VictimsOf = (nodes, below) => {
  const victims: Victim[] = [];
  for (const nodeInfo of nodes)
    for (const info of nodeInfo.pods.values()) {
      const { priority } = info;
      if (priority >= below) continue;
      victims.push({
        pods: [{ info, nodeInfo }],
        priority,
        isInGroup: false,
        start: startOf(info),
      });
    }
  return victims;
};

/** More important first: higher priority, then groups, larger ones, and those that have run longer. */
const byImportance = (a: Victim, b: Victim): number =>
  b.priority - a.priority ||
  Number(b.isInGroup) - Number(a.isInGroup) ||
  b.pods.length - a.pods.length ||
  Number(a.start > b.start) - Number(a.start < b.start);

export const isTerminatingByPreemption = ({ metadata, status }: coreV1.Pod): boolean =>
  !!metadata.deletionTimestamp &&
  !!status?.conditions?.some(
    (c) =>
      c.type === "DisruptionTarget" && c.status === "True" && c.reason === "PreemptionByScheduler",
  );

/** How many pods of each victim would exceed a PodDisruptionBudget, if all were preempted in order. */
function pdbViolationsOf(
  victims: readonly Victim[],
  budgets: readonly policyV1.PodDisruptionBudget[],
): Map<Victim, number> {
  const violations = new Map<Victim, number>();
  const disruptionsAllowed = new Map(budgets.map((b) => [b, b.status?.disruptionsAllowed ?? 0]));
  const violates = ({ info }: PlacedPod): boolean => {
    const { namespace, name = "", labels } = info.pod.metadata;
    let isViolating = false;
    for (const [budget, allowed] of disruptionsAllowed) {
      if (budget.metadata.namespace !== namespace || !labelMatcher(budget.spec.selector)(labels))
        continue;
      // This pod's eviction is already counted.
      if (budget.status?.disruptedPods?.[name]) continue;
      disruptionsAllowed.set(budget, allowed - 1);
      isViolating ||= allowed <= 0;
    }
    return isViolating;
  };
  for (const victim of victims) {
    const { length } = victim.pods.filter(violates);
    if (length > 0) violations.set(victim, length);
  }
  return violations;
}

/** @param victims the most important first */
function sparing(
  victims: readonly Victim[],
  budgets: readonly policyV1.PodDisruptionBudget[],
): { order: readonly Victim[]; violations?: Map<Victim, number> } {
  if (budgets.length === 0) return { order: victims };
  const violations = pdbViolationsOf(victims, budgets);
  const others = victims.filter((victim) => !violations.has(victim));
  return { order: [...violations.keys(), ...others], violations };
}

/** First those that a PodDisruptionBudget protects, and the least important last. */
export const inSparingOrder = (
  victims: readonly Victim[],
  budgets: readonly policyV1.PodDisruptionBudget[],
): readonly Victim[] => sparing(victims.toSorted(byImportance), budgets).order;

export interface Eviction {
  /** The pods to preempt, the most important first. */
  victims: PodFootprint[];
  /** The number of victims whose eviction violates a PodDisruptionBudget. */
  numPdbViolations: number;
}

/** Takes potential victims out of the cache until it is disposed, which must be before a yield. */
export class WithoutVictims implements Disposable {
  readonly #cache: Cache;
  readonly #victims: readonly Victim[];
  readonly #removed = new Set<Victim>();

  constructor(cache: Cache, victims: readonly Victim[]) {
    this.#cache = cache;
    this.#victims = victims.toSorted(byImportance);
    for (const victim of this.#victims) this.#simulate(victim, -1);
  }

  /**
   * Puts back as many victims as possible, starting with those that a PodDisruptionBudget protects,
   * and returns the others.
   * @param fitsBeside whether the preemptor still fits, now that this victim is back
   */
  reprieve(
    budgets: readonly policyV1.PodDisruptionBudget[],
    fitsBeside: (victim: Victim) => boolean,
  ): Eviction {
    const { order, violations } = sparing(this.#victims, budgets);
    for (const victim of order) {
      this.#simulate(victim, 1);
      if (!fitsBeside(victim)) this.#simulate(victim, -1);
    }
    const eviction: Eviction = { victims: [], numPdbViolations: 0 };
    for (const victim of this.#victims) {
      if (!this.#removed.has(victim)) continue;
      for (const { info } of victim.pods) eviction.victims.push(info);
      eviction.numPdbViolations += violations?.get(victim) ?? 0;
    }
    return eviction;
  }

  [Symbol.dispose](): void {
    for (const victim of this.#removed) this.#simulate(victim, 1);
  }

  #simulate(victim: Victim, sign: 1 | -1): void {
    for (const { info, nodeInfo } of victim.pods) this.#cache.simulatePod(info, nodeInfo, sign);
    if (sign === 1) this.#removed.delete(victim);
    else this.#removed.add(victim);
  }
}
