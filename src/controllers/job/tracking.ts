// Counts a Job's succeeded and failed pods exactly once. A pod keeps its finalizer until the status
// records its index, or its UID in uncountedTerminatedPods (k8s.io/kubernetes/pkg/controller/job,
// trackJobStatusAndRemoveFinalizers).
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isActive } from "../../api/rules/pods.ts";
import { finishedAt } from "./backoff.ts";
import { formatIndexes, getCompletionIndex, parseIndexes } from "./indexes.ts";
import { isPodFailed, matchPodFailurePolicy } from "./policies.ts";
import { TRACKING_FINALIZER } from "./template.ts";

export const hasTrackingFinalizer = (pod: coreV1.Pod) =>
  pod.metadata.finalizers?.includes(TRACKING_FINALIZER) ?? false;

/** Limits the size of the status. */
const MAX_UNCOUNTED_PODS = 500;

const FAILURE_COUNT = "batch.kubernetes.io/job-index-failure-count";
const IGNORED_COUNT = "batch.kubernetes.io/job-index-ignored-failure-count";
const parseCount = (pod: coreV1.Pod, annotation: string) => {
  const text = pod.metadata.annotations?.[annotation] ?? "";
  return /^\d{1,9}$/.test(text) ? Number(text) : 0;
};

export interface PodCounts {
  /**
   * `succeeded` and `failed` include the pods in uncountedTerminatedPods, and the pods that have
   * finished since the last sync.
   */
  succeeded: number;
  failed: number;
  completed: ReadonlySet<number>;
  /** Indexes that have failed permanently. Empty without backoffLimitPerIndex. */
  failedIndexes: ReadonlySet<number>;
  /**
   * The last failed pod of each index. It is kept until its replacement has inherited the failure
   * count.
   */
  delayedDeletion: ReadonlyMap<number, coreV1.Pod>;
  newlySucceeded: coreV1.Pod[];
  newlyFailed: coreV1.Pod[];
  /** Pods whose tracking finalizer can be removed. */
  removeFinalizerFrom: coreV1.Pod[];
  status: Pick<
    batchV1.JobStatus,
    "succeeded" | "failed" | "completedIndexes" | "failedIndexes" | "uncountedTerminatedPods"
  >;
}

