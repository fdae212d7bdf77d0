// /metrics of kube-controller-manager.

import { componentMetrics, enableNativeHistograms } from "../api/features/component-metrics.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import { WorkQueueMetrics } from "../client/queue-metrics.ts";
import { RestClientMetrics } from "../client/request-metrics.ts";
import type { Histogram } from "../platform/metrics.ts";
import { ControllerMetrics } from "./framework/metrics.ts";

export class Metrics {
  readonly queues = new WorkQueueMetrics();
  readonly controllers = new ControllerMetrics();
  readonly requests = new RestClientMetrics();
  readonly native: readonly Histogram[] | undefined;
  readonly #gates: FeatureGates;

  constructor(gates: FeatureGates) {
    this.#gates = gates;
    this.native = enableNativeHistograms(gates, this.queues, this.controllers, this.requests);
  }

  text(): string {
    const sources = [this.queues, this.controllers, this.requests];
    return sources.map((source) => source.text()).join("") + componentMetrics(this.#gates);
  }
}
