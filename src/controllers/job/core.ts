// Decides which pods a Job creates and deletes, and computes its status
// (k8s.io/kubernetes/pkg/controller/job).

import type { FeatureGates } from "../../api/features/gates.ts";
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { isActive, isTerminating } from "../../api/rules/pods.ts";
import { timestamp } from "../../api/rules/time.ts";
import type { PodControlFailure } from "../framework/pod-control.ts";
import { leastAdvancedPods } from "../framework/ranking.ts";
import {
  type BackoffRecord,
  finishedAt,
  getRemainingTime,
  nextBackoff,
  noBackoff,
} from "./backoff.ts";
import { firstPendingIndexes, getCompletionIndex } from "./indexes.ts";
import {
  isPodFailed,
  matchPodFailurePolicy,
  matchSuccessPolicy,
  onlyReplaceFailedPods,
  pastBackoffLimitOnFailure,
} from "./policies.ts";
import { newPod } from "./template.ts";
import {
  absoluteFailureCount,
  failureAnnotations,
  hasTrackingFinalizer,
  type PodCounts,
  trackJobStatus,
} from "./tracking.ts";

type Job = batchV1.Job;
type Condition = batchV1.JobCondition;

export interface JobInput {
  job: Job;
  pods: readonly coreV1.Pod[];
  now: number;
  gates: FeatureGates;
  backoff?: BackoffRecord;
}

export interface JobPlan {
  create: coreV1.Pod[];
  /** Pods to delete that the stored status already records as failed. */
  remove: coreV1.Pod[];
  /** A failed Job's other active pods. The next sync deletes them, once this status is stored. */
  removeNext: coreV1.Pod[];
  /**
   * Unneeded pods to delete. Their finalizer is removed first, so that they do not count as failed.
   */
  removeUncounted: coreV1.Pod[];
  /** Pods whose tracking finalizer can be removed. */
  removeFinalizerFrom: coreV1.Pod[];
  status: batchV1.JobStatus;
  backoff: BackoffRecord;
  /** The terminal condition that this sync added. */
  finishedCondition?: Condition;
  suspended?: boolean;
  requeueAfter?: number;
}

const MAX_POD_CREATE_DELETE_PER_SYNC = 500;

const findTrueCondition = (conditions: readonly Condition[] | undefined, ...types: string[]) =>
  conditions?.find((c) => types.includes(c.type) && c.status === "True");

export const finishedCondition = (job: Job): Condition | undefined =>
  findTrueCondition(job.status?.conditions, "Complete", "Failed");

/** Plans one sync of a Job that has not finished. */
export function reconcileJob({ job, pods, now, backoff = noBackoff, gates }: JobInput): JobPlan {
  const { status: currentStatus = {}, spec } = job;
  const active = pods.filter(isActive);
  let conditions = currentStatus.conditions ?? [];
  const wasSuspended = findTrueCondition(conditions, "Suspended");
  // Suspending stops the timer of activeDeadlineSeconds, and resuming resets it.
  const isDeleted = !!job.metadata.deletionTimestamp;
  const resumed = wasSuspended && !spec.suspend && !isDeleted;
  let startTime = currentStatus.startTime ?? (spec.suspend ? undefined : timestamp(now));
  let target =
    findTrueCondition(conditions, "SuccessCriteriaMet") ??
    findTrueCondition(conditions, "FailureTarget");
  let counts = trackJobStatus(job, pods, targetType(target));
  const plan: JobPlan = {
    create: [],
    remove: [],
    removeNext: [],
    removeUncounted: [],
    removeFinalizerFrom: [],
    status: {},
    backoff: {
      ...nextBackoff(
        backoff.jobUid === job.metadata.uid ? backoff : noBackoff,
        counts.newlySucceeded,
        counts.newlyFailed,
      ),
      jobUid: job.metadata.uid,
    },
  };
  if (!target) {
    // A work queue that has had its success does not wait for the pods that a suspension stops.
    const awaited = spec.suspend && !isDeleted ? 0 : active.length;
    target =
      failureTarget(job, pods, counts, resumed ? undefined : startTime, now) ??
      successCriteriaMet(job, counts, awaited, now);
    if (target) counts = trackJobStatus(job, pods, targetType(target));
  }
  plan.removeFinalizerFrom = counts.removeFinalizerFrom;

  if (target) {
    conditions = withCondition(conditions, target);
    const uncountedFailed = new Set(currentStatus.uncountedTerminatedPods?.failed);
    const isRecorded = (pod: coreV1.Pod): boolean =>
      !hasTrackingFinalizer(pod) || uncountedFailed.has(pod.metadata.uid ?? "");
    if (target.type === "FailureTarget") {
      plan.remove = active.filter(isRecorded);
      plan.removeNext = active.filter((pod) => !isRecorded(pod));
    } else plan.removeUncounted = active;
    // The terminal condition waits until every pod has terminated and is counted.
    const { succeeded = [], failed = [] } = counts.status.uncountedTerminatedPods ?? {};
    if (
      active.length === 0 &&
      !pods.some(isTerminating) &&
      succeeded.length + failed.length === 0
    ) {
      plan.finishedCondition = newCondition(
        target.type === "FailureTarget" ? "Failed" : "Complete",
        target.reason ?? "",
        target.message ?? "",
        now,
      );
      conditions = withCondition(conditions, plan.finishedCondition);
      // A suspended Job may have no start time, which the API server demands of a finished one.
      if (spec.completions !== 0) startTime ??= timestamp(now);
    }
  } else if (!isDeleted) {
    if (spec.suspend) {
      plan.removeUncounted = active;
      if (!wasSuspended) plan.suspended = true;
      // Clearing the start time makes the template's scheduling directives mutable again.
      if (!wasSuspended && gates.enabled("MutableSchedulingDirectivesForSuspendedJobs"))
        startTime = undefined;
      conditions = withCondition(
        conditions,
        newCondition("Suspended", "JobSuspended", "Job suspended", now),
      );
    } else {
      if (wasSuspended) {
        plan.suspended = false;
        startTime = timestamp(now);
        conditions = withCondition(conditions, {
          ...newCondition("Suspended", "JobResumed", "Job resumed", now),
          status: "False",
        });
      }
      manageJob(job, pods, active, counts, now, plan);
    }
  }
  if (!target && !spec.suspend && spec.activeDeadlineSeconds !== undefined && startTime)
    requeueWithin(plan, Date.parse(startTime) + spec.activeDeadlineSeconds * 1000 - now);

  const deleting = new Set([...plan.remove, ...plan.removeUncounted]);
  const remaining = active.filter((p) => !deleting.has(p));
  plan.status = {
    ...counts.status,
    ...(conditions.length > 0 ? { conditions } : {}),
    ...(startTime ? { startTime } : {}),
    ...(plan.finishedCondition?.type === "Complete"
      ? { completionTime: notBefore(startTime, plan.finishedCondition.lastTransitionTime!) }
      : {}),
    ...(remaining.length + plan.create.length > 0
      ? { active: remaining.length + plan.create.length }
      : {}),
    ready: remaining.filter(isReady).length,
    terminating: pods.filter(isTerminating).length + deleting.size,
  };
  return plan;
}

