export { podMetrics as podMetricsV1beta1 } from "./pod-metrics.ts";
