// /metrics of kube-controller-manager.

import { componentMetrics, enableNativeHistograms } from "../api/features/component-metrics.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import { WorkQueueMetrics } from "../client/queue-metrics.ts";
import { RestClientMetrics } from "../client/request-metrics.ts";
import type { Histogram } from "../platform/metrics.ts";

export class Metrics {
  readonly queues = new WorkQueueMetrics();
  readonly requests = new RestClientMetrics();
  readonly native: readonly Histogram[] | undefined;
  readonly #gates: FeatureGates;

  constructor(gates: FeatureGates) {
    this.#gates = gates;
    this.native = enableNativeHistograms(gates, this.queues, this.requests);
  }

  text(): string {
    return this.queues.text() + this.requests.text() + componentMetrics(this.#gates);
  }
}
