// An operator's metrics, with the names, labels and buckets of controller-runtime.
import { exponentialBuckets, MetricSet } from "../../platform/metrics.ts";
import type { Webhook } from "../installation.ts";
import type { QueueMetrics } from "../workqueue.ts";

export type ReconcileResult = "success" | "error" | "requeue" | "requeue_after";

interface ConversionAnswer {
  response: { result?: { status: string } };
}

const reconcileBuckets = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.15, 0.2, 0.25, 0.3, 0.35, 0.4, 0.45, 0.5, 0.6, 0.7, 0.8, 0.9, 1,
  1.25, 1.5, 1.75, 2, 2.5, 3, 3.5, 4, 4.5, 5, 6, 7, 8, 9, 10, 15, 20, 25, 30, 40, 50, 60,
];
const decades = exponentialBuckets(1e-8, 10, 12).map((bound) => Number(bound.toPrecision(1)));

/** What a controller reports. Durations are in milliseconds. */
export interface ControllerMetrics {
  readonly queue: QueueMetrics;
  reconciled(result: ReconcileResult, duration: number): void;
  timedOut(): void;
  /** Sets the gauges from the ages of the running reconciles. */
  running(ages: readonly number[]): void;
}

export class OperatorMetrics {
  readonly set = new MetricSet();
  readonly leader = this.set.gauge("leader_election_master_status", "1 if this replica leads.");
  readonly #total = this.#counter("reconcile_total", "Reconciles by result.");
  readonly #errors = this.#counter("reconcile_errors_total", "Failed reconciles.");
  readonly #timeouts = this.#counter("reconcile_timeouts_total", "Reconciles that timed out.");
  /** Every error is retried, and none is a panic. */
  readonly #alwaysZero = [
    this.#counter("terminal_reconcile_errors_total", "Errors that are not retried."),
    this.#counter("reconcile_panics_total", "Reconciles that panicked."),
  ];
  readonly #time = this.set.histogram(
    "controller_runtime_reconcile_time_seconds",
    "The duration of reconciles.",
    reconcileBuckets,
  );
  readonly #workers = this.#gauge("max_concurrent_reconciles", "The number of workers.");
  readonly #active = this.#gauge("active_workers", "The number of running reconciles.");
  readonly #requests = this.#counter("webhook_requests_total", "Webhook calls by status code.");
  readonly #inFlight = this.#gauge("webhook_requests_in_flight", "Running webhook calls.");
  readonly #latency = this.set.histogram(
    "controller_runtime_webhook_latency_seconds",
    "The duration of webhook calls.",
    decades,
  );
  readonly #conversionFailures = this.set.counter(
    "operator_conversion_failures_total",
    "Conversion requests that failed.",
  );
  readonly #adds = this.set.counter("workqueue_adds_total", "Objects that were queued.");
  readonly #retries = this.set.counter("workqueue_retries_total", "Retries that were queued.");
  readonly #depth = this.set.gauge("workqueue_depth", "Objects that wait for a worker.");
  readonly #wait = this.set.histogram(
    "workqueue_queue_duration_seconds",
    "How long objects wait for a worker.",
    decades,
  );
  readonly #work = this.set.histogram(
    "workqueue_work_duration_seconds",
    "How long a worker takes for an object.",
    decades,
  );
  readonly #unfinished = this.set.gauge(
    "workqueue_unfinished_work_seconds",
    "The sum of the ages of the running reconciles.",
  );
  readonly #longest = this.set.gauge(
    "workqueue_longest_running_processor_seconds",
    "The age of the oldest running reconcile.",
  );

  /** Every series starts at zero, so that a dashboard finds it before the first reconcile. */
  controller(controller: string, workers: number): ControllerMetrics {
    const own = { controller };
    const queue = { controller, name: controller };
    for (const result of ["error", "requeue", "requeue_after", "success"])
      this.#total.inc(0, { controller, result });
    for (const metric of [this.#errors, this.#timeouts, ...this.#alwaysZero]) metric.inc(0, own);
    for (const metric of [this.#adds, this.#retries, this.#depth]) metric.inc(0, queue);
    this.#workers.set(workers, own);
    const time = this.#time.series(own);
    const wait = this.#wait.series(queue);
    const work = this.#work.series(queue);
    return {
      queue: {
        add: () => this.#adds.inc(1, queue),
        retry: () => this.#retries.inc(1, queue),
        depth: (_, length) => this.#depth.set(length, queue),
        latency: (_, ms) => wait.observe(ms / 1000),
        duration: (_, ms) => work.observe(ms / 1000),
      },
      reconciled: (result, duration) => {
        this.#total.inc(1, { controller, result });
        if (result === "error") this.#errors.inc(1, own);
        time.observe(duration / 1000);
      },
      timedOut: () => this.#timeouts.inc(1, own),
      running: (ages) => {
        this.#active.set(ages.length, own);
        this.#unfinished.set(ages.reduce((sum, age) => sum + age, 0) / 1000, queue);
        this.#longest.set(Math.max(0, ...ages) / 1000, queue);
      },
    };
  }

  /** Calls a webhook, and counts the call. */
  async measure(webhook: string, answer: () => ReturnType<Webhook>): ReturnType<Webhook> {
    let code = "400";
    this.#inFlight.inc(1, { webhook });
    try {
      const response = await this.#latency.time({ webhook }, answer);
      code = "200";
      // A failed conversion is an answer too, so the status code does not show it.
      const { result } = (response as ConversionAnswer).response;
      if (result) this.#conversionFailures.inc(result.status === "Success" ? 0 : 1, { webhook });
      return response;
    } finally {
      this.#inFlight.inc(-1, { webhook });
      this.#requests.inc(1, { code, webhook });
    }
  }

  #counter(name: string, help: string) {
    return this.set.counter(`controller_runtime_${name}`, help);
  }

  #gauge(name: string, help: string) {
    return this.set.gauge(`controller_runtime_${name}`, help);
  }
}
