// /metrics of kube-controller-manager.
import { componentMetrics } from "../api/features/component-metrics.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import { QueueMeter } from "../client/queue-metrics.ts";
import { RequestMeter } from "../client/request-metrics.ts";

export class Metrics {
  readonly queues = new QueueMeter();
  readonly requests = new RequestMeter();
  readonly #gates: FeatureGates;

  constructor(gates: FeatureGates) {
    this.#gates = gates;
  }

  text(): string {
    return this.queues.text() + this.requests.text() + componentMetrics(this.#gates);
  }
}
