// The DisruptionAllowed condition of a PodDisruptionBudget, which the controller and evictions both
// update.
import type * as meta from "../gen/meta/v1.ts";
import type * as policy from "../gen/policy/v1.ts";
import { timestamp } from "./time.ts";

export const DISRUPTION_ALLOWED = "DisruptionAllowed";
/** The condition's reason when the disruption controller could not count the pods. */
export const SYNC_FAILED = "SyncFailed";

type ConditionState = Pick<meta.Condition, "status" | "reason" | "message">;

/** The condition for a number of allowed disruptions. */
export const disruptionAllowedState = (pods: number): ConditionState =>
  pods > 0
    ? { status: "True", reason: "SufficientPods", message: "" }
    : { status: "False", reason: "InsufficientPods", message: "" };

/** The budget's conditions with DisruptionAllowed set. */
export function withDisruptionAllowed(
  budget: policy.PodDisruptionBudget,
  now: number,
  observedGeneration: number | undefined,
  state: ConditionState,
): meta.Condition[] {
  const present = budget.status?.conditions ?? [];
  const before = present.find((c) => c.type === DISRUPTION_ALLOWED);
  const next: meta.Condition = {
    type: DISRUPTION_ALLOWED,
    ...state,
    lastTransitionTime:
      before?.status === state.status ? before.lastTransitionTime : timestamp(now),
    ...(observedGeneration === undefined ? {} : { observedGeneration }),
  };
  return [...present.filter((c) => c !== before), next];
}
