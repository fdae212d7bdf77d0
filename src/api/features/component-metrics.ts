// The metrics that every Kubernetes component has (k8s.io/component-base/metrics).
import { family } from "../../platform/metrics.ts";
import { processField, processMetrics } from "../../platform/process-metrics.ts";
import { buildInfoMetric } from "../version.ts";
import type { FeatureGates } from "./gates.ts";

/** Those of the Go runtime that have a counterpart here. go_goroutines has none. */
function runtimeMetrics(): string {
  const heap = family("go_memstats_heap_alloc_bytes", "Bytes in use on the JavaScript heap.", "gauge", [
    [{}, process.memoryUsage().heapUsed],
  ]);
  if (process.platform !== "linux") return heap;
  return heap + family("go_threads", "Number of OS threads.", "gauge", [[{}, Number(processField("status", "Threads:"))]]);
}

export const componentMetrics = (gates: FeatureGates): string => gates.metrics() + buildInfoMetric() + processMetrics() + runtimeMetrics();
