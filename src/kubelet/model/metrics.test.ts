import { expect, test } from "bun:test";
import { recordedMetrics } from "./metrics.ts";

test.each([
  "kubelet_pleg_relist_duration_seconds",
  "kubelet_pleg_relist_interval_seconds",
  "kubelet_pod_start_duration_seconds",
])("%s is served from the kubelet's start", (name) => {
  expect(recordedMetrics()).toContain(`\n${name}_bucket{le="+Inf"} `);
});
