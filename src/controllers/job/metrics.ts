// Records the Job controller's work in upstream's metrics.
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import type { ControllerMetrics } from "../framework/metrics.ts";
import type { JobPlan } from "./core.ts";

/** `reconciling` waits for the cache to show earlier writes, and `tracking` only counts pods. */
export type SyncAction = "reconciling" | "tracking" | "pods_created" | "pods_deleted";

const modeOf = ({ spec }: batchV1.Job): string => spec.completionMode ?? "NonIndexed";

/** The pods that a failed Job deletes count as tracking, as upstream. */
export function actionOf({ create, removeUncounted }: JobPlan): SyncAction {
  if (removeUncounted.length > 0) return "pods_deleted";
  return create.length > 0 ? "pods_created" : "tracking";
}

export function recordSync(
  metrics: ControllerMetrics | undefined,
  job: batchV1.Job,
  outcome: { action: SyncAction; result: "success" | "error" },
  seconds: number,
): void {
  const labels = { ...outcome, completion_mode: modeOf(job) };
  metrics?.jobSyncs.inc(1, labels);
  metrics?.jobSyncDuration.observe(seconds, labels);
}

/** Call it once the plan's status is stored, so that a retry counts nothing twice. */
export function recordStatus(
  metrics: ControllerMetrics | undefined,
  job: batchV1.Job,
  { status, finishedCondition: finished }: JobPlan,
): void {
  const completion_mode = modeOf(job);
  for (const result of ["succeeded", "failed"] as const) {
    // An Indexed Job that is scaled down loses succeeded pods.
    const added = Math.max(0, (status[result] ?? 0) - (job.status?.[result] ?? 0));
    metrics?.jobPodsFinished.inc(added, { completion_mode, result });
  }
  if (!finished) return;
  const result = finished.type === "Complete" ? "succeeded" : "failed";
  metrics?.jobsFinished.inc(1, { completion_mode, reason: finished.reason ?? "", result });
}
