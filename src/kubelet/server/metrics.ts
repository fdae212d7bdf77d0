// GET /metrics, /metrics/resource and /metrics/probes, with upstream's metric names.

import { componentMetrics } from "../../api/features/component-metrics.ts";
import {
  defaultBuckets,
  type Labels,
  MetricSet,
  metricFamily,
  type Sample,
} from "../../platform/metrics.ts";
import { startTimeMetric } from "../../platform/process-metrics.ts";
import { isStaticPod } from "../../pod/labels.ts";
import type { MetricSource } from "../../rpc/prometheus/scrape.ts";
import { recordedMetrics } from "../model/metrics.ts";
import type { PodContext } from "../pod/context.ts";
import type { PodManager } from "../pod/manager.ts";
import { containerUsages, nodeUsage, podUsage, swapLimitOf } from "../stats/usage.ts";

const counter = (name: string, help: string, value: number) =>
  metricFamily(name, help, "counter", [[{}, value]]);

export interface NodeMetrics {
  evictions: ReadonlyMap<string, number>;
  /** The start and end times of the last graceful node shutdown, in seconds since the epoch. */
  shutdown: { start: number; end: number };
}

function volumeCounts({ volumes }: PodContext): Sample[] {
  return Object.entries(volumes.inventory()).flatMap(([state, plugins]) =>
    Array.from(
      Map.groupBy(plugins, String),
      ([name, all]): Sample => [
        { plugin_name: name, state: `${state}_state_of_world` },
        all.length,
      ],
    ),
  );
}

export function metricsText(
  context: PodContext,
  pods: PodManager,
  nodeName: string,
  { evictions, shutdown }: NodeMetrics,
): string {
  const states = new Map<string, number>();
  let running = 0;
  for (const rt of context.pleg.pods.values()) {
    if (rt.sandboxes.some((s) => s.ready)) running++;
    for (const c of rt.containers) states.set(c.state, (states.get(c.state) ?? 0) + 1);
  }
  const desired = pods.desiredPods;
  const staticPods = desired.filter(isStaticPod).length;
  const { pods: all, userNamespaced } = context.startCounts;
  return [
    metricFamily("kubelet_node_name", "The node's name. The count is always 1.", "gauge", [
      [{ node: nodeName }, 1],
    ]),
    metricFamily(
      "kubelet_running_pods",
      "Number of pods that have a running pod sandbox",
      "gauge",
      [[{}, running]],
    ),
    metricFamily(
      "kubelet_running_containers",
      "Number of containers currently running",
      "gauge",
      [...states].map(([state, n]) => [{ container_state: state }, n]),
    ),
    metricFamily(
      "kubelet_desired_pods",
      "The number of pods the kubelet is being instructed to run.",
      "gauge",
      [
        [{ static: "" }, desired.length - staticPods],
        [{ static: "true" }, staticPods],
      ],
    ),
    metricFamily(
      "kubelet_evictions",
      "Cumulative number of pod evictions by eviction signal",
      "counter",
      Array.from(evictions, ([signal, n]) => [{ eviction_signal: signal }, n]),
    ),
    metricFamily(
      "kubelet_graceful_shutdown_start_time_seconds",
      "Last graceful shutdown start time since unix epoch in seconds",
      "gauge",
      [[{}, shutdown.start]],
    ),
    metricFamily(
      "kubelet_graceful_shutdown_end_time_seconds",
      "Last graceful shutdown end time since unix epoch in seconds",
      "gauge",
      [[{}, shutdown.end]],
    ),
    counter("kubelet_started_pods_total", "Attempts to start a pod's sandbox", all.attempted),
    counter(
      "kubelet_started_pods_errors_total",
      "Failed attempts to start a pod's sandbox",
      all.failed,
    ),
    counter(
      "kubelet_started_user_namespaced_pods_total",
      "Attempts to start a pod sandbox with a user namespace",
      userNamespaced.attempted,
    ),
    counter(
      "kubelet_started_user_namespaced_pods_errors_total",
      "Failed attempts to start a pod sandbox with a user namespace, or its init containers",
      userNamespaced.failed,
    ),
    metricFamily(
      "kubelet_pleg_last_seen_seconds",
      "Timestamp in seconds when PLEG was last seen active.",
      "gauge",
      [[{}, context.pleg.lastRelistTime / 1000]],
    ),
    metricFamily(
      "volume_manager_total_volumes",
      "Number of volumes that pods should have and that they have, by plugin.",
      "gauge",
      volumeCounts(context),
    ),
    recordedMetrics(),
    componentMetrics(context.node.gates),
  ].join("");
}

