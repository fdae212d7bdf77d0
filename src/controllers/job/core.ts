// What a Job should do about its pods (k8s.io/kubernetes/pkg/controller/job).
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { isActive, isTerminating } from "../../api/rules/pods.ts";
import { timestamp } from "../../api/rules/time.ts";
import { podsToDelete } from "../framework/ranking.ts";
import { type Backoff, finishedAt, nextBackoff, noBackoff, remaining } from "./backoff.ts";
import { freeIndexes, indexOf } from "./indexes.ts";
import { isFailed, judgeFailure, replacesOnlyFailed, restartedTooOften, successRule } from "./policies.ts";
import { failureAnnotations, failures, isTracked, type Tally, tally } from "./tally.ts";
import { newPod } from "./template.ts";

type Job = batchV1.Job;
type Condition = batchV1.JobCondition;

export interface JobInput {
  job: Job;
  pods: readonly coreV1.Pod[];
  now: number;
  gates?: FeatureGates;
  backoff?: Backoff;
}

export interface JobPlan {
  create: coreV1.Pod[];
  /** Pods to delete that count: the status that is stored has noted them as failed. */
  remove: coreV1.Pod[];
  /** Pods to delete that do not count, as nobody needs them any more: their finalizer goes first. */
  withdraw: coreV1.Pod[];
  /** Pods whose finalizer may go. */
  release: coreV1.Pod[];
  status: batchV1.JobStatus;
  backoff: Backoff;
  /** What just came to an end, for an event. */
  finished?: Condition;
  suspended?: boolean;
  requeueAfter?: number;
}

/** Pods made or deleted at a time. */
const BURST = 500;

const holding = (conditions: readonly Condition[] | undefined, ...types: string[]) =>
  conditions?.find((c) => types.includes(c.type) && c.status === "True");

export const finishedCondition = (job: Job): Condition | undefined => holding(job.status?.conditions, "Complete", "Failed");

/** For a Job that is not finished. */
export function reconcileJob({ job, pods, now, backoff = noBackoff, gates }: JobInput): JobPlan {
  const { status: present = {}, spec } = job;
  const active = pods.filter(isActive);
  let conditions = present.conditions ?? [];
  const was = holding(conditions, "Suspended");
  // Being suspended stops the clock of activeDeadlineSeconds, and being resumed sets it back.
  const resumed = was && !spec.suspend;
  let startTime = present.startTime ?? (spec.suspend ? undefined : timestamp(now));
  let target = holding(conditions, "SuccessCriteriaMet") ?? holding(conditions, "FailureTarget");
  let counts = tally(job, pods, endingOf(target));
  const plan: JobPlan = {
    create: [],
    remove: [],
    withdraw: [],
    release: [],
    status: {},
    backoff: {
      ...nextBackoff(backoff.jobUid === job.metadata.uid ? backoff : noBackoff, counts.newlySucceeded, counts.newlyFailed),
      jobUid: job.metadata.uid,
    },
  };
  if (!target) {
    target = failure(job, pods, counts, resumed ? undefined : startTime, now) ?? success(job, counts, active.length, now);
    if (target) counts = tally(job, pods, endingOf(target));
  }
  plan.release = counts.release;

  if (target) {
    conditions = withCondition(conditions, target);
    const noted = new Set(present.uncountedTerminatedPods?.failed);
    if (target.type === "FailureTarget") plan.remove = active.filter((p) => !isTracked(p) || noted.has(p.metadata.uid ?? ""));
    else plan.withdraw = active;
    // The end is told only when every pod is, and is counted.
    const { succeeded = [], failed = [] } = counts.status.uncountedTerminatedPods ?? {};
    if (active.length === 0 && !pods.some(isTerminating) && succeeded.length + failed.length === 0) {
      plan.finished = condition(target.type === "FailureTarget" ? "Failed" : "Complete", target.reason ?? "", target.message ?? "", now);
      conditions = withCondition(conditions, plan.finished);
    }
  } else if (!job.metadata.deletionTimestamp) {
    if (spec.suspend) {
      plan.withdraw = active;
      if (!was) plan.suspended = true;
      // Without a start time, the scheduling directives of its template can be changed again.
      if (!was && gates?.enabled("MutableSchedulingDirectivesForSuspendedJobs")) startTime = undefined;
      conditions = withCondition(conditions, condition("Suspended", "JobSuspended", "Job suspended", now));
    } else {
      if (was) {
        plan.suspended = false;
        startTime = timestamp(now);
        conditions = withCondition(conditions, { ...condition("Suspended", "JobResumed", "Job resumed", now), status: "False" });
      }
      manage(job, pods, active, counts, now, plan);
      if (spec.activeDeadlineSeconds !== undefined && startTime)
        soonest(plan, Date.parse(startTime) + spec.activeDeadlineSeconds * 1000 - now);
    }
  }

  const leaving = new Set([...plan.remove, ...plan.withdraw]);
  const staying = active.filter((p) => !leaving.has(p));
  plan.status = {
    ...counts.status,
    ...(conditions.length > 0 ? { conditions } : {}),
    ...(startTime ? { startTime } : {}),
    ...(plan.finished?.type === "Complete" ? { completionTime: notBefore(startTime, plan.finished.lastTransitionTime!) } : {}),
    ...(staying.length + plan.create.length > 0 ? { active: staying.length + plan.create.length } : {}),
    ready: staying.filter(isReady).length,
    terminating: pods.filter(isTerminating).length + leaving.size,
  };
  return plan;
}

