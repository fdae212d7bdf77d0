// The workers' counters as Prometheus metrics.
import * as L from "../../../wasm/overlay/layout.ts";
import { MetricSet } from "../../platform/metrics.ts";

/** Indexed by the counter numbers in wasm/overlay/layout.ts. */
const reasons: readonly (readonly [number, string])[] = [
  [L.MALFORMED, "malformed"],
  [L.CHECKSUM, "checksum"],
  [L.NO_ROUTE, "no_route"],
  [L.TTL_EXCEEDED, "ttl_exceeded"],
  [L.TOO_BIG, "too_big"],
  [L.UNKNOWN_SOURCE, "unknown_source"],
  [L.FOREIGN_SOURCE, "foreign_source"],
  [L.FOREIGN_DESTINATION, "foreign_destination"],
  [L.TRUNCATED, "truncated"],
  [L.SEND_FAILED, "send_failed"],
  [L.WRITE_FAILED, "write_failed"],
];

const directions = [
  [0, "sent"],
  [1, "received"],
] as const;

/** @param count reads a counter of the send (0) or the receive (1) direction */
export function metricsText(count: (worker: 0 | 1, counter: number) => bigint): string {
  const metrics = new MetricSet();
  const packets = metrics.counter(
    "flannel_udp_packets_total",
    "Packets that the WebAssembly kernel has forwarded between this host's pods and other hosts.",
  );
  const bytes = metrics.counter(
    "flannel_udp_bytes_total",
    "Bytes forwarded between this host's pods and other hosts, including IP headers.",
  );
  const dropped = metrics.counter(
    "flannel_udp_dropped_packets_total",
    "Packets dropped, by reason.",
  );
  for (const [worker, direction] of directions) {
    packets.inc(Number(count(worker, L.PACKETS)), { direction });
    bytes.inc(Number(count(worker, L.BYTES)), { direction });
    for (const [number, reason] of reasons)
      dropped.inc(Number(count(worker, L.DROPPED + number)), { direction, reason });
  }
  return metrics.text();
}
