// Metrics of a speaker, with the names that Calico gives them.
import { MetricSet } from "../../platform/metrics.ts";
import type { Bgp } from "./bgp.ts";
import { families } from "./model/family.ts";

const versions = ["4", "6"] as const;

/** Collects the metrics in the Prometheus text format. */
export function bgpMetrics({ speaker, rejectedRouteCount }: Bgp): string {
  const set = new MetricSet();
  const peers = set.gauge("bgp_peers", "Number of BGP peers by session state.");
  const imported = set.gauge("bgp_routes_imported", "Number of routes received from peers.");
  const exported = set.gauge("bgp_routes_exported", "Number of routes advertised to peers.");
  const messages = set.counter("bgp_messages_total", "Number of BGP messages by direction.");
  const selected = set.gauge("bgp_routes_selected", "Number of prefixes with a selected route.");
  const kernel = set.gauge("bgp_kernel_routes", "Number of routes installed in the kernel.");
  const failed = set.gauge(
    "bgp_kernel_routes_refused",
    "Number of routes that the kernel has rejected since the last resync.",
  );
  for (const { peer, received, sent } of [...speaker.neighbors].map((n) => ({
    peer: n.peer,
    received: n.receivedCounts,
    sent: (f: 0 | 1) => n.advertisedCount(f),
  }))) {
    peers.inc(1, { status: peer.state });
    messages.inc(peer.messageCounts.received, { direction: "received" });
    messages.inc(peer.messageCounts.sent, { direction: "sent" });
    for (const family of families) {
      imported.inc(received[family]!, { ip_version: versions[family] });
      exported.inc(sent(family), { ip_version: versions[family] });
    }
  }
  for (const family of families) {
    selected.set(speaker.ribs[family].selectedCount, { ip_version: versions[family] });
    kernel.set(speaker.fibs[family].count, { ip_version: versions[family] });
  }
  failed.set(rejectedRouteCount);
  return set.text();
}