const endingOf = (target: Condition | undefined) => target?.type as "SuccessCriteriaMet" | "FailureTarget" | undefined;

/** The API server rejects a completion before the start, so a Job could not finish after the clock was set back. */
const notBefore = (start: string | undefined, time: string): string => (start && Date.parse(start) > Date.parse(time) ? start : time);

/** Why the Job has failed, if it has. */
function failure(job: Job, pods: readonly coreV1.Pod[], counts: Tally, startTime: string | undefined, now: number): Condition | undefined {
  const { spec } = job;
  const failed = (reason: string, message: string) => condition("FailureTarget", reason, message, now);
  // A pod that the Job stopped itself has lost its finalizer, and its exit code says nothing about the work.
  for (const pod of pods.filter(isTracked)) {
    const message = isFailed(job, pod) ? judgeFailure(job, pod).message : undefined;
    if (message) return failed("PodFailurePolicy", message);
  }
  if (counts.failed > (spec.backoffLimit ?? 6) || restartedTooOften(job, pods))
    return failed("BackoffLimitExceeded", "Job has reached the specified backoff limit");
  const deadline = spec.activeDeadlineSeconds;
  if (startTime && deadline !== undefined && !spec.suspend && now >= Date.parse(startTime) + deadline * 1000)
    return failed("DeadlineExceeded", "Job was active longer than specified deadline");
  const { size } = counts.failedIndexes;
  if (spec.maxFailedIndexes !== undefined && size > spec.maxFailedIndexes)
    return failed("MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes");
  if (size > 0 && size + counts.completed.size >= (spec.completions ?? 0)) return failed("FailedIndexes", "Job has failed indexes");
  return undefined;
}

/** Why the Job has succeeded, if it has. */
function success(job: Job, counts: Tally, active: number, now: number): Condition | undefined {
  const rule = successRule(job, counts.completed);
  if (rule) return condition("SuccessCriteriaMet", "SuccessPolicy", rule, now);
  const { completions } = job.spec;
  const enough = completions === undefined ? counts.succeeded > 0 && active === 0 : counts.succeeded >= completions;
  return enough ? condition("SuccessCriteriaMet", "CompletionsReached", "Reached expected number of succeeded pods", now) : undefined;
}

/** Makes the pods that are missing, or lets go those that are too many. */
function manage(job: Job, pods: readonly coreV1.Pod[], active: readonly coreV1.Pod[], counts: Tally, now: number, plan: JobPlan): void {
  const { parallelism = 1, completions, backoffLimitPerIndex } = job.spec;
  const left = completions === undefined ? Number.POSITIVE_INFINITY : Math.max(0, completions - counts.succeeded);
  // Without a number, one success is enough, and those that still run may end.
  const wanted = completions === undefined && counts.succeeded > 0 ? active.length : Math.min(parallelism, left);
  plan.withdraw = surplus(job, active, active.length - wanted, now).slice(0, BURST);
  if (plan.withdraw.length > 0) return;

  const waitedFor = replacesOnlyFailed(job) ? pods.filter(isTerminating) : [];
  const missing = Math.min(BURST, wanted - active.length - waitedFor.length);
  if (missing <= 0) return;
  const wait = backoffLimitPerIndex === undefined ? remaining(plan.backoff, now) : 0;
  if (wait > 0) {
    soonest(plan, wait);
    return;
  }
  if (job.spec.completionMode !== "Indexed") {
    plan.create = Array.from({ length: missing }, () => newPod(job));
    return;
  }
  const busy = [...active, ...waitedFor].map((p) => indexOf(p, completions ?? 0)).filter((i) => i !== undefined);
  for (const index of freeIndexes(new Set([...busy, ...counts.completed, ...counts.failedIndexes]), missing, completions ?? 0)) {
    const before = counts.awaiting.get(index);
    const pause = before ? remaining({ failures: failures(before) + 1, lastFailure: finishedAt(before) }, now) : 0;
    if (pause > 0) soonest(plan, pause);
    else plan.create.push(newPod(job, index, failureAnnotations(job, before)));
  }
}

/** At least so many pods, those that have come the least far; and all that have no index of their own. */
function surplus(job: Job, active: readonly coreV1.Pod[], count: number, now: number): coreV1.Pod[] {
  const rest: coreV1.Pod[] = [];
  const out: coreV1.Pod[] = [];
  if (job.spec.completionMode === "Indexed") {
    const byIndex = Map.groupBy(active, (p) => indexOf(p, job.spec.completions ?? 0));
    for (const [index, same] of byIndex) {
      const extra = podsToDelete(same, [], index === undefined ? same.length : same.length - 1, now);
      out.push(...extra);
      rest.push(...same.filter((p) => !extra.includes(p)));
    }
  } else rest.push(...active);
  return count > out.length ? [...out, ...podsToDelete(rest, [], count - out.length, now)] : out;
}

function soonest(plan: JobPlan, ms: number): void {
  const wait = Math.max(0, ms);
  plan.requeueAfter = plan.requeueAfter === undefined ? wait : Math.min(plan.requeueAfter, wait);
}

const condition = (type: string, reason: string, message: string, now: number): Condition => {
  const time = timestamp(now);
  return { type: type as Condition["type"], status: "True", lastProbeTime: time, lastTransitionTime: time, reason, message };
};

function withCondition(conditions: readonly Condition[], next: Condition): Condition[] {
  const before = conditions.find((c) => c.type === next.type);
  if (before && before.status === next.status && before.reason === next.reason) return [...conditions];
  return [...conditions.filter((c) => c !== before), next];
}
