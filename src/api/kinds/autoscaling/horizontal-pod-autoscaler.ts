import type * as autoscaling from "../../gen/autoscaling/v2.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { validateAutoscalerSpec } from "../../validation/autoscaling.ts";
import { validateCounts } from "../../validation/counts.ts";
import type { Rules } from "../model/kind.ts";

const scaleUp: autoscaling.HPAScalingPolicy[] = [
  { type: "Pods", value: 4, periodSeconds: 15 },
  { type: "Percent", value: 100, periodSeconds: 15 },
];

const scaleDown: autoscaling.HPAScalingPolicy[] = [
  { type: "Percent", value: 100, periodSeconds: 15 },
];

/** Formats a metric as "current/target". */
function metricCell(
  metric: autoscaling.MetricSpec,
  status: autoscaling.MetricStatus | undefined,
): string {
  const { resource, containerResource, pods, object, external } = metric;
  const source = (["resource", "containerResource", "pods", "object", "external"] as const).find(
    (name) => metric[name],
  );
  const resourceMetric = resource ?? containerResource;
  const { averageValue, averageUtilization, value } =
    (resourceMetric ?? pods ?? object ?? external)?.target ?? {};
  const observed = source && status?.[source]?.current;
  const percent = (n: number | undefined) => (n === undefined ? undefined : `${n}%`);
  const pair = (current = "<unknown>", target = "<auto>") => `${current}/${target}`;
  if (resourceMetric && averageValue === undefined)
    return `${resourceMetric.name}: ${pair(percent(observed?.averageUtilization), percent(averageUtilization))}`;
  // For these metrics, upstream prints Go's nil if the status has another type of value than the
  // target.
  const missing = observed && "<nil>";
  if (resourceMetric)
    return `${resourceMetric.name}: ${pair(observed?.averageValue ?? missing, averageValue)}`;
  if (pods) return pair(observed?.averageValue ?? missing, averageValue);
  if (averageValue === undefined) return pair(observed?.value ?? missing, value);
  return `${pair(observed?.averageValue, averageValue)} (avg)`;
}

const SHOWN_METRICS = 2;

function targets({ spec: { metrics = [] }, status }: autoscaling.HorizontalPodAutoscaler): string {
  const shown = metrics
    .slice(0, SHOWN_METRICS)
    .map((metric, i) => metricCell(metric, status?.currentMetrics?.[i]));
  const more = metrics.length - shown.length;
  return `${shown.join(", ") || "<none>"}${more > 0 ? ` + ${more} more...` : ""}`;
}

export const horizontalPodAutoscaler: Rules<autoscaling.HorizontalPodAutoscaler> = {
  generation: ["spec"],
  generationGate: "HPAGeneration",
  defaults(h) {
    h.spec.minReplicas ??= 1;
    if (!h.spec.metrics?.length) {
      h.spec.metrics = [
        {
          type: "Resource",
          resource: { name: "cpu", target: { type: "Utilization", averageUtilization: 80 } },
        },
      ];
    }
    const behavior = h.spec.behavior;
    if (!behavior) return;
    behavior.scaleUp = {
      stabilizationWindowSeconds: 0,
      selectPolicy: "Max",
      policies: scaleUp,
      ...behavior.scaleUp,
    };
    behavior.scaleDown = { selectPolicy: "Max", policies: scaleDown, ...behavior.scaleDown };
  },
  validate(h, errors, old, subresource) {
    if (subresource !== "status") return validateAutoscalerSpec(h, errors, old);
    validateCounts(h, ["currentReplicas", "desiredReplicas"], errors);
    h.status?.conditions?.forEach(({ observedGeneration }, i) =>
      errors.nonNegative(`status.conditions[${i}].observedGeneration`, observedGeneration),
    );
  },
  table: {
    columns: [
      nameColumn,
      text("Reference"),
      text("Targets"),
      text("MinPods"),
      text("MaxPods"),
      text("Replicas"),
      ageColumn,
    ],
    cells: (h) => [
      name(h),
      `${h.spec.scaleTargetRef.kind}/${h.spec.scaleTargetRef.name}`,
      targets(h),
      h.spec.minReplicas === undefined ? "<unset>" : String(h.spec.minReplicas),
      h.spec.maxReplicas,
      h.status?.currentReplicas ?? 0,
      age(h),
    ],
  },
};
