import { metricFamily } from "./metrics.ts";
import { processField } from "./process-metrics.ts";
import { isLinux } from "./system.ts";

/** The Go runtime metrics that have a counterpart here. go_goroutines has none. */
export function runtimeMetrics(): string {
  const heap = metricFamily(
    "go_memstats_heap_alloc_bytes",
    "Bytes in use on the JavaScript heap.",
    "gauge",
    [[{}, process.memoryUsage().heapUsed]],
  );
  const threads = isLinux ? processField("status", "Threads:") : undefined;
  if (threads === undefined) return heap;
  return (
    heap + metricFamily("go_threads", "Number of OS threads.", "gauge", [[{}, Number(threads)]])
  );
}
