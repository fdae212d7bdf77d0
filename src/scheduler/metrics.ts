// The scheduler's metrics, under upstream's names.

import { componentMetrics, enableNativeHistograms } from "../api/features/component-metrics.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import { hasPodGroups } from "../api/features/pod-groups.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { RestClientMetrics } from "../client/request-metrics.ts";
import {
  exponentialBuckets,
  type Histogram,
  MetricSet,
  metricFamily,
  type Sample,
  type Series,
} from "../platform/metrics.ts";
import { PREEMPTION } from "./hints.ts";
import type { SchedulingQueue } from "./queue.ts";
import { podResourceMetrics } from "./resource-metrics.ts";

type Result = "scheduled" | "unschedulable" | "error";

export type GroupResult = Result | "waiting_on_preemption";

/** The kernel runs PreFilter to Score in one pass, which counts as Filter. */
export type ExtensionPoint = "Filter" | "PostFilter" | "Permit" | "PreBind" | "Bind";
export type ExtensionStatus = "Success" | "Unschedulable" | "Error";

const resizeMetrics = (set: MetricSet) => ({
  algorithmLatency: set.histogram(
    "scheduler_resize_scheduling_algorithm_duration_seconds",
    "Seconds taken to evaluate a deferred resize",
    exponentialBuckets(0.001, 2, 15),
  ),
  preemptions: set.counter(
    "scheduler_resize_preemption_attempts_total",
    "Number of attempts to preempt pods for a deferred resize",
  ),
  victims: set.histogram(
    "scheduler_resize_preemption_victims",
    "Number of victims selected for a deferred resize",
    exponentialBuckets(1, 2, 7),
  ),
});

const groupMetrics = (set: MetricSet) => ({
  attempts: set.counter(
    "scheduler_podgroup_schedule_attempts_total",
    "Number of attempts to schedule a PodGroup, by the result.",
  ),
  attemptDuration: set.histogram(
    "scheduler_podgroup_scheduling_attempt_duration_seconds",
    "Seconds that an attempt to schedule a PodGroup took, with preemption and without binding",
    exponentialBuckets(0.001, 2, 15),
  ),
  algorithmLatency: set.histogram(
    "scheduler_podgroup_scheduling_algorithm_duration_seconds",
    "Seconds taken to find nodes for the pods of a PodGroup",
    exponentialBuckets(0.001, 2, 15),
  ),
});

function eventLabel(event: string, gates: FeatureGates): string {
  if (!gates.has("UnscheduledPodEvents")) return event;
  // An update that names what changed is one of the pod that it may move.
  return event
    .replace(/^UnschedulablePod(?=Update.)/, "TargetPod")
    .replace(/^UnschedulablePod/, "UnscheduledPod");
}

function queueMetrics(queue: SchedulingQueue, gates: FeatureGates): string {
  const incoming = Object.entries(queue.incoming).flatMap(([name, counts]) =>
    Array.from(
      counts,
      ([event, count]): Sample => [{ event: eventLabel(event, gates), queue: name }, count],
    ),
  );
  const rejected = new MetricSet();
  const unschedulable = rejected.gauge(
    "scheduler_unschedulable_pods",
    "Number of unschedulable pods, once for each plugin that rejected them.",
  );
  for (const { queueName, unschedulablePlugins, info } of queue.pods())
    for (const plugin of queueName === "unschedulable" ? unschedulablePlugins : [])
      if (plugin !== PREEMPTION)
        unschedulable.inc(1, { plugin, profile: info.profile.schedulerName });
  return (
    metricFamily(
      "scheduler_queue_incoming_pods_total",
      "Number of pods that entered a scheduling queue, by the event that moved them.",
      "counter",
      incoming,
    ) + rejected.text()
  );
}

type KernelCounts = Readonly<Record<"calls" | "pods", number>>;

const kernelMetrics = ({ calls, pods }: KernelCounts): string =>
  metricFamily(
    "kubun_scheduler_wasm_calls_total",
    "Number of calls of the WebAssembly kernel. One call filters and scores all nodes for a batch of pods.",
    "counter",
    [[{}, calls]],
  ) +
  metricFamily(
    "kubun_scheduler_wasm_pods_total",
    "Number of pods in the calls of the WebAssembly kernel.",
    "counter",
    [[{}, pods]],
  );

/** What is read only at a scrape. */
interface MetricSources {
  queue(): SchedulingQueue;
  pods(): Iterable<coreV1.Pod>;
  kernel?: KernelCounts;
}

