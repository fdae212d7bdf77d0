import { labelText, MetricSet } from "../../platform/metrics.ts";
import type { PriorityLevelState } from "./level.ts";

const PREFIX = "apiserver_flowcontrol";
const waits = [0, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30];

/** The labels of one flow's series. They are formatted once, and not for each request. */
export interface FlowLabels {
  readonly flow: string;
  readonly executed: string;
  readonly timedOut: string;
  readonly regular: string;
  readonly watch: string;
}

export function flowLabels(level: string, schema: string): FlowLabels {
  const flow = labelText({ priority_level: level, flow_schema: schema });
  return {
    flow,
    executed: `execute="true",${flow}`,
    timedOut: `execute="false",${flow}`,
    regular: `${flow},type="regular"`,
    watch: `${flow},type="watch"`,
  };
}

/** Flow control metrics, with upstream's names (k8s.io/apiserver/pkg/util/flowcontrol/metrics). */
export class FairnessMetrics {
  /** The fraction of its target that an unconstrained level gets. */
  fairFraction = 0;
  readonly #set = new MetricSet();
  readonly histograms = this.#set.histograms;
  readonly #dispatched = this.#set.counter(
    `${PREFIX}_dispatched_requests_total`,
    "Number of requests that began executing.",
  );
  readonly #rejected = this.#set.counter(
    `${PREFIX}_rejected_requests_total`,
    "Number of requests rejected by API Priority and Fairness, by reason.",
  );
  readonly #waits = this.#set.histogram(
    `${PREFIX}_request_wait_duration_seconds`,
    "Time in seconds that requests waited in a queue.",
    waits,
  );
  readonly #executionSeconds = this.#set.histogram(
    `${PREFIX}_request_execution_seconds`,
    "Time in seconds that requests spent executing.",
    waits,
  );
  readonly #fairFractionGauge = this.#set.gauge(
    `${PREFIX}_seat_fair_frac`,
    "Fraction of its target seats that each priority level gets, within its bounds.",
  );
  readonly #queued = this.#set.gauge(
    `${PREFIX}_current_inqueue_requests`,
    "Number of requests waiting in queues.",
  );
  readonly #queuedSeats = this.#set.gauge(
    `${PREFIX}_current_inqueue_seats`,
    "Number of seats that queued requests are waiting for.",
  );
  readonly #executing = this.#set.gauge(
    `${PREFIX}_current_executing_requests`,
    "Number of requests currently executing.",
  );
  readonly #executingSeats = this.#set.gauge(
    `${PREFIX}_current_executing_seats`,
    "Number of seats occupied by executing requests.",
  );
  readonly #gauges = (
    [
      [
        "nominal_limit_seats",
        "Nominal number of seats of the priority level, from its share.",
        (l) => l.nominalSeats,
      ],
      [
        "lower_limit_seats",
        "Lower bound on the number of seats of the priority level.",
        (l) => l.lowerBound,
      ],
      [
        "upper_limit_seats",
        "Upper bound on the number of seats of the priority level, including borrowed ones.",
        (l) => l.upperBound,
      ],
      [
        "current_limit_seats",
        "Current number of seats that the priority level may use.",
        (l) => (Number.isFinite(l.queues.limit) ? l.queues.limit : l.demand.stats.highWatermark),
      ],
      [
        "demand_seats_high_watermark",
        "Highest seat demand in the last adjustment period.",
        (l) => l.demand.stats.highWatermark,
      ],
      [
        "demand_seats_average",
        "Average seat demand in the last adjustment period.",
        (l) => l.demand.stats.average,
      ],
      [
        "demand_seats_stdev",
        "Standard deviation of seat demand in the last adjustment period.",
        (l) => l.demand.stats.deviation,
      ],
      ["demand_seats_smoothed", "Smoothed seat demand.", (l) => l.demand.stats.smoothed],
    ] as const satisfies [string, string, (l: PriorityLevelState) => number][]
  ).map(([name, help, value]) => ({ gauge: this.#set.gauge(`${PREFIX}_${name}`, help), value }));

  /**
   * @param change 1 when a request enters a queue, -1 when it leaves it, and 0 for one that does
   *   not wait
   */
  addQueued(labels: FlowLabels, seats: number, change: number): void {
    this.#queued.inc(change, labels.flow);
    this.#queuedSeats.inc(change * seats, labels.flow);
  }

  addExecuting(labels: FlowLabels, seats: number, change: 1 | -1): void {
    this.#executing.inc(change, labels.flow);
    this.#executingSeats.inc(change * seats, labels.flow);
  }

  /** @param execute false if the request timed out in the queue */
  observeWait(labels: FlowLabels, seconds: number, execute: boolean): void {
    if (execute) this.#dispatched.inc(1, labels.flow);
    this.#waits.observe(seconds, execute ? labels.executed : labels.timedOut);
  }

  observeExecution(labels: FlowLabels, seconds: number, isWatch: boolean): void {
    this.#executionSeconds.observe(seconds, isWatch ? labels.watch : labels.regular);
  }

  recordRejection(labels: FlowLabels, reason: string): void {
    this.#rejected.inc(1, `${labels.flow},${labelText({ reason })}`);
  }

  text(levels: Iterable<PriorityLevelState>): string {
    this.#fairFractionGauge.set(this.fairFraction);
    for (const level of levels)
      for (const { gauge, value } of this.#gauges)
        gauge.set(value(level), { priority_level: level.name });
    return this.#set.text();
  }
}
