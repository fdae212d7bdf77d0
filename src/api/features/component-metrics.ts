// The metrics that every Kubernetes component has (k8s.io/component-base/metrics).
import { processMetrics } from "../../platform/process-metrics.ts";
import type { FeatureGates } from "./gates.ts";
import { buildInfoMetric } from "../version.ts";

export const componentMetrics = (gates: FeatureGates): string => gates.metrics() + buildInfoMetric() + processMetrics();
