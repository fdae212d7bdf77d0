// The conditions in the status of an object.
import type { PodCondition } from "../gen/core/v1.ts";

interface Condition {
  type: string;
  status: string;
}

interface Conditioned<C extends Condition> {
  readonly status?: { readonly conditions?: readonly C[] };
}

export const condition = <C extends Condition>(
  object: Conditioned<C>,
  type: string,
): C | undefined => object.status?.conditions?.find((c) => c.type === type);

/** Whether the Ready condition of a pod or node is True. */
export const isReady = <C extends Condition>(object: Conditioned<C>): boolean =>
  condition(object, "Ready")?.status === "True";

/**
 * Replaces or appends a pod condition. Keeps lastTransitionTime if the status is unchanged
 * (upstream's UpdatePodCondition).
 */
export function withPodCondition(
  conditions: readonly PodCondition[] = [],
  next: PodCondition,
): PodCondition[] {
  const at = conditions.findIndex(({ type }) => type === next.type);
  if (at < 0) return [...conditions, next];
  const { status, lastTransitionTime } = conditions[at]!;
  return conditions.with(at, status === next.status ? { ...next, lastTransitionTime } : next);
}
