// The metrics of the controllers and admission plugins that run inside the API server.
import { WorkQueueMetrics } from "../../client/queue-metrics.ts";
import { MetricSet } from "../../platform/metrics.ts";
import { AdmissionMetrics } from "./admission-metrics.ts";

export class ControllerMetrics {
  readonly #set = new MetricSet();
  readonly admission = new AdmissionMetrics();
  readonly queues = new WorkQueueMetrics();
  readonly unavailableApiServices = this.#set.counter(
    "aggregator_unavailable_apiservice_total",
    "Number of times that an APIService became unavailable, by name and reason.",
  );

  text(): string {
    return this.queues.text() + this.admission.text() + this.#set.text();
  }
}
