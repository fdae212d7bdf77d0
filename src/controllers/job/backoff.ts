// How long a Job waits before it replaces pods that failed
// (k8s.io/kubernetes/pkg/controller/job, backoff_utils.go).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { sidecarsOf } from "../../api/rules/pods.ts";

const BASE = 10_000;
const LONGEST = 600_000;

/** What is remembered of pods that are gone by now. */
export interface Backoff {
  /** A Job that is recreated under its name does not inherit the record. */
  readonly jobUid?: string | undefined;
  /** Since a pod last succeeded. */
  readonly failures: number;
  /** Milliseconds since the epoch. */
  readonly lastFailure: number;
}

export const noBackoff: Backoff = { failures: 0, lastFailure: 0 };

/** When the pod ended, in milliseconds since the epoch: by its containers, its Ready condition, its deletion, or its creation. */
export function finishedAt(pod: coreV1.Pod): number {
  const { metadata: m, status } = pod;
  const sidecars = new Set(sidecarsOf(pod.spec).map((c) => c.name));
  const containers = [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? []).filter((c) => sidecars.has(c.name))];
  const ends = containers.map((c) => Date.parse(c.state?.terminated?.finishedAt ?? ""));
  if (ends.length > 0 && !ends.some(Number.isNaN)) return Math.max(...ends);
  const ready = condition(pod, "Ready");
  if (ready?.status === "False" && ready.lastTransitionTime) return Date.parse(ready.lastTransitionTime);
  if (m.deletionTimestamp) return Date.parse(m.deletionTimestamp) - (m.deletionGracePeriodSeconds ?? 0) * 1000;
  return Date.parse(m.creationTimestamp ?? "") || 0;
}

/** The record after these pods have ended too. */
export function nextBackoff(before: Backoff, succeeded: readonly coreV1.Pod[], failed: readonly coreV1.Pod[]): Backoff {
  const lastSuccess = Math.max(Number.NEGATIVE_INFINITY, ...succeeded.map(finishedAt));
  const ends = failed.map(finishedAt).filter((end) => end > lastSuccess);
  const past = succeeded.length > 0 ? noBackoff : before;
  return ends.length === 0 ? past : { failures: past.failures + ends.length, lastFailure: Math.max(...ends) };
}

/** Milliseconds left to wait: 10 s after the first failure, doubling up to 10 minutes. */
export function remaining({ failures, lastFailure }: Backoff, now: number): number {
  if (failures === 0) return 0;
  const wait = Math.min(LONGEST, BASE * 2 ** (failures - 1));
  // A clock that was set back must not make anybody wait longer than that.
  return Math.min(wait, Math.max(0, lastFailure + wait - now));
}
