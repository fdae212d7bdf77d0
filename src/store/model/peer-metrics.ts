// Metrics of rare peer events. Byte counts are plain fields in PeerLink and
// MemberMetrics.peerReceived.
import {
  exponentialBuckets,
  type Histogram,
  type MetricSet,
  type ScalarMetric,
} from "../../platform/metrics.ts";

interface SnapshotCounts {
  readonly inflights: ScalarMetric;
  readonly success: ScalarMetric;
  readonly failures: ScalarMetric;
  readonly seconds: Histogram;
}

export class PeerMetrics {
  readonly #set: MetricSet;
  readonly #roundTrip: Histogram;
  /** In seconds, by member ID. */
  readonly lastRoundTrip = new Map<bigint, number>();
  readonly receiveFailures: ScalarMetric;
  readonly #sent: SnapshotCounts;
  readonly #received: SnapshotCounts;

  constructor(set: MetricSet) {
    this.#set = set;
    this.#roundTrip = set.histogram(
      "etcd_network_peer_round_trip_time_seconds",
      "Round-Trip-Time histogram between peers",
      exponentialBuckets(0.0001, 2, 16),
    );
    this.receiveFailures = set.counter(
      "etcd_network_peer_received_failures_total",
      "The total number of receive failures from peers.",
    );
    this.#sent = this.#snapshots("send", "sends");
    this.#received = this.#snapshots("receive", "receives");
  }

  observeRoundTrip(id: bigint, seconds: number): void {
    this.#roundTrip.observe(seconds, { To: id.toString(16) });
    this.lastRoundTrip.set(id, seconds);
  }

  /** Measures the sending of a snapshot. */
  measureSnapshotSend<T>(to: bigint, run: () => Promise<T>): Promise<T> {
    return this.#measure(this.#sent, { To: to.toString(16) }, run);
  }

  /** Measures the receiving of a snapshot. */
  measureSnapshotReceive<T>(from: bigint, run: () => Promise<T>): Promise<T> {
    return this.#measure(this.#received, { From: from.toString(16) }, run);
  }

  #snapshots(direction: "send" | "receive", verb: string): SnapshotCounts {
    const name = `etcd_network_snapshot_${direction}`;
    return {
      inflights: this.#set.gauge(
        `${name}_inflights_total`,
        `Total number of inflight snapshot ${verb}`,
      ),
      success: this.#set.counter(`${name}_success`, `Total number of successful snapshot ${verb}`),
      failures: this.#set.counter(
        `${name}_failures`,
        `Total number of snapshot ${direction} failures`,
      ),
      seconds: this.#set.histogram(
        `${name}_total_duration_seconds`,
        `Total latency distributions of v3 snapshot ${verb}`,
        exponentialBuckets(0.1, 2, 10),
      ),
    };
  }

  async #measure<T>(
    counts: SnapshotCounts,
    labels: Record<string, string>,
    run: () => Promise<T>,
  ): Promise<T> {
    const start = performance.now();
    counts.inflights.inc(1, labels);
    try {
      const done = await run();
      counts.success.inc(1, labels);
      counts.seconds.observe((performance.now() - start) / 1000, labels);
      return done;
    } catch (error) {
      counts.failures.inc(1, labels);
      throw error;
    } finally {
      counts.inflights.inc(-1, labels);
    }
  }
}
