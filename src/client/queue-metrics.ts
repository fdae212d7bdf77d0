// The workqueue_* metrics of client-go.
import { labelText, MetricSet, type Series } from "../platform/metrics.ts";
import type { QueueMetrics } from "./workqueue.ts";

const bounds = [1e-8, 1e-7, 1e-6, 1e-5, 1e-4, 1e-3, 1e-2, 0.1, 1, 10];

interface Queue {
  readonly labels: string;
  readonly queueDuration: Series;
  readonly workDuration: Series;
  depth: number;
}

export class WorkQueueMetrics implements QueueMetrics {
  readonly #set = new MetricSet();
  readonly histograms = this.#set.histograms;
  readonly #adds = this.#set.counter(
    "workqueue_adds_total",
    "[ALPHA] Total number of adds handled by workqueue",
  );
  readonly #depth = this.#set.gauge("workqueue_depth", "[ALPHA] Current depth of workqueue");
  readonly #retries = this.#set.counter(
    "workqueue_retries_total",
    "[ALPHA] Total number of retries handled by workqueue",
  );
  readonly #wait = this.#set.histogram(
    "workqueue_queue_duration_seconds",
    "[ALPHA] How long in seconds an item stays in workqueue before being requested.",
    bounds,
  );
  readonly #work = this.#set.histogram(
    "workqueue_work_duration_seconds",
    "[ALPHA] How long in seconds processing an item from workqueue takes.",
    bounds,
  );
  readonly #queues = new Map<string, Queue>();

  #queueNamed(name: string): Queue {
    let queue = this.#queues.get(name);
    if (!queue) {
      const labels = labelText({ name });
      queue = {
        labels,
        depth: 0,
        queueDuration: this.#wait.series(labels),
        workDuration: this.#work.series(labels),
      };
      this.#queues.set(name, queue);
      this.#retries.inc(0, labels);
    }
    return queue;
  }

  add(queue: string): void {
    this.#adds.inc(1, this.#queueNamed(queue).labels);
  }
  depth(queue: string, n: number): void {
    this.#queueNamed(queue).depth = n;
  }
  latency(queue: string, ms: number): void {
    this.#queueNamed(queue).queueDuration.observe(ms / 1000);
  }
  duration(queue: string, ms: number): void {
    this.#queueNamed(queue).workDuration.observe(ms / 1000);
  }
  retry(queue: string): void {
    this.#retries.inc(1, this.#queueNamed(queue).labels);
  }

  text(): string {
    for (const [name, { depth }] of this.#queues) this.#depth.set(depth, { name });
    return this.#set.text();
  }
}