/** @param target The Job's interim condition, if its outcome is decided. */
export function trackJobStatus(
  job: batchV1.Job,
  pods: readonly coreV1.Pod[],
  target?: "SuccessCriteriaMet" | "FailureTarget",
): PodCounts {
  const { status = {}, spec } = job;
  const indexed = spec.completionMode === "Indexed";
  const completions = spec.completions ?? 0;
  const tracked = new Map(pods.filter(hasTrackingFinalizer).map((p) => [p.metadata.uid ?? "", p]));
  const removeFinalizerFrom: coreV1.Pod[] = [];
  const counted = { succeeded: status.succeeded ?? 0, failed: status.failed ?? 0 };
  const uncounted = { succeeded: [] as string[], failed: [] as string[] };
  for (const kind of ["succeeded", "failed"] as const) {
    for (const uid of status.uncountedTerminatedPods?.[kind] ?? []) {
      const pod = tracked.get(uid);
      tracked.delete(uid);
      if (!pod) counted[kind]++;
      else {
        removeFinalizerFrom.push(pod);
        uncounted[kind].push(uid);
      }
    }
  }
  const before = {
    succeeded: counted.succeeded + uncounted.succeeded.length,
    failed: counted.failed + uncounted.failed.length,
  };

  const storedIndexes = new Set(indexed ? parseIndexes(status.completedIndexes, completions) : []);
  const completed = new Set(storedIndexes);
  const found = { newlySucceeded: [] as coreV1.Pod[], newlyFailed: [] as coreV1.Pod[] };
  const isUncountedFull = () =>
    uncounted.succeeded.length + uncounted.failed.length >= MAX_UNCOUNTED_PODS;
  const failedPods: coreV1.Pod[] = [];
  for (const [uid, pod] of tracked) {
    const index = indexed ? getCompletionIndex(pod, completions) : undefined;
    if (pod.status?.phase === "Succeeded") {
      if (indexed && (index === undefined || storedIndexes.has(index)))
        removeFinalizerFrom.push(pod);
      else {
        found.newlySucceeded.push(pod);
        if (index !== undefined) completed.add(index);
        else if (!isUncountedFull()) uncounted.succeeded.push(uid);
      }
    } else if (isPodFailed(job, pod) || target === "FailureTarget") {
      if (indexed && index === undefined) removeFinalizerFrom.push(pod);
      else failedPods.push(pod);
    } else if (job.metadata.deletionTimestamp || (target && !isActive(pod)))
      removeFinalizerFrom.push(pod);
  }

  const perIndex = spec.backoffLimitPerIndex;
  const failedIndexes = new Set(
    perIndex === undefined ? [] : parseIndexes(status.failedIndexes, completions),
  );
  const matches = failedPods.map((pod) => ({ pod, ...matchPodFailurePolicy(job, pod) }));
  if (perIndex !== undefined)
    for (const { pod, action, countsAsFailure } of matches)
      if (
        isPodFailed(job, pod) &&
        (action === "FailIndex" || (countsAsFailure && parseCount(pod, FAILURE_COUNT) >= perIndex))
      )
        failedIndexes.add(getCompletionIndex(pod, completions)!);
  const needNoReplacement = () =>
    new Set([
      ...completed,
      ...failedIndexes,
      ...pods.filter(isActive).map((p) => getCompletionIndex(p, completions)),
    ]);
  // A Job that is being deleted replaces no pod, and a foreground deletion waits for all of them.
  const delayedDeletion =
    perIndex === undefined || target || job.metadata.deletionTimestamp
      ? new Map<number, coreV1.Pod>()
      : podsWithDelayedDeletionPerIndex(failedPods, completions, needNoReplacement());
  const delayedPods = new Set(delayedDeletion.values());
  for (const { pod, countsAsFailure } of matches) {
    if (isPodFailed(job, pod)) found.newlyFailed.push(pod);
    if (delayedPods.has(pod)) continue;
    if (!countsAsFailure) removeFinalizerFrom.push(pod);
    else if (!isUncountedFull()) uncounted.failed.push(pod.metadata.uid ?? "");
  }

  const succeeded = indexed ? completed.size : counted.succeeded;
  return {
    succeeded: indexed ? completed.size : before.succeeded + found.newlySucceeded.length,
    failed: before.failed + matches.filter((v) => v.countsAsFailure).length,
    completed,
    failedIndexes,
    delayedDeletion,
    ...found,
    removeFinalizerFrom,
    status: {
      ...(succeeded ? { succeeded } : {}),
      ...(counted.failed ? { failed: counted.failed } : {}),
      ...(completed.size > 0 ? { completedIndexes: formatIndexes(completed) } : {}),
      ...(perIndex === undefined ? {} : { failedIndexes: formatIndexes(failedIndexes) }),
      uncountedTerminatedPods: {
        ...(uncounted.succeeded.length > 0 ? { succeeded: uncounted.succeeded } : {}),
        ...(uncounted.failed.length > 0 ? { failed: uncounted.failed } : {}),
      },
    },
  };
}

/** The last failed pod of each index that needs a replacement. */
function podsWithDelayedDeletionPerIndex(
  failedPods: readonly coreV1.Pod[],
  completions: number,
  needNoReplacement: ReadonlySet<number | undefined>,
): Map<number, coreV1.Pod> {
  const last = new Map<number, coreV1.Pod>();
  for (const pod of failedPods) {
    const index = getCompletionIndex(pod, completions)!;
    if (needNoReplacement.has(index)) continue;
    const other = last.get(index);
    if (
      !other ||
      absoluteFailureCount(other) < absoluteFailureCount(pod) ||
      (absoluteFailureCount(other) === absoluteFailureCount(pod) &&
        finishedAt(other) <= finishedAt(pod))
    )
      last.set(index, pod);
  }
  return last;
}

/** How often the index failed before this pod, including ignored failures. */
export const absoluteFailureCount = (pod: coreV1.Pod) =>
  parseCount(pod, FAILURE_COUNT) + parseCount(pod, IGNORED_COUNT);

/** The annotations that pass an index's failure counts to the replacement of `before`. */
export function failureAnnotations(
  job: batchV1.Job,
  before: coreV1.Pod | undefined,
): Record<string, string> {
  if (job.spec.backoffLimitPerIndex === undefined) return {};
  if (!before) return { [FAILURE_COUNT]: "0" };
  const { countsAsFailure } = matchPodFailurePolicy(job, before);
  const ignored = parseCount(before, IGNORED_COUNT) + (countsAsFailure ? 0 : 1);
  return {
    [FAILURE_COUNT]: String(parseCount(before, FAILURE_COUNT) + (countsAsFailure ? 1 : 0)),
    ...(ignored > 0 ? { [IGNORED_COUNT]: String(ignored) } : {}),
  };
}
