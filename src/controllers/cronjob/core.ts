// Decides when a CronJob creates its next Job, and which old Jobs to delete
// (k8s.io/kubernetes/pkg/controller/cronjob).
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { apiVersion } from "../../api/object.ts";
import { timestamp } from "../../api/rules/time.ts";
import { parseSchedule, type Schedule } from "../../api/validation/cron.ts";
import { loadZone } from "../../api/validation/zone.ts";
import type { EventType } from "../../client/events.ts";
import { cronJobs, jobs } from "../../client/resources.ts";
import { controllerReference } from "../framework/controller-ref-manager.ts";
import { event, type Write } from "../framework/write.ts";
import { finishedCondition } from "../job/core.ts";
import {
  NEXT_SCHEDULE_DELTA,
  nextScheduleTime,
  nextScheduleTimeDuration,
} from "./schedule-times.ts";

type CronJob = batchV1.CronJob;
type Job = batchV1.Job;

export interface CronPlan {
  /** The events to record. */
  writes: Write[];
  /** The finished Jobs to delete. */
  overHistoryLimit: Job[];
  status: batchV1.CronJobStatus;
  /**
   * The Job to create, once the active Jobs in `replaces` are deleted. `withActiveJob` and
   * `withoutActiveJob` then change the status.
   */
  nextJob?: { job: Job; scheduledTime: number; replaces: Job[] };
  /** Milliseconds until the next sync. */
  requeueAfter?: number;
}

/** Manually created Jobs have the CronJob as their owner, but are never added to this list. */
export const inActiveList = (cron: CronJob, job: Job) =>
  cron.status?.active?.some((a) => a.uid === job.metadata.uid) ?? false;

/**
 * @param owned All Jobs that the CronJob controls. An active Job that is not among them was
 *   deleted.
 */
export function reconcileCronJob(cron: CronJob, owned: readonly Job[], now: number): CronPlan {
  const writes: Write[] = [];
  const recordEvent = (type: EventType, reason: string, message: string) =>
    writes.push(event(cronJobs, cron, type, reason, message));
  const status: batchV1.CronJobStatus = { ...cron.status };
  let active = status.active ?? [];
  const overHistoryLimit = jobsOverHistoryLimit(cron, owned);
  const plan = (overrides: Partial<CronPlan> = {}): CronPlan => {
    const { active: _, ...rest } = status;
    return {
      writes,
      overHistoryLimit,
      status: { ...rest, ...(active.length > 0 ? { active } : {}) },
      ...overrides,
    };
  };

  for (const job of owned) {
    const done = finishedCondition(job);
    if (!done) {
      if (!inActiveList(cron, job))
        recordEvent(
          "Warning",
          "UnexpectedJob",
          `Saw a job that the controller did not create or forgot: ${job.metadata.name}`,
        );
      continue;
    }
    if (inActiveList(cron, job)) {
      active = active.filter((a) => a.uid !== job.metadata.uid);
      // A Job that is deleted right away gets only the deletion event.
      if (!overHistoryLimit.includes(job))
        recordEvent(
          "Normal",
          "SawCompletedJob",
          `Saw completed job: ${job.metadata.name}, condition: ${done.type}`,
        );
    }
    const { completionTime } = job.status ?? {};
    if (
      done.type === "Complete" &&
      completionTime &&
      completionTime > (status.lastSuccessfulTime ?? "")
    )
      status.lastSuccessfulTime = completionTime;
  }
  for (const missing of active.filter((a) => !owned.some((j) => j.metadata.uid === a.uid))) {
    active = active.filter((a) => a !== missing);
    recordEvent("Normal", "MissingJob", `Active job went missing: ${missing.name}`);
  }

  if (cron.metadata.deletionTimestamp) return plan();
  const schedule = scheduleOf(cron, recordEvent);
  if (!schedule) return plan();
  let due: ReturnType<typeof nextScheduleTime>;
  try {
    due = nextScheduleTime(cron, schedule, now);
  } catch (error) {
    recordEvent(
      "Warning",
      "InvalidSchedule",
      `invalid schedule: ${cron.spec.schedule} : ${(error as Error).message}`,
    );
    return plan();
  }
  if (due.tooManyMissed)
    recordEvent(
      "Warning",
      "TooManyMissedTimes",
      "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew",
    );
  const { scheduledTime } = due;
  const next = nextScheduleTimeDuration(cron, schedule, now);
  const wait = next === undefined ? {} : { requeueAfter: next };
  if (scheduledTime === undefined) return plan(wait);
  const deadline = cron.spec.startingDeadlineSeconds;
  if (deadline !== undefined && scheduledTime + deadline * 1000 < now) {
    const missed = new Date(scheduledTime).toUTCString().replace("GMT", "+0000");
    recordEvent("Warning", "MissSchedule", `Missed scheduled time to start a job: ${missed}`);
    return plan(wait);
  }
  const job = newJob(cron, scheduledTime);
  // The Job was already created. If a user has deleted it since, it must not be created again.
  if (
    active.some((a) => a.name === job.metadata.name) ||
    Date.parse(status.lastScheduleTime ?? "") === scheduledTime
  )
    return plan(wait);
  const policy = cron.spec.concurrencyPolicy ?? "Allow";
  if (policy === "Forbid" && active.length > 0) {
    recordEvent(
      "Normal",
      "JobAlreadyActive",
      "Not starting job because prior execution is running and concurrency policy is Forbid",
    );
    return plan(wait);
  }
  const replaces =
    policy === "Replace" ? active.map((a) => owned.find((j) => j.metadata.uid === a.uid)!) : [];
  const following = nextScheduleTimeDuration(
    { ...cron, status: { ...status, lastScheduleTime: timestamp(scheduledTime) } },
    schedule,
    now,
  );
  return plan({
    nextJob: { job, scheduledTime, replaces },
    ...(following === undefined ? {} : { requeueAfter: following }),
  });
}

