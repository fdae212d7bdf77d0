// The proxy's metrics, under upstream's names.

import { componentMetrics, enableNativeHistograms } from "../api/features/component-metrics.ts";
import type { FeatureGates } from "../api/features/gates.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import type { Family } from "../api/rules/ip.ts";
import { RestClientMetrics } from "../client/request-metrics.ts";
import { staleCacheMetric } from "../client/stale-cache-metric.ts";
import type { KernelCounts, RelayCounts } from "../network/relay/relay.ts";
import { exponentialBuckets, type Histogram, MetricSet } from "../platform/metrics.ts";

const steps = (start: number, width: number, count: number): number[] =>
  Array.from({ length: count }, (_, i) => start + i * width);

export class Metrics {
  readonly requests = new RestClientMetrics();
  readonly native: readonly Histogram[] | undefined;
  readonly #gates: FeatureGates;
  readonly #set = new MetricSet();
  readonly #duration = this.#set.histogram(
    "kubeproxy_sync_proxy_rules_duration_seconds",
    "SyncProxyRules latency in seconds",
    exponentialBuckets(0.001, 2, 15),
  );
  readonly #programming = this.#set.histogram(
    "kubeproxy_network_programming_duration_seconds",
    "In Cluster Network Programming Latency in seconds",
    [0.25, 0.5, ...steps(1, 1, 59), ...steps(60, 5, 12), ...steps(120, 30, 7)],
  );
  readonly #last = this.#set.gauge(
    "kubeproxy_sync_proxy_rules_last_timestamp_seconds",
    "The last time proxy rules were successfully synced",
  );
  readonly #queued = this.#set.gauge(
    "kubeproxy_sync_proxy_rules_last_queued_timestamp_seconds",
    "The last time a sync of proxy rules was queued",
  );
  readonly #serviceChanges = this.#set.counter(
    "kubeproxy_sync_proxy_rules_service_changes_total",
    "Cumulative proxy rules Service changes",
  );
  readonly #endpointChanges = this.#set.counter(
    "kubeproxy_sync_proxy_rules_endpoint_changes_total",
    "Cumulative proxy rules Endpoint changes",
  );
  readonly #failures = this.#set.counter(
    "kubeproxy_sync_proxy_rules_nftables_sync_failures_total",
    "Cumulative proxy nftables sync failures",
  );
  readonly #drift = this.#set.counter(
    "kubun_proxy_drift_repairs_total",
    "Number of times the nftables table or the routes were restored because they differed from what had been applied",
  );
  readonly #conntrack = this.#set.counter(
    "kubeproxy_conntrack_reconciler_deleted_entries_total",
    "Cumulative conntrack flows deleted",
  );
  readonly #listeners = this.#set.gauge(
    "kubeproxy_nftables_localhost_nodeport_listeners",
    "NodePorts that kube-proxy itself listens on at localhost",
  );
  readonly #listenFailures = this.#set.counter(
    "kubeproxy_nftables_localhost_nodeport_listener_creation_failures_total",
    "Failed attempts to listen on a NodePort at localhost",
  );
  readonly #relayed = this.#set.gauge(
    "kubun_proxy_userspace_connections",
    "Open TCP connections and UDP flows of the userspace mode",
  );
  readonly #overLimit = this.#set.counter(
    "kubun_proxy_userspace_over_limit_total",
    "TCP connections that the userspace mode reset because too many were open",
  );
  readonly #tables = this.#set.counter(
    "kubun_proxy_wasm_tables_total",
    "Maglev tables that the WebAssembly kernel has built",
  );
  readonly #picks = this.#set.counter(
    "kubun_proxy_wasm_picks_total",
    "Endpoints that the WebAssembly kernel has picked for connections and flows that kube-proxy relays itself",
  );
  readonly #healthChecks = {
    "/healthz": this.#set.counter(
      "kubeproxy_proxy_healthz_total",
      "Cumulative proxy healthz HTTP status",
    ),
    "/livez": this.#set.counter(
      "kubeproxy_proxy_livez_total",
      "Cumulative proxy livez HTTP status",
    ),
  };
  readonly #apiProblem: () => string | undefined;
  readonly #kernels: (() => KernelCounts)[] = [];
  #relayCounts: (() => RelayCounts) | undefined;
  #countedOverLimit = 0;

  constructor(gates: FeatureGates, apiProblem: () => string | undefined) {
    this.#apiProblem = apiProblem;
    this.#gates = gates;
    this.native = enableNativeHistograms(gates, this.#set, this.requests);
  }

  recordSyncQueued(now: number): void {
    this.#queued.set(now / 1000);
  }
  /** `changed`: when the endpoints of this sync were changed, in milliseconds since the epoch. */
  recordSync(ms: number, now: number, changed: readonly number[]): void {
    this.#duration.observe(ms / 1000);
    this.#last.set(now / 1000);
    for (const at of changed) this.#programming.observe(Math.max(0, now - at) / 1000);
  }
  recordSyncFailure(): void {
    this.#failures.inc();
  }
  recordHealthCheck(path: "/healthz" | "/livez", code: number): void {
    this.#healthChecks[path].inc(1, { code: String(code) });
  }
  recordDriftRepair(): void {
    this.#drift.inc();
  }
  serviceChanged(): void {
    this.#serviceChanges.inc();
  }
  endpointsChanged(): void {
    this.#endpointChanges.inc();
  }
  conntrackDeleted(n: number): void {
    this.#conntrack.inc(n);
  }
  setListenerCount(family: Family, count: number): void {
    this.#listeners.set(count, { ip_family: family });
  }
  listenFailed(family: Family): void {
    this.#listenFailures.inc(1, { ip_family: family });
  }
  /** Reads the relay's counts at each scrape. */
  observeRelay(counts: () => RelayCounts): void {
    this.#relayCounts = counts;
  }
  /** Adds the counts of one instance of the kernel, which are read at each scrape. */
  observeKernel(counts: () => KernelCounts): void {
    this.#kernels.push(counts);
  }
  #readKernels(): void {
    const counts = this.#kernels.map((read) => read());
    this.#tables.set(counts.reduce((sum, { tables }) => sum + tables, 0));
    this.#picks.set(counts.reduce((sum, { picks }) => sum + picks, 0));
  }
  #readRelay({ connections, flows, overLimit }: RelayCounts): void {
    this.#relayed.set(connections, { protocol: "TCP" });
    this.#relayed.set(flows, { protocol: "UDP" });
    this.#overLimit.inc(Math.max(0, overLimit - this.#countedOverLimit));
    this.#countedOverLimit = overLimit;
  }
  text(): string {
    this.#readKernels();
    if (this.#relayCounts) this.#readRelay(this.#relayCounts());
    const stale = staleCacheMetric(this.#apiProblem());
    return this.#set.text() + stale + this.requests.text() + componentMetrics(this.#gates);
  }
}

const TRIGGER_TIME = "endpoints.kubernetes.io/last-change-trigger-time";

/** When the change behind a write happened. An unchanged annotation tells of an older change. */
export function newTriggerTime(
  slice: discoveryV1.EndpointSlice,
  before?: discoveryV1.EndpointSlice,
): number | undefined {
  const [text, previous] = [slice, before].map((s) => s?.metadata.annotations?.[TRIGGER_TIME]);
  const time = Date.parse(text ?? "");
  return Number.isNaN(time) || text === previous ? undefined : time;
}