const scrapeError = (value: 0 | 1): string =>
  metricFamily(
    "resource_scrape_error",
    "1 if there was an error while getting container metrics, 0 otherwise",
    "gauge",
    [[{}, value]],
  );

export async function resourceMetrics(context: PodContext, pods: PodManager): Promise<string> {
  const containers = await containerUsages(context).catch((err: unknown) =>
    context.log.warn("Failed to get the usage of containers", { err }),
  );
  if (!containers) return scrapeError(1);
  const node = nodeUsage();
  const labelsOf = (c: (typeof containers)[number]): Labels => ({
    container: c.container,
    namespace: c.namespace,
    pod: c.pod,
  });
  const podsByUid = new Map(pods.pods.map((pod) => [pod.metadata.uid, pod]));
  const byPod = pods.pods.flatMap((pod) => {
    const usage = podUsage(context, pod, containers);
    return usage
      ? [
          [
            { namespace: pod.metadata.namespace ?? "", pod: pod.metadata.name ?? "" },
            usage,
          ] as const,
        ]
      : [];
  });
  return [
    metricFamily(
      "container_cpu_usage_seconds_total",
      "Cumulative cpu time consumed by the container in core-seconds",
      "counter",
      containers.map((c) => [labelsOf(c), c.cpu, c.time]),
    ),
    metricFamily(
      "container_memory_working_set_bytes",
      "Current working set of the container in bytes",
      "gauge",
      containers.map((c) => [labelsOf(c), c.workingSet, c.time]),
    ),
    metricFamily(
      "container_start_time_seconds",
      "Start time of the container since unix epoch in seconds",
      "gauge",
      containers.map((c) => [labelsOf(c), c.startedAt / 1000]),
    ),
    metricFamily(
      "node_cpu_usage_seconds_total",
      "Cumulative cpu time consumed by the node in core-seconds",
      "counter",
      [[{}, node.cpu, node.time]],
    ),
    metricFamily(
      "node_memory_working_set_bytes",
      "Current working set of the node in bytes",
      "gauge",
      [[{}, node.workingSet, node.time]],
    ),
    metricFamily(
      "pod_cpu_usage_seconds_total",
      "Cumulative cpu time consumed by the pod in core-seconds",
      "counter",
      byPod.map(([labels, u]) => [labels, u.cpu, u.time]),
    ),
    metricFamily(
      "pod_memory_working_set_bytes",
      "Current working set of the pod in bytes",
      "gauge",
      byPod.map(([labels, u]) => [labels, u.workingSet, u.time]),
    ),
    metricFamily("node_swap_usage_bytes", "Current swap usage of the node in bytes", "gauge", [
      [{}, node.swap ?? 0, node.time],
    ]),
    metricFamily(
      "pod_swap_usage_bytes",
      "Current amount of the pod swap usage in bytes",
      "gauge",
      byPod.map(([labels, u]) => [labels, u.swap ?? 0, u.time]),
    ),
    metricFamily(
      "container_swap_usage_bytes",
      "Current amount of the container swap usage in bytes",
      "gauge",
      containers.flatMap((c) => (c.swap === undefined ? [] : [[labelsOf(c), c.swap, c.time]])),
    ),
    metricFamily(
      "container_swap_limit_bytes",
      "Swap space that the container may use, in bytes",
      "gauge",
      containers.map((c) => [
        labelsOf(c),
        swapLimitOf(context, podsByUid.get(c.podUid), c),
        c.time,
      ]),
    ),
    scrapeError(0),
  ].join("");
}

export function probeMetrics({ probes, node }: PodContext): MetricSource {
  const set = new MetricSet();
  const durations = set.histogram(
    "prober_probe_duration_seconds",
    "Seconds that a container probe took.",
    defaultBuckets,
  );
  // Read the classic buckets lazily, at scrape time, so that they agree with the native buckets,
  // which the probe workers keep updating.
  const read = () =>
    probes.workers.flatMap(({ type, results, duration, subject: { pod, container } }) => {
      const { namespace = "", name = "", uid = "" } = pod.metadata;
      durations.add(
        { container: container.name, namespace, pod: name, probe_type: type },
        duration,
      );
      const labels = {
        container: container.name,
        namespace,
        pod: name,
        pod_uid: uid,
        probe_type: type,
      };
      return Object.entries(results).flatMap(([result, n]): Sample[] =>
        n > 0 ? [[{ ...labels, result }, n]] : [],
      );
    });
  const text = () =>
    metricFamily(
      "prober_probe_total",
      "Cumulative number of container probes by result.",
      "counter",
      read(),
    ) +
    set.text() +
    startTimeMetric();
  return { text, native: node.gates.enabled("NativeHistograms") ? set.histograms : undefined };
}
