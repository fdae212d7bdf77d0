// The metrics that every Kubernetes component has (k8s.io/component-base/metrics).

import { runtimeMetrics } from "../../platform/go-metrics.ts";
import { type Histogram, metricFamily } from "../../platform/metrics.ts";
import { processMetrics } from "../../platform/process-metrics.ts";
import { type KubernetesVersion, versionInfo } from "../version.ts";
import type { FeatureGates } from "./gates.ts";

function buildInfoMetric(version: KubernetesVersion): string {
  const {
    buildDate,
    compiler,
    gitCommit,
    gitTreeState,
    gitVersion,
    goVersion,
    major,
    minor,
    platform,
  } = versionInfo(version);
  const git = { git_commit: gitCommit, git_tree_state: gitTreeState, git_version: gitVersion };
  const labels = {
    build_date: buildDate,
    compiler,
    ...git,
    go_version: goVersion,
    major,
    minor,
    platform,
  };
  return metricFamily(
    "kubernetes_build_info",
    "Always 1, with the component's version in its labels.",
    "gauge",
    [[labels, 1]],
  );
}

export const componentMetrics = (gates: FeatureGates): string =>
  gates.metrics() + buildInfoMetric(gates.version) + processMetrics() + runtimeMetrics();

/**
 * Enables Prometheus native buckets on all histograms of `parts`, and returns the histograms.
 * Returns undefined if the NativeHistograms gate is off. Call this function before any histogram
 * records a value.
 */
export function enableNativeHistograms(
  gates: FeatureGates,
  ...parts: ({ histograms: readonly Histogram[] } | undefined)[]
): Histogram[] | undefined {
  if (!gates.enabled("NativeHistograms")) return undefined;
  const histograms = parts.flatMap((part) => part?.histograms ?? []);
  for (const histogram of histograms) histogram.enableNative();
  return histograms;
}
