// /metrics/slis: the results of a component's health checks (KEP-3466).
import { MetricSet } from "./metrics.ts";
import { startTimeMetric } from "./process-metrics.ts";

export class HealthResults {
  readonly #metrics = new MetricSet();
  readonly #last = this.#metrics.gauge(
    "kubernetes_healthcheck",
    "This metric records the result of a single healthcheck.",
  );
  readonly #all = this.#metrics.counter(
    "kubernetes_healthchecks_total",
    "This metric records the results of all healthcheck.",
  );

  /** @param type the endpoint that ran the check: healthz, livez or readyz */
  add(name: string, type: string, isHealthy: boolean): void {
    this.#last.set(isHealthy ? 1 : 0, { name, type });
    this.#all.inc(1, { name, type, status: isHealthy ? "success" : "error" });
  }

  text(): string {
    return this.#metrics.text() + startTimeMetric();
  }
}