/** Corrects a planned status after the API server has refused to create or delete these pods. */
export function statusAfterFailure(
  planned: batchV1.JobStatus,
  { reason, undone }: Pick<PodControlFailure, "reason" | "undone">,
): batchV1.JobStatus {
  const { active: plannedActive = 0, ready = 0, terminating = 0, ...others } = planned;
  const kept = reason === "FailedDelete" ? undone : [];
  const active = plannedActive + (reason === "FailedDelete" ? undone.length : -undone.length);
  return {
    ...others,
    ...(active > 0 ? { active } : {}),
    ready: ready + kept.filter(isReady).length,
    terminating: terminating - kept.length,
  };
}

const targetType = (target: Condition | undefined) =>
  target?.type as "SuccessCriteriaMet" | "FailureTarget" | undefined;

/**
 * Clamps `time` to `start`, in case the clock was set back: the API server rejects a completionTime
 * before startTime.
 */
const notBefore = (start: string | undefined, time: string): string =>
  start && Date.parse(start) > Date.parse(time) ? start : time;

/**
 * Returns a FailureTarget condition with the reason if the Job has failed, and otherwise undefined.
 */
function failureTarget(
  job: Job,
  pods: readonly coreV1.Pod[],
  counts: PodCounts,
  startTime: string | undefined,
  now: number,
): Condition | undefined {
  const { spec } = job;
  const failed = (reason: string, message: string) =>
    newCondition("FailureTarget", reason, message, now);
  // Skip pods without the finalizer: the controller stopped them, so their exit codes must not
  // trigger the podFailurePolicy.
  for (const pod of pods.filter(hasTrackingFinalizer)) {
    const message = isPodFailed(job, pod) ? matchPodFailurePolicy(job, pod).message : undefined;
    if (message) return failed("PodFailurePolicy", message);
  }
  if (counts.failed > (spec.backoffLimit ?? 6) || pastBackoffLimitOnFailure(job, pods))
    return failed("BackoffLimitExceeded", "Job has reached the specified backoff limit");
  const deadline = spec.activeDeadlineSeconds;
  if (
    startTime &&
    deadline !== undefined &&
    !spec.suspend &&
    now >= Date.parse(startTime) + deadline * 1000
  )
    return failed("DeadlineExceeded", "Job was active longer than specified deadline");
  const { size } = counts.failedIndexes;
  if (spec.maxFailedIndexes !== undefined && size > spec.maxFailedIndexes)
    return failed(
      "MaxFailedIndexesExceeded",
      "Job has exceeded the specified maximal number of failed indexes",
    );
  if (size > 0 && size + counts.completed.size >= (spec.completions ?? 0))
    return failed("FailedIndexes", "Job has failed indexes");
  return undefined;
}

