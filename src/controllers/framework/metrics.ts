// The metrics of single controllers, under upstream's names.
import { exponentialBuckets, MetricSet } from "../../platform/metrics.ts";

const storageBuckets = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600];

export class ControllerMetrics {
  /** Those of running controllers that read their values at each scrape. */
  readonly collectors = new Set<() => string>();
  readonly #set = new MetricSet();
  readonly histograms = this.#set.histograms;
  readonly jobSyncs = this.#set.counter(
    "job_controller_job_syncs_total",
    "Syncs of Jobs, by completion mode, result and action.",
  );
  readonly jobSyncDuration = this.#set.histogram(
    "job_controller_job_sync_duration_seconds",
    "Seconds to sync a Job, by completion mode, result and action.",
    exponentialBuckets(0.004, 2, 15),
  );
  readonly jobsFinished = this.#set.counter(
    "job_controller_jobs_finished_total",
    "Jobs that have finished, by completion mode, result and reason.",
  );
  readonly jobPodsFinished = this.#set.counter(
    "job_controller_job_pods_finished_total",
    "Finished pods that their Job's status has counted, by completion mode and result.",
  );
  readonly cronJobSkew = this.#set.histogram(
    "cronjob_controller_job_creation_skew_duration_seconds",
    "Seconds from the scheduled time of a CronJob until its Job was created.",
    exponentialBuckets(1, 2, 10),
  );
  readonly nodeEvictions = this.#set.counter(
    "node_collector_evictions_total",
    "Nodes that were tainted so that their pods are evicted, by zone.",
  );
  readonly volumeOperations = this.#set.histogram(
    "volume_operation_total_seconds",
    "Seconds from the request until a volume was provisioned or deleted, by plugin.",
    storageBuckets,
  );
  readonly attachOperations = this.#set.histogram(
    "storage_operation_duration_seconds",
    "Seconds to attach or detach a volume, by plugin and status.",
    storageBuckets,
  );

  text(): string {
    this.cronJobSkew.series();
    return this.#set.text() + Array.from(this.collectors, (collect) => collect()).join("");
  }
}
