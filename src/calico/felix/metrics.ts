// Felix's metrics, under upstream's names.
import { exponentialBuckets, MetricSet } from "../../platform/metrics.ts";
import { Graph } from "./graph/graph.ts";

export class Metrics {
  readonly #set = new MetricSet();
  readonly #endpoints = this.#set.gauge(
    "felix_active_local_endpoints",
    "Number of active endpoints on this host.",
  );
  readonly #policies = this.#set.gauge(
    "felix_active_local_policies",
    "Number of active policies on this host.",
  );
  readonly #selectors = this.#set.gauge(
    "felix_active_local_selectors",
    "Number of active selectors on this host.",
  );
  readonly #allPolicies = this.#set.gauge(
    "felix_cluster_num_policies",
    "Total number of policies in the cluster.",
  );
  readonly #allEndpoints = this.#set.gauge(
    "felix_cluster_num_workload_endpoints",
    "Total number of workload endpoints cluster-wide.",
  );
  readonly #tiers = this.#set.gauge(
    "felix_cluster_num_tiers",
    "Total number of policy tiers in the cluster.",
  );
  readonly #graphUpdateTime = this.#set.histogram(
    "felix_calc_graph_update_time_seconds",
    "Seconds to update calculation graph for each datastore OnUpdate call.",
    exponentialBuckets(0.0001, 4, 8),
  );
  readonly #applyTime = this.#set.histogram(
    "felix_int_dataplane_apply_time_seconds",
    "Time in seconds that it took to apply a dataplane update.",
    exponentialBuckets(0.001, 2, 14),
  );
  readonly #failures = this.#set.counter(
    "felix_int_dataplane_failures",
    "Number of times dataplane updates failed and will be retried.",
  );
  readonly #resyncs = this.#set.counter(
    "kubun_felix_drift_repairs_total",
    "Number of times the nftables tables were recreated because they differed from what had been applied",
  );
  readonly #terminatedFlows = this.#set.counter(
    "kubun_felix_ended_flows_total",
    "Number of connections terminated because policies no longer allow them",
  );

  /** @param seconds the duration of the graph update */
  recordGraphUpdate(seconds: number, graph: Graph): void {
    this.#graphUpdateTime.observe(seconds);
    this.#setCounts(graph);
  }
  /** Without anything to enforce, Felix has no graph. */
  recordIdle(): void {
    this.#setCounts(new Graph());
  }
  #setCounts({ counts }: Graph): void {
    this.#endpoints.set(counts.endpoints);
    this.#policies.set(counts.activePolicies);
    this.#selectors.set(counts.selectors);
    this.#allPolicies.set(counts.policies);
    this.#allEndpoints.set(counts.workloads);
    this.#tiers.set(counts.tiers);
  }
  recordApply(seconds: number): void {
    this.#applyTime.observe(seconds);
  }
  recordApplyFailure(): void {
    this.#failures.inc();
  }
  recordDriftRepair(): void {
    this.#resyncs.inc();
  }
  recordTerminatedFlows(n: number): void {
    this.#terminatedFlows.inc(n);
  }
  text(): string {
    return this.#set.text();
  }
}
