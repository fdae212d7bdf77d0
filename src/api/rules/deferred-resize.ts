// The conditions by which the kubelet and the scheduler coordinate a resize that does not fit on
// the node (InPlacePodVerticalScalingSchedulerPreemption).
import type * as coreV1 from "../gen/core/v1.ts";

/**
 * The scheduler sets this condition when it finds that a deferred resize fits on the node. The
 * kubelet removes it.
 */
export const resizeEvaluatedCondition = {
  type: "SchedulerEvaluationCompleted",
  status: "True",
  reason: "DeferredPodResize",
} as const;

export const isResizeDeferred = ({ status }: coreV1.Pod): boolean =>
  status?.conditions?.find((c) => c.type === "PodResizePending")?.reason === "Deferred";

/**
 * Returns the pod's SchedulerEvaluationCompleted condition, regardless of its observedGeneration.
 */
export const resizeEvaluationOf = ({ status }: coreV1.Pod): coreV1.PodCondition | undefined =>
  status?.conditions?.find(
    (c) =>
      c.type === resizeEvaluatedCondition.type &&
      c.status === resizeEvaluatedCondition.status &&
      c.reason === resizeEvaluatedCondition.reason,
  );

export function awaitsResizeEvaluation(pod: coreV1.Pod): boolean {
  if (!isResizeDeferred(pod)) return false;
  const evaluation = resizeEvaluationOf(pod);
  return !evaluation || evaluation.observedGeneration !== pod.metadata.generation;
}

export const disablesResizePreemption = ({ spec }: coreV1.Node): boolean =>
  !!spec?.podPreemptionPolicy?.disableResizePreemption?.length;