/** Milliseconds until a changed CronJob is synced. A new schedule's past times start no Job. */
export function delayAfterUpdate({ spec }: CronJob, cron: CronJob, now: number): number {
  if (spec.schedule === cron.spec.schedule && spec.timeZone === cron.spec.timeZone) return 0;
  const schedule = scheduleOf(cron, () => {});
  // The sync reports a schedule that is invalid or never fires.
  const next = schedule?.next(now);
  return next === undefined ? 0 : next + NEXT_SCHEDULE_DELTA - now;
}

export function withoutActiveJob(status: batchV1.CronJobStatus, job: Job): batchV1.CronJobStatus {
  const { active: before = [], ...others } = status;
  const active = before.filter(({ uid }) => uid !== job.metadata.uid);
  return { ...others, ...(active.length > 0 ? { active } : {}) };
}

/** The status after the scheduled Job was created. */
export function withActiveJob(
  status: batchV1.CronJobStatus,
  job: Job,
  scheduledTime: number,
): batchV1.CronJobStatus {
  const { name, namespace, uid, resourceVersion } = job.metadata;
  const reference: coreV1.ObjectReference = {
    kind: "Job",
    namespace,
    name,
    uid,
    apiVersion: "batch/v1",
    resourceVersion,
  };
  return {
    ...status,
    active: [...(status.active ?? []), reference],
    lastScheduleTime: timestamp(scheduledTime),
  };
}

/** Returns undefined if the CronJob is suspended, or its schedule or time zone is invalid. */
function scheduleOf(
  cron: CronJob,
  recordEvent: (type: EventType, reason: string, message: string) => void,
): Schedule | undefined {
  const { schedule, suspend, timeZone } = cron.spec;
  let zone: ReturnType<typeof loadZone> | undefined;
  try {
    if (timeZone !== undefined) zone = loadZone(timeZone);
  } catch (error) {
    recordEvent(
      "Warning",
      "UnknownTimeZone",
      `invalid timeZone: ${JSON.stringify(timeZone)}: ${(error as Error).message}`,
    );
    return undefined;
  }
  if (suspend) return undefined;
  if (schedule.includes("TZ")) {
    const see =
      "see https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details";
    recordEvent(
      "Warning",
      "UnsupportedSchedule",
      `CRON_TZ or TZ used in schedule ${JSON.stringify(schedule)} is not officially supported, ${see}`,
    );
  }
  try {
    return parseSchedule(schedule, zone);
  } catch (error) {
    recordEvent(
      "Warning",
      "UnparseableSchedule",
      `unparseable schedule: ${JSON.stringify(schedule)} : ${(error as Error).message}`,
    );
    return undefined;
  }
}

/** The name contains the scheduled time, so that no Job is created twice. */
function newJob(cron: CronJob, scheduledTime: number): Job {
  const template = cron.spec.jobTemplate;
  return {
    apiVersion: apiVersion(jobs),
    kind: "Job",
    metadata: {
      name: `${cron.metadata.name}-${Math.floor(scheduledTime / 60_000)}`,
      namespace: cron.metadata.namespace,
      ...(template.metadata?.labels ? { labels: template.metadata.labels } : {}),
      annotations: {
        ...template.metadata?.annotations,
        "batch.kubernetes.io/cronjob-scheduled-timestamp": formatInZone(
          scheduledTime,
          cron.spec.timeZone,
        ),
      },
      ownerReferences: [controllerReference(cronJobs, cron)],
    },
    spec: template.spec!,
  };
}

/** RFC 3339 in the given time zone: "2026-01-01T09:00:00+01:00". */
function formatInZone(scheduledTime: number, name = "UTC"): string {
  const offset = loadZone(name).offset(scheduledTime);
  if (offset === 0) return timestamp(scheduledTime);
  const [, time] = new Date(Math.abs(offset)).toISOString().split("T");
  return `${timestamp(scheduledTime + offset).slice(0, -1)}${offset < 0 ? "-" : "+"}${time!.slice(0, 5)}`;
}

function jobsOverHistoryLimit(cron: CronJob, owned: readonly Job[]): Job[] {
  const limits = {
    Complete: cron.spec.successfulJobsHistoryLimit ?? 3,
    Failed: cron.spec.failedJobsHistoryLimit ?? 1,
  };
  // A Job that never started counts as the newest.
  const startTime = (j: Job) => Date.parse(j.status?.startTime ?? "") || Number.POSITIVE_INFINITY;
  const byStartTime = (a: Job, b: Job) =>
    startTime(a) === startTime(b)
      ? (a.metadata.name ?? "") < (b.metadata.name ?? "")
        ? -1
        : 1
      : startTime(a) - startTime(b);
  return Object.entries(limits).flatMap(([type, limit]) => {
    const done = owned
      .filter((j) => finishedCondition(j)?.type === type && !j.metadata.deletionTimestamp)
      .sort(byStartTime);
    return done.slice(0, Math.max(0, done.length - limit));
  });
}