export class Metrics {
  readonly requests = new RestClientMetrics();
  readonly native: readonly Histogram[] | undefined;
  readonly #gates: FeatureGates;
  readonly #sources: MetricSources;
  readonly #set = new MetricSet();
  readonly #attempts = this.#set.counter(
    "scheduler_schedule_attempts_total",
    "Number of attempts to schedule pods, by the result.",
  );
  readonly #attemptDuration = this.#set.histogram(
    "scheduler_scheduling_attempt_duration_seconds",
    "Scheduling attempt latency in seconds (scheduling algorithm + binding)",
    exponentialBuckets(0.001, 2, 15),
  );
  readonly #algorithm = this.#set.histogram(
    "scheduler_scheduling_algorithm_duration_seconds",
    "Scheduling algorithm latency in seconds",
    exponentialBuckets(0.001, 2, 15),
  );
  readonly #podDuration = this.#set.histogram(
    "scheduler_pod_scheduling_sli_duration_seconds",
    "E2e latency for a pod being scheduled, from the time the pod enters the scheduling queue.",
    exponentialBuckets(0.01, 2, 20),
  );
  readonly #preemptions = this.#set.counter(
    "scheduler_preemption_attempts_total",
    "Total preemption attempts in the cluster till now",
  );
  readonly #victims = this.#set.histogram(
    "scheduler_preemption_victims",
    "Number of selected preemption victims",
    exponentialBuckets(1, 2, 7),
  );
  readonly #pending = this.#set.gauge(
    "scheduler_pending_pods",
    "Number of pending pods, by the queue type.",
  );
  readonly #podAttempts = this.#set.histogram(
    "scheduler_pod_scheduling_attempts",
    "Number of attempts that it took to schedule a pod.",
    exponentialBuckets(1, 2, 5),
  );
  readonly #extensionPoints = this.#set.histogram(
    "scheduler_framework_extension_point_duration_seconds",
    "Seconds that the plugins of an extension point took for a pod. Filter includes scoring.",
    exponentialBuckets(0.0001, 2, 12),
  );
  /** By profile, extension point and status. Formatting the labels for each pod would be slow. */
  readonly #extensionSeries: Record<string, Record<string, Record<string, Series>>> =
    Object.create(null);
  readonly #resizes: ReturnType<typeof resizeMetrics> | undefined;
  readonly #groups: ReturnType<typeof groupMetrics> | undefined;

  constructor(gates: FeatureGates, sources: MetricSources) {
    this.#gates = gates;
    this.#sources = sources;
    this.#resizes = gates.enabled("InPlacePodVerticalScalingSchedulerPreemption")
      ? resizeMetrics(this.#set)
      : undefined;
    this.#groups = hasPodGroups(gates) ? groupMetrics(this.#set) : undefined;
    this.native = enableNativeHistograms(gates, this.#set, this.requests);
  }

  /**
   * Records a scheduling attempt. `ms` is the time from the start of the scheduling cycle to its
   * result.
   */
  observeAttempt(profile: string, result: Result, ms: number): void {
    const labels = { profile, result };
    this.#attempts.inc(1, labels);
    this.#attemptDuration.observe(ms / 1000, labels);
  }
  /**
   * Records the algorithm latency of a batch of `pods` pods, as one observation of `ms` per pod.
   */
  observeAlgorithmLatency(ms: number, pods: number): void {
    this.#algorithm.observe(ms / 1000, {}, pods);
  }
  /** Records a scheduled pod. `ms` is the time since the pod first entered the queue. */
  observePodScheduled(ms: number, attempts: number): void {
    this.#podDuration.observe(ms / 1000, { attempts: String(Math.min(attempts, 16)) });
    this.#podAttempts.observe(attempts, "");
  }
  /** Records `pods` runs of an extension point, which took `ms` each. */
  observeExtensionPoint(
    profile: string,
    point: ExtensionPoint,
    status: ExtensionStatus,
    ms: number,
    pods = 1,
  ): void {
    this.#extensionSeries[profile] ??= {};
    const byPoint = this.#extensionSeries[profile];
    byPoint[point] ??= {};
    const byStatus = byPoint[point];
    byStatus[status] ??= this.#extensionPoints.series({ extension_point: point, profile, status });
    byStatus[status].observe(ms / 1000, pods);
  }
  /** Records an attempt at preemption that found no victims. */
  observeFailedPreemption(): void {
    this.#preemptions.inc();
  }
  observePreemption(victims: number): void {
    this.#preemptions.inc();
    this.#victims.observe(victims);
  }
  observeResizeAlgorithmLatency(ms: number): void {
    this.#resizes?.algorithmLatency.observe(ms / 1000);
  }
  /** `victims` is undefined for an attempt that found none. */
  observeResizePreemption(victims: number | undefined): void {
    this.#resizes?.preemptions.inc();
    if (victims !== undefined) this.#resizes?.victims.observe(victims);
  }
  observeGroupAttempt(profile: string, result: GroupResult, ms: number): void {
    this.#groups?.attempts.inc(1, { profile, result });
    this.#groups?.attemptDuration.observe(ms / 1000, { profile, result });
  }
  observeGroupAlgorithmLatency(ms: number): void {
    this.#groups?.algorithmLatency.observe(ms / 1000);
  }
  setPendingPods(counts: Record<"active" | "backoff" | "unschedulable" | "gated", number>): void {
    for (const [queue, n] of Object.entries(counts)) this.#pending.set(n, { queue });
  }
  text(): string {
    this.setPendingPods(this.#sources.queue().counts);
    // As upstream, metrics without labels exist before their first observation.
    this.#preemptions.inc(0);
    for (const histogram of [this.#victims, this.#podAttempts, this.#algorithm]) histogram.series();
    this.#groups?.algorithmLatency.series();
    return (
      this.#set.text() +
      queueMetrics(this.#sources.queue(), this.#gates) +
      (this.#sources.kernel ? kernelMetrics(this.#sources.kernel) : "") +
      this.requests.text() +
      componentMetrics(this.#gates)
    );
  }
  /** The body of /metrics/resources. */
  resourcesText(): string {
    return podResourceMetrics(this.#sources.pods());
  }
}
