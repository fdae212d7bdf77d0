// What preemption can evict, and which of it has to go.
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as policyV1 from "../api/gen/policy/v1.ts";
import { labelMatcher } from "../api/rules/label-matcher.ts";
import type { Cache, PlacedPod } from "./cache.ts";
import type { PodFootprint } from "./pod-info.ts";

/** Pods that are evicted together: one, or all of a PodGroup whose disruptionMode is `all`. */
export interface Victim {
  readonly pods: readonly PlacedPod[];
  readonly priority: number;
  readonly isInGroup: boolean;
}

/** Turns pods into victims, which may have further pods on other nodes. */
export type VictimsOf = (pods: readonly PlacedPod[]) => Victim[];

export const singleVictim = (placed: PlacedPod): Victim => ({
  pods: [placed],
  priority: placed.info.priority,
  isInGroup: false,
});

/** A pod that has not started loses no work, so it counts as the youngest. */
export const startOf = ({ pod }: PodFootprint): string =>
  pod.status?.startTime ?? `9999 ${pod.metadata.creationTimestamp}`;

const earliestStart = ({ pods }: Victim): string =>
  pods.map(({ info }) => startOf(info)).sort()[0]!;

/** More important first: higher priority, then groups, larger ones, and those that have run longer. */
const byImportance = (a: Victim, b: Victim): number =>
  b.priority - a.priority ||
  Number(b.isInGroup) - Number(a.isInGroup) ||
  b.pods.length - a.pods.length ||
  earliestStart(a).localeCompare(earliestStart(b));

export const isTerminatingByPreemption = ({ metadata, status }: coreV1.Pod): boolean =>
  !!metadata.deletionTimestamp &&
  !!status?.conditions?.some(
    (c) =>
      c.type === "DisruptionTarget" && c.status === "True" && c.reason === "PreemptionByScheduler",
  );

/** Returns the pods that would exceed a PodDisruptionBudget if all were preempted in this order. */
function filterPodsWithPdbViolation(
  pods: readonly PlacedPod[],
  budgets: readonly policyV1.PodDisruptionBudget[],
): Set<PlacedPod> {
  const found = new Set<PlacedPod>();
  const disruptionsAllowed = new Map(budgets.map((b) => [b, b.status?.disruptionsAllowed ?? 0]));
  for (const placed of pods) {
    const { namespace, name = "", labels } = placed.info.pod.metadata;
    for (const [budget, allowed] of disruptionsAllowed) {
      if (budget.metadata.namespace !== namespace || !labelMatcher(budget.spec.selector)(labels))
        continue;
      // This pod's eviction is already counted.
      if (budget.status?.disruptedPods?.[name]) continue;
      disruptionsAllowed.set(budget, allowed - 1);
      if (allowed <= 0) found.add(placed);
    }
  }
  return found;
}

/** @param victims the most important first */
function sparing(
  victims: readonly Victim[],
  budgets: readonly policyV1.PodDisruptionBudget[],
): { order: Victim[]; violating: Set<PlacedPod> } {
  const violating = filterPodsWithPdbViolation(
    victims.flatMap(({ pods }) => pods),
    budgets,
  );
  const isProtected = ({ pods }: Victim): boolean => pods.some((pod) => violating.has(pod));
  const others = victims.filter((victim) => !isProtected(victim));
  return { order: [...victims.filter(isProtected), ...others], violating };
}

/** First those that a PodDisruptionBudget protects, and the least important last. */
export const inSparingOrder = (
  victims: readonly Victim[],
  budgets: readonly policyV1.PodDisruptionBudget[],
): Victim[] => sparing(victims.toSorted(byImportance), budgets).order;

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
    const { order, violating } = sparing(this.#victims, budgets);
    for (const victim of order) {
      this.#simulate(victim, 1);
      if (!fitsBeside(victim)) this.#simulate(victim, -1);
    }
    const evicted = this.#victims.flatMap((victim) =>
      this.#removed.has(victim) ? victim.pods : [],
    );
    return {
      victims: evicted.map(({ info }) => info),
      numPdbViolations: evicted.filter((pod) => violating.has(pod)).length,
    };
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
