import type { KubeObject } from "../../api/object.ts";
import type { Condition } from "./api.ts";

/** The reason and message of a false condition. */
export interface Problem {
  readonly reason: string;
  readonly message: string;
}

export type ConditionUpdate = Pick<Condition, "type" | "status" | "reason" | "message">;

/** A condition that is true, with its type as the reason, unless there is a problem. */
export const newCondition = (type: string, problem?: Problem): ConditionUpdate =>
  problem
    ? { type, status: "False", reason: problem.reason, message: problem.message }
    : { type, status: "True", reason: type, message: "" };

/**
 * Merges the updates into the conditions. Conditions of other types belong to other controllers,
 * and are kept.
 * @param now RFC 3339, for the conditions whose status changes
 */
export function mergeConditions(
  before: readonly Condition[] | undefined,
  updates: readonly ConditionUpdate[],
  object: KubeObject,
  now: string,
): Condition[] {
  const byType = new Map(before?.map((condition) => [condition.type, condition]));
  for (const next of updates) {
    const old = byType.get(next.type);
    const lastTransitionTime = old?.status === next.status ? old.lastTransitionTime : now;
    byType.set(next.type, {
      ...next,
      observedGeneration: Number(object.metadata.generation ?? 0),
      lastTransitionTime,
    });
  }
  return [...byType.values()];
}
