// How long a Job waits before it replaces pods that failed
// (k8s.io/kubernetes/pkg/controller/job, backoff_utils.go).

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { sidecarsOf } from "../../api/rules/pods.ts";
import { addSeconds } from "../../api/rules/time.ts";
import { backoffDelay } from "../../platform/time/backoff.ts";

const INITIAL_BACKOFF = 10_000;
const MAX_BACKOFF = 600_000;

/** Remembers failures after their pods are deleted. */
export interface BackoffRecord {
  /** A Job that is recreated under its name does not inherit the record. */
  readonly jobUid?: string | undefined;
  /** The number of failures since the last success. */
  readonly failures: number;
  /** Milliseconds since the epoch. */
  readonly lastFailure: number;
}

export const noBackoff: BackoffRecord = { failures: 0, lastFailure: 0 };

/**
 * Returns when the pod finished, in milliseconds since the epoch. Uses the first of these times
 * that is available: the last container's exit, the transition to Ready=False, the deletion
 * request, or the pod's creation.
 */
export function finishedAt(pod: coreV1.Pod): number {
  const { metadata: m, status } = pod;
  const sidecars = new Set(sidecarsOf(pod.spec).map((c) => c.name));
  const containers = [
    ...(status?.containerStatuses ?? []),
    ...(status?.initContainerStatuses ?? []).filter((c) => sidecars.has(c.name)),
  ];
  const finishTimes = containers.map((c) => Date.parse(c.state?.terminated?.finishedAt ?? ""));
  if (finishTimes.length > 0 && !finishTimes.some(Number.isNaN)) return Math.max(...finishTimes);
  const ready = condition(pod, "Ready");
  if (ready?.status === "False" && ready.lastTransitionTime)
    return Date.parse(ready.lastTransitionTime);
  if (m.deletionTimestamp)
    return addSeconds(Date.parse(m.deletionTimestamp), -(m.deletionGracePeriodSeconds ?? 0));
  return Date.parse(m.creationTimestamp ?? "") || 0;
}

/** Adds newly finished pods to the record. */
export function nextBackoff(
  before: BackoffRecord,
  succeeded: readonly coreV1.Pod[],
  failed: readonly coreV1.Pod[],
): BackoffRecord {
  const lastSuccess = Math.max(Number.NEGATIVE_INFINITY, ...succeeded.map(finishedAt));
  const finishTimes = failed.map(finishedAt).filter((end) => end > lastSuccess);
  const past = succeeded.length > 0 ? noBackoff : before;
  return finishTimes.length === 0
    ? past
    : { failures: past.failures + finishTimes.length, lastFailure: Math.max(...finishTimes) };
}

/** Milliseconds left to wait: 10 s after the first failure, doubling up to 10 minutes. */
export function getRemainingTime({ failures, lastFailure }: BackoffRecord, now: number): number {
  if (failures === 0) return 0;
  const wait = backoffDelay({ initial: INITIAL_BACKOFF, max: MAX_BACKOFF }, failures - 1);
  // The cap matters if the clock was set back.
  return Math.min(wait, Math.max(0, lastFailure + wait - now));
}
