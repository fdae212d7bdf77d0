// /metrics of kube-controller-manager.

import { componentMetrics, nativeHistograms } from "../api/features/component-metrics.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import { QueueMeter } from "../client/queue-metrics.ts";
import { RequestMeter } from "../client/request-metrics.ts";
import type { Histogram } from "../platform/metrics.ts";

export class Metrics {
  readonly queues = new QueueMeter();
  readonly requests = new RequestMeter();
  readonly native: readonly Histogram[] | undefined;
  readonly #gates: FeatureGates;

  constructor(gates: FeatureGates) {
    this.#gates = gates;
    this.native = nativeHistograms(gates, this.queues, this.requests);
  }

  text(): string {
    return this.queues.text() + this.requests.text() + componentMetrics(this.#gates);
  }
}
