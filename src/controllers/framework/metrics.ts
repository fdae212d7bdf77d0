// The metrics of single controllers, under upstream's names.
import { exponentialBuckets, MetricSet } from "../../platform/metrics.ts";

export class ControllerMetrics {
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

  text(): string {
    this.cronJobSkew.series();
    return this.#set.text();
  }
}
