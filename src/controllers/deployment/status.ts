// A Deployment's status and conditions. The reasons and messages are upstream's, because
// `kubectl rollout status` reads them.
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import { timestamp } from "../../api/rules/time.ts";
import {
  actualReplicaCount,
  availableReplicaCount,
  type Deployment,
  desiredReplicaCount,
  hasProgressDeadline,
  maxUnavailable,
  type ReplicaSet,
  readyReplicaCount,
  replicasOf,
} from "./util.ts";

export type Condition = appsV1.DeploymentCondition;
export type DeploymentStatus = appsV1.DeploymentStatus;

export const reasons = {
  newSetAvailable: "NewReplicaSetAvailable",
  newSetCreated: "NewReplicaSetCreated",
  foundNewSet: "FoundNewReplicaSet",
  createError: "ReplicaSetCreateError",
  updated: "ReplicaSetUpdated",
  timedOut: "ProgressDeadlineExceeded",
  paused: "DeploymentPaused",
  resumed: "DeploymentResumed",
} as const;

export function newCondition(
  type: Condition["type"],
  status: Condition["status"],
  reason: string,
  message: string,
  now: number,
): Condition {
  const time = timestamp(now);
  return { type, status, lastUpdateTime: time, lastTransitionTime: time, reason, message };
}

export const conditionOf = (conditions: readonly Condition[] | undefined, type: string) =>
  conditions?.find((c) => c.type === type);
export const withoutCondition = (conditions: readonly Condition[], type: string) =>
  conditions.filter((c) => c.type !== type);

/**
 * Sets a condition, unless its status and reason are unchanged. lastTransitionTime changes only
 * when the status changes.
 */
export function withCondition(conditions: readonly Condition[], next: Condition): Condition[] {
  const current = conditionOf(conditions, next.type);
  if (current && current.status === next.status && current.reason === next.reason)
    return [...conditions];
  const kept =
    current && current.status === next.status
      ? { ...next, lastTransitionTime: current.lastTransitionTime }
      : next;
  return [...withoutCondition(conditions, next.type), kept];
}

/** Computes the replica counts and the Available condition. */
export function calculateStatus(
  d: Deployment,
  all: readonly ReplicaSet[],
  newSet: ReplicaSet | undefined,
  conditions: readonly Condition[],
  collisionCount: number | undefined,
  now: number,
): DeploymentStatus {
  const available = availableReplicaCount(all);
  const unavailable = Math.max(0, desiredReplicaCount(all) - available);
  const counts = {
    replicas: actualReplicaCount(all),
    updatedReplicas: newSet ? actualReplicaCount([newSet]) : 0,
    readyReplicas: readyReplicaCount(all),
    availableReplicas: available,
    unavailableReplicas: unavailable,
  };
  const hasMinimumAvailability = available >= replicasOf(d) - maxUnavailable(d);
  return {
    ...(d.metadata.generation === undefined ? {} : { observedGeneration: d.metadata.generation }),
    ...Object.fromEntries(Object.entries(counts).filter(([, n]) => n !== 0)),
    conditions: withCondition(
      conditions,
      hasMinimumAvailability
        ? newCondition(
            "Available",
            "True",
            "MinimumReplicasAvailable",
            "Deployment has minimum availability.",
            now,
          )
        : newCondition(
            "Available",
            "False",
            "MinimumReplicasUnavailable",
            "Deployment does not have minimum availability.",
            now,
          ),
    ),
    ...(collisionCount === undefined ? {} : { collisionCount }),
  };
}

/** Whether all pods are updated and available, and no old pod is left. */
export function isComplete(d: Deployment, status: DeploymentStatus): boolean {
  const desired = replicasOf(d);
  return (
    (status.updatedReplicas ?? 0) === desired &&
    (status.replicas ?? 0) === desired &&
    (status.availableReplicas ?? 0) === desired &&
    (status.observedGeneration ?? 0) >= (d.metadata.generation ?? 0)
  );
}

