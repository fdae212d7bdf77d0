// The metrics of CEL rules, with upstream's names and buckets.
import { defaultBuckets, MetricSet } from "../../platform/metrics.ts";

export const celSet: MetricSet = new MetricSet();

/** These metrics are process-wide, as upstream's. */
export const celMetrics = {
  compilation: celSet.histogram(
    "apiserver_cel_compilation_duration_seconds",
    "Seconds to compile a CRD's validation rule.",
    defaultBuckets,
  ),
  evaluation: celSet.histogram(
    "apiserver_cel_evaluation_duration_seconds",
    "Seconds to evaluate the validation rules of an object.",
    defaultBuckets,
  ),
};
