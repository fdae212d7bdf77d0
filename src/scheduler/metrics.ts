// The scheduler's metrics, under upstream's names.
import { componentMetrics, enableNativeHistograms } from "../api/features/component-metrics.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import { RestClientMetrics } from "../client/request-metrics.ts";
import { exponentialBuckets, type Histogram, MetricSet } from "../platform/metrics.ts";

type Result = "scheduled" | "unschedulable" | "error";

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

export class Metrics {
  readonly requests = new RestClientMetrics();
  readonly native: readonly Histogram[] | undefined;
  readonly #gates: FeatureGates;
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
  readonly #resizes: ReturnType<typeof resizeMetrics> | undefined;

  constructor(gates: FeatureGates) {
    this.#gates = gates;
    this.#resizes = gates.enabled("InPlacePodVerticalScalingSchedulerPreemption")
      ? resizeMetrics(this.#set)
      : undefined;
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
  setPendingPods(counts: Record<"active" | "backoff" | "unschedulable" | "gated", number>): void {
    for (const [queue, n] of Object.entries(counts)) this.#pending.set(n, { queue });
  }
  text(): string {
    return this.#set.text() + this.requests.text() + componentMetrics(this.#gates);
  }

  /** @deprecated Use `observeAttempt`. */
  readonly attempt = this.observeAttempt;
  /** @deprecated Use `observeAlgorithmLatency`. */
  readonly algorithm = this.observeAlgorithmLatency;
  /** @deprecated Use `observePodScheduled`. */
  readonly scheduled = this.observePodScheduled;
  /** @deprecated Use `observePreemption`. */
  readonly preempted = this.observePreemption;
  /** @deprecated Use `observeResizeAlgorithmLatency`. */
  readonly resizeAlgorithm = this.observeResizeAlgorithmLatency;
  /** @deprecated Use `observeResizePreemption`. */
  readonly resizePreemption = this.observeResizePreemption;
  /** @deprecated Use `setPendingPods`. */
  readonly pending = this.setPendingPods;
}
