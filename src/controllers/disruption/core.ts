// How many pods of a PodDisruptionBudget may be evicted
// (k8s.io/kubernetes/pkg/controller/disruption).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as policyV1 from "../../api/gen/policy/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { allowing, SYNC_FAILED, withAllowed } from "../../api/rules/disruption-budgets.ts";
import { scaled } from "../framework/scaled.ts";

type Budget = policyV1.PodDisruptionBudget;

/** An eviction that was allowed must show as a deletion within this many milliseconds, or it counts no more. */
const DELETION_TIMEOUT = 120_000;

export interface DisruptionInput {
  budget: Budget;
  /** Pods that the selector matches. */
  pods: readonly coreV1.Pod[];
  /**
   * The wanted number of pods of all their controllers together. An Error when a pod has none that is known,
   * and the budget is not a plain minAvailable.
   */
  scale: number | Error;
  now: number;
}

/** Whether the budget goes by how many pods there should be, and not by how many there are. */
export const countsWanted = ({ spec }: Budget) => spec.maxUnavailable !== undefined || typeof spec.minAvailable === "string";

export function reconcileBudget(input: DisruptionInput): { status: policyV1.PodDisruptionBudgetStatus; requeueAfter?: number } {
  const { budget, pods, now } = input;
  const { minAvailable, maxUnavailable } = budget.spec;
  const plain = !countsWanted(budget);
  if (!plain && input.scale instanceof Error) return { status: failed(budget, input.scale.message, now) };
  // One that names neither number expects no pods, and lets none go.
  const present = minAvailable === undefined ? 0 : pods.length;
  const expected = plain ? present : (input.scale as number);
  const desired =
    maxUnavailable !== undefined
      ? Math.max(0, expected - scaled(maxUnavailable, expected, true))
      : typeof minAvailable === "string"
        ? scaled(minAvailable, expected, true)
        : (minAvailable ?? 0);

  const disrupted: Record<string, string> = {};
  let requeueAfter: number | undefined;
  for (const pod of pods) {
    const name = pod.metadata.name ?? "";
    const since = budget.status?.disruptedPods?.[name];
    if (since === undefined || pod.metadata.deletionTimestamp) continue;
    const left = Date.parse(since) + DELETION_TIMEOUT - now;
    if (left <= 0) continue;
    disrupted[name] = since;
    requeueAfter = Math.min(requeueAfter ?? left, left);
  }
  const healthy = pods.filter((p) => !p.metadata.deletionTimestamp && !(p.metadata.name! in disrupted) && isReady(p)).length;
  const allowed = expected <= 0 ? 0 : Math.max(0, healthy - desired);
  const status: policyV1.PodDisruptionBudgetStatus = {
    ...(budget.metadata.generation === undefined ? {} : { observedGeneration: budget.metadata.generation }),
    ...(Object.keys(disrupted).length > 0 ? { disruptedPods: disrupted } : {}),
    disruptionsAllowed: allowed,
    currentHealthy: healthy,
    desiredHealthy: desired,
    expectedPods: expected,
    conditions: withAllowed(budget, now, budget.metadata.generation, allowing(allowed)),
  };
  return requeueAfter === undefined ? { status } : { status, requeueAfter };
}

/** Where the numbers are not known, nothing may be evicted. */
function failed(budget: Budget, message: string, now: number): policyV1.PodDisruptionBudgetStatus {
  const present = budget.status ?? { currentHealthy: 0, desiredHealthy: 0, expectedPods: 0 };
  // The numbers are those of an earlier look, if there was one.
  const seen = budget.status?.observedGeneration;
  return {
    ...present,
    disruptionsAllowed: 0,
    conditions: withAllowed(budget, now, seen, { status: "False", reason: SYNC_FAILED, message }),
  };
}