/**
 * Returns a SuccessCriteriaMet condition with the reason if the Job has succeeded, and otherwise
 * undefined.
 */
function successCriteriaMet(
  job: Job,
  counts: PodCounts,
  active: number,
  now: number,
): Condition | undefined {
  const rule = matchSuccessPolicy(job, counts.completed);
  if (rule) return newCondition("SuccessCriteriaMet", "SuccessPolicy", rule, now);
  const { completions } = job.spec;
  const enough =
    completions === undefined
      ? counts.succeeded > 0 && active === 0
      : counts.succeeded >= completions;
  return enough
    ? newCondition(
        "SuccessCriteriaMet",
        "CompletionsReached",
        "Reached expected number of succeeded pods",
        now,
      )
    : undefined;
}

/** Creates missing pods, or deletes surplus ones. */
function manageJob(
  job: Job,
  pods: readonly coreV1.Pod[],
  active: readonly coreV1.Pod[],
  counts: PodCounts,
  now: number,
  plan: JobPlan,
): void {
  const { parallelism = 1, completions, backoffLimitPerIndex } = job.spec;
  const remainingCompletions =
    completions === undefined
      ? Number.POSITIVE_INFINITY
      : Math.max(0, completions - counts.succeeded);
  // Without `completions`, one success is enough, and running pods are left to finish.
  const desired =
    completions === undefined && counts.succeeded > 0
      ? active.length
      : Math.min(parallelism, remainingCompletions);
  plan.removeUncounted = activePodsForRemoval(job, active, active.length - desired).slice(
    0,
    MAX_POD_CREATE_DELETE_PER_SYNC,
  );
  if (plan.removeUncounted.length > 0) return;

  const terminatingPods = onlyReplaceFailedPods(job) ? pods.filter(isTerminating) : [];
  const missing = Math.min(
    MAX_POD_CREATE_DELETE_PER_SYNC,
    desired - active.length - terminatingPods.length,
  );
  if (missing <= 0) return;
  const wait = backoffLimitPerIndex === undefined ? getRemainingTime(plan.backoff, now) : 0;
  if (wait > 0) {
    requeueWithin(plan, wait);
    return;
  }
  if (job.spec.completionMode !== "Indexed") {
    plan.create = Array.from({ length: missing }, () => newPod(job));
    return;
  }
  const activeIndexes = [...active, ...terminatingPods]
    .map((p) => getCompletionIndex(p, completions ?? 0))
    .filter((i) => i !== undefined);
  for (const index of firstPendingIndexes(
    new Set([...activeIndexes, ...counts.completed, ...counts.failedIndexes]),
    missing,
    completions ?? 0,
  )) {
    const before = counts.delayedDeletion.get(index);
    const delay = before
      ? getRemainingTime(
          { failures: absoluteFailureCount(before) + 1, lastFailure: finishedAt(before) },
          now,
        )
      : 0;
    if (delay > 0) requeueWithin(plan, delay);
    else plan.create.push(newPod(job, index, failureAnnotations(job, before)));
  }
}

/**
 * Selects every pod with an invalid or duplicate index, then the least advanced pods up to `count`.
 */
function activePodsForRemoval(
  job: Job,
  active: readonly coreV1.Pod[],
  count: number,
): coreV1.Pod[] {
  const rest: coreV1.Pod[] = [];
  const out: coreV1.Pod[] = [];
  if (job.spec.completionMode === "Indexed") {
    const byIndex = Map.groupBy(active, (p) => getCompletionIndex(p, job.spec.completions ?? 0));
    for (const [index, podsOfIndex] of byIndex) {
      const extra = leastAdvancedPods(
        podsOfIndex,
        index === undefined ? podsOfIndex.length : podsOfIndex.length - 1,
      );
      out.push(...extra);
      rest.push(...podsOfIndex.filter((p) => !extra.includes(p)));
    }
  } else rest.push(...active);
  return count > out.length ? [...out, ...leastAdvancedPods(rest, count - out.length)] : out;
}

function requeueWithin(plan: JobPlan, ms: number): void {
  const wait = Math.max(0, ms);
  plan.requeueAfter = plan.requeueAfter === undefined ? wait : Math.min(plan.requeueAfter, wait);
}

const newCondition = (type: string, reason: string, message: string, now: number): Condition => {
  const time = timestamp(now);
  return {
    type: type as Condition["type"],
    status: "True",
    lastProbeTime: time,
    lastTransitionTime: time,
    reason,
    message,
  };
};

function withCondition(conditions: readonly Condition[], next: Condition): Condition[] {
  const before = conditions.find((c) => c.type === next.type);
  if (before && before.status === next.status && before.reason === next.reason)
    return [...conditions];
  return [...conditions.filter((c) => c !== before), next];
}
