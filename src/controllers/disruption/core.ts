// How many pods of a PodDisruptionBudget may be evicted
// (k8s.io/kubernetes/pkg/controller/disruption).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as policyV1 from "../../api/gen/policy/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import {
  disruptionAllowedState,
  SYNC_FAILED,
  withDisruptionAllowed,
} from "../../api/rules/disruption-budgets.ts";
import { scaledValueFromIntOrPercent } from "../framework/int-or-percent.ts";

type Budget = policyV1.PodDisruptionBudget;

/**
 * A pod is removed from `status.disruptedPods` if it is not deleted within this many milliseconds
 * of its eviction request.
 */
const DELETION_TIMEOUT = 120_000;

export interface DisruptionInput {
  budget: Budget;
  /** Pods that the selector matches. */
  pods: readonly coreV1.Pod[];
  /**
   * The sum of the desired replicas of the pods' controllers, or an Error if a controller cannot be
   * found.
   */
  scale: number | Error;
  now: number;
}

/** Only an integer minAvailable can be evaluated without the controllers' scale. */
export const needsExpectedScale = ({ spec }: Budget) =>
  spec.maxUnavailable !== undefined || typeof spec.minAvailable === "string";

export function reconcileBudget(input: DisruptionInput): {
  status: policyV1.PodDisruptionBudgetStatus;
  requeueAfter?: number;
  /** The evicted pods whose deletion did not follow in time. */
  notDeleted?: coreV1.Pod[];
} {
  const { budget, pods, now } = input;
  const { minAvailable, maxUnavailable } = budget.spec;
  const usesPodCount = !needsExpectedScale(budget);
  if (!usesPodCount && input.scale instanceof Error)
    return { status: failSafe(budget, input.scale.message, now) };
  // A budget with neither minAvailable nor maxUnavailable expects no pods, and allows no
  // disruption.
  const present = minAvailable === undefined ? 0 : pods.length;
  const expected = usesPodCount ? present : (input.scale as number);
  const desired =
    maxUnavailable !== undefined
      ? Math.max(0, expected - scaledValueFromIntOrPercent(maxUnavailable, expected, true))
      : typeof minAvailable === "string"
        ? scaledValueFromIntOrPercent(minAvailable, expected, true)
        : (minAvailable ?? 0);

  const disrupted: Record<string, string> = {};
  const notDeleted: coreV1.Pod[] = [];
  let requeueAfter: number | undefined;
  for (const pod of pods) {
    const name = pod.metadata.name ?? "";
    const since = budget.status?.disruptedPods?.[name];
    if (since === undefined || pod.metadata.deletionTimestamp) continue;
    const untilTimeout = Date.parse(since) + DELETION_TIMEOUT - now;
    if (untilTimeout <= 0) {
      notDeleted.push(pod);
      continue;
    }
    disrupted[name] = since;
    requeueAfter = Math.min(requeueAfter ?? untilTimeout, untilTimeout);
  }
  const healthy = pods.filter(
    (p) => !p.metadata.deletionTimestamp && !(p.metadata.name! in disrupted) && isReady(p),
  ).length;
  const allowed = expected <= 0 ? 0 : Math.max(0, healthy - desired);
  const status: policyV1.PodDisruptionBudgetStatus = {
    ...(budget.metadata.generation === undefined
      ? {}
      : { observedGeneration: budget.metadata.generation }),
    ...(Object.keys(disrupted).length > 0 ? { disruptedPods: disrupted } : {}),
    disruptionsAllowed: allowed,
    currentHealthy: healthy,
    desiredHealthy: desired,
    expectedPods: expected,
    conditions: withDisruptionAllowed(
      budget,
      now,
      budget.metadata.generation,
      disruptionAllowedState(allowed),
    ),
  };
  return { status, requeueAfter, notDeleted };
}

/** Allows no disruption while the counts are unknown. */
function failSafe(
  budget: Budget,
  message: string,
  now: number,
): policyV1.PodDisruptionBudgetStatus {
  const present = budget.status ?? { currentHealthy: 0, desiredHealthy: 0, expectedPods: 0 };
  // Do not advance observedGeneration, because the pod counts still come from the last successful
  // sync.
  const lastObservedGeneration = budget.status?.observedGeneration;
  return {
    ...present,
    disruptionsAllowed: 0,
    conditions: withDisruptionAllowed(budget, now, lastObservedGeneration, {
      status: "False",
      reason: SYNC_FAILED,
      message,
    }),
  };
}