function isProgressing(before: DeploymentStatus, after: DeploymentStatus): boolean {
  const old = (s: DeploymentStatus) => (s.replicas ?? 0) - (s.updatedReplicas ?? 0);
  return (
    (after.updatedReplicas ?? 0) > (before.updatedReplicas ?? 0) ||
    old(after) < old(before) ||
    (after.readyReplicas ?? 0) > (before.readyReplicas ?? 0) ||
    (after.availableReplicas ?? 0) > (before.availableReplicas ?? 0)
  );
}

function deadline(d: Deployment, progressing: Condition): number {
  return (
    Date.parse(progressing.lastUpdateTime ?? progressing.lastTransitionTime ?? "") +
    (d.spec.progressDeadlineSeconds ?? 0) * 1000
  );
}

function isTimedOut(d: Deployment, status: DeploymentStatus, now: number): boolean {
  const progressing = conditionOf(status.conditions, "Progressing");
  if (!progressing || progressing.reason === reasons.newSetAvailable) return false;
  return progressing.reason === reasons.timedOut || deadline(d, progressing) < now;
}

/**
 * Computes the status during a rollout: the replica counts, and the conditions Available,
 * Progressing and ReplicaFailure.
 */
export function rolloutStatus(
  d: Deployment,
  all: readonly ReplicaSet[],
  newSet: ReplicaSet | undefined,
  conditions: readonly Condition[],
  collisionCount: number | undefined,
  now: number,
): DeploymentStatus {
  const status = calculateStatus(d, all, newSet, conditions, collisionCount, now);
  if (!hasProgressDeadline(d))
    status.conditions = withoutCondition(status.conditions!, "Progressing");
  const current = conditionOf(conditions, "Progressing");
  const complete =
    (status.replicas ?? 0) === (status.updatedReplicas ?? 0) &&
    current?.reason === reasons.newSetAvailable;
  if (hasProgressDeadline(d) && !complete) {
    const subject = newSet
      ? `ReplicaSet ${JSON.stringify(newSet.metadata.name)}`
      : `Deployment ${JSON.stringify(d.metadata.name)}`;
    if (isComplete(d, status)) {
      const next = newCondition(
        "Progressing",
        "True",
        reasons.newSetAvailable,
        `${subject} has successfully progressed.`,
        now,
      );
      status.conditions = withCondition(status.conditions!, next);
    } else if (isProgressing(d.status ?? {}, status)) {
      const next = newCondition(
        "Progressing",
        "True",
        reasons.updated,
        `${subject} is progressing.`,
        now,
      );
      // Each step advances `lastUpdateTime`, from which the deadline counts.
      if (current?.status === "True") next.lastTransitionTime = current.lastTransitionTime;
      status.conditions = [...withoutCondition(status.conditions!, "Progressing"), next];
    } else if (isTimedOut(d, status, now)) {
      const next = newCondition(
        "Progressing",
        "False",
        reasons.timedOut,
        `${subject} has timed out progressing.`,
        now,
      );
      status.conditions = withCondition(status.conditions!, next);
    }
  }
  const failure = replicaFailure(all, newSet);
  status.conditions = failure
    ? withCondition(status.conditions!, failure)
    : withoutCondition(status.conditions!, "ReplicaFailure");
  return status;
}

/** Prefers the new ReplicaSet's failure, which explains why the rollout is stuck. */
function replicaFailure(
  all: readonly ReplicaSet[],
  newSet: ReplicaSet | undefined,
): Condition | undefined {
  for (const rs of newSet ? [newSet, ...all] : all) {
    const c = rs.status?.conditions?.find((x) => x.type === "ReplicaFailure");
    if (c) {
      const { type, status, lastTransitionTime, reason, message } = c;
      return {
        type,
        status,
        lastUpdateTime: lastTransitionTime,
        lastTransitionTime,
        reason,
        message,
      };
    }
  }
  return undefined;
}

/** Milliseconds until the progress deadline, or undefined if none applies. */
export function untilProgressDeadline(
  d: Deployment,
  status: DeploymentStatus,
  now: number,
): number | undefined {
  const progressing = conditionOf(d.status?.conditions, "Progressing");
  if (!hasProgressDeadline(d) || !progressing) return undefined;
  if (isComplete(d, status) || progressing.reason === reasons.timedOut) return undefined;
  // Add a second, because the condition's time is truncated to seconds.
  return Math.max(0, deadline(d, progressing) - now) + 1000;
}
