// Computes a CronJob's most recent and next schedule times
// (k8s.io/kubernetes/pkg/controller/cronjob, utils.go).
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import type { Schedule } from "../../api/validation/cron.ts";

/** More missed schedules than this cause a warning event. */
const MAX_MISSED_SCHEDULES = 100;

/** Milliseconds added to the requeue delay, to tolerate clock skew. */
export const NEXT_SCHEDULE_DELTA = 100;

const MINUTE = 60_000;
const DAY = 86_400_000;

interface PastSchedules {
  /** Where the search starts: the last schedule time, or the CronJob's creation. */
  earliest: number;
  /** The most recent schedule time after `earliest` that is not in the future. */
  mostRecent?: number;
  missed: number;
}

export interface UnmetSchedule {
  /** The schedule time that has no Job yet. */
  scheduledTime?: number;
  /** Whether more than `MAX_MISSED_SCHEDULES` were missed. */
  tooManyMissed: boolean;
}

/**
 * Returns the most recent schedule time that has no Job yet. Throws a RangeError for a schedule
 * that never fires.
 */
export function nextScheduleTime(
  cron: batchV1.CronJob,
  schedule: Schedule,
  now: number,
): UnmetSchedule {
  const deadline = cron.spec.startingDeadlineSeconds;
  const { mostRecent, missed } = mostRecentScheduleTime(
    cron,
    schedule,
    now,
    deadline === undefined ? Number.NEGATIVE_INFINITY : now - deadline * 1000,
  );
  return {
    ...(mostRecent === undefined ? {} : { scheduledTime: mostRecent }),
    tooManyMissed: mostRecent !== undefined && missed > MAX_MISSED_SCHEDULES,
  };
}

/** Milliseconds until the next start. */
export function nextScheduleTimeDuration(
  cron: batchV1.CronJob,
  schedule: Schedule,
  now: number,
): number | undefined {
  const { earliest, mostRecent, missed } = mostRecentScheduleTime(
    cron,
    schedule,
    now,
    Number.NEGATIVE_INFINITY,
  );
  const next = schedule.next(mostRecent ?? (missed === 0 ? earliest : now));
  return next === undefined ? undefined : next + NEXT_SCHEDULE_DELTA - now;
}

function mostRecentScheduleTime(
  cron: batchV1.CronJob,
  schedule: Schedule,
  now: number,
  notBefore: number,
): PastSchedules {
  const recorded =
    Date.parse(cron.status?.lastScheduleTime ?? cron.metadata.creationTimestamp ?? "") || now;
  // Upstream waits for a time that a wrong clock has recorded, even for years. Before the CronJob's
  // creation, it is probably the present clock that is wrong. A run would then set lastScheduleTime
  // back, and the last real run would repeat when the clock is corrected.
  const isClockBehind = now < Date.parse(cron.metadata.creationTimestamp ?? "");
  const since = recorded > now + DAY && !isClockBehind ? now - MINUTE : recorded;
  const earliest = Math.max(since, notBefore);
  const first = schedule.next(earliest);
  const second = first === undefined ? undefined : schedule.next(first);
  if (first !== undefined && now < first) return { earliest, missed: 0 };
  if (first === undefined || second === undefined)
    throw new RangeError("time difference between two schedules is less than 1 second");
  if (now < second) return { earliest, mostRecent: first, missed: 0 };
  // Thousands of schedules may have been missed, so start the search two intervals before now.
  const interval = second - first;
  const missed = Math.floor((now - first) / interval) + 1;
  let mostRecent: number | undefined;
  for (
    let at = schedule.next(first + (missed - 2) * interval);
    at !== undefined && at <= now;
    at = schedule.next(at)
  )
    mostRecent = at;
  return { earliest, missed, ...(mostRecent === undefined ? {} : { mostRecent }) };
}
