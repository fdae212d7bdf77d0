// Taints and tolerations (k8s.io/component-helpers/scheduling/corev1).

import type * as coreV1 from "../gen/core/v1.ts";
import { parseInt64 } from "./int64.ts";
import { nodeTaints } from "./well-known.ts";

export const unschedulableTaint: coreV1.Taint = {
  key: nodeTaints.unschedulable,
  effect: "NoSchedule",
};

export function tolerates(toleration: coreV1.Toleration, taint: coreV1.Taint): boolean {
  if (toleration.effect && toleration.effect !== taint.effect) return false;
  if (toleration.key && toleration.key !== taint.key) return false;
  switch (toleration.operator || "Equal") {
    case "Equal":
      return (toleration.value ?? "") === (taint.value ?? "");
    case "Exists":
      return true;
    case "Lt":
    case "Gt":
      return toleratesNumerically(toleration, taint);
    default:
      return false;
  }
}

/** Numeric values may not have leading zeros or a plus sign. */
const plainInteger = (text = "") => (/^(0|-?[1-9]\d*)$/.test(text) ? parseInt64(text) : undefined);

/** KEP-5471: "Gt" tolerates taints whose value is greater than the toleration's. */
function toleratesNumerically(toleration: coreV1.Toleration, taint: coreV1.Taint): boolean {
  const [threshold, taintValue] = [plainInteger(toleration.value), plainInteger(taint.value)];
  if (threshold === undefined || taintValue === undefined) return false;
  return toleration.operator === "Gt" ? taintValue > threshold : taintValue < threshold;
}

const tolerated = (tolerations: readonly coreV1.Toleration[], taint: coreV1.Taint) =>
  tolerations.some((t) => tolerates(t, taint));

/** The first taint that keeps the pod off the node. */
export function findUntoleratedTaint(
  taints: readonly coreV1.Taint[],
  tolerations: readonly coreV1.Toleration[],
): coreV1.Taint | undefined {
  return taints.find(
    (t) => (t.effect === "NoSchedule" || t.effect === "NoExecute") && !tolerated(tolerations, t),
  );
}

/** How many PreferNoSchedule taints the pod does not tolerate. */
export function countIntolerablePreferNoSchedule(
  taints: readonly coreV1.Taint[],
  tolerations: readonly coreV1.Toleration[],
): number {
  const soft = tolerations.filter((t) => !t.effect || t.effect === "PreferNoSchedule");
  return taints.filter((t) => t.effect === "PreferNoSchedule" && !tolerated(soft, t)).length;
}

export const toleratesUnschedulable = (tolerations: readonly coreV1.Toleration[]) =>
  tolerated(tolerations, unschedulableTaint);
