export { nodeMetrics as nodeMetricsV1beta1 } from "./node-metrics.ts";
