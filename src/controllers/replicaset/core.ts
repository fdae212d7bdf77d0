// Decides which pods a ReplicaSet or ReplicationController creates and deletes, and computes its
// status.
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { isActive, isTerminating } from "../../api/rules/pods.ts";
import { timestamp } from "../../api/rules/time.ts";
import { isAvailable, timeUntilAvailable } from "../framework/pods.ts";
import { podsToDelete } from "../framework/ranking.ts";

/** The maximum number of pods that one sync creates or deletes. */
export const BURST_REPLICAS = 500;

/** The spec fields that ReplicaSets and ReplicationControllers share. */
export interface ReplicaSpec {
  replicas: number;
  minReadySeconds: number;
  templateLabels: Record<string, string>;
  deleting: boolean;
  /** Whether the status includes `terminatingReplicas`. */
  reportsTerminating: boolean;
}

export type ScaleAction = { create: number } | { remove: coreV1.Pod[] } | undefined;

/**
 * Returns how many pods to create, or which to delete. `related` also includes the pods of sibling
 * ReplicaSets.
 */
export function manageReplicas(
  spec: ReplicaSpec,
  owned: readonly coreV1.Pod[],
  related: () => readonly coreV1.Pod[],
  now: number,
): ScaleAction {
  if (spec.deleting) return undefined;
  const active = owned.filter(isActive);
  const missing = spec.replicas - active.length;
  if (missing > 0) return { create: Math.min(missing, BURST_REPLICAS) };
  if (missing < 0)
    return { remove: podsToDelete(active, related(), Math.min(-missing, BURST_REPLICAS), now) };
  return undefined;
}

export interface ReplicaStatus {
  replicas: number;
  fullyLabeledReplicas?: number;
  readyReplicas?: number;
  availableReplicas?: number;
  terminatingReplicas?: number;
  observedGeneration?: number;
  conditions?: appsV1.ReplicaSetCondition[];
}

/** Why the last creation or deletion of pods failed. */
export interface Failure {
  reason: "FailedCreate" | "FailedDelete";
  message: string;
}

/** Returns undefined if the status is up to date. */
export function calculateStatus(
  spec: ReplicaSpec,
  generation: number | undefined,
  current: ReplicaStatus | undefined,
  owned: readonly coreV1.Pod[],
  failure: Failure | undefined,
  now: number,
): ReplicaStatus | undefined {
  const labels = Object.entries(spec.templateLabels);
  let replicas = 0;
  let labeled = 0;
  let ready = 0;
  let available = 0;
  let terminating = 0;
  for (const pod of owned) {
    if (isTerminating(pod)) terminating++;
    if (!isActive(pod)) continue;
    replicas++;
    if (labels.every(([k, v]) => pod.metadata.labels?.[k] === v)) labeled++;
    if (!isReady(pod)) continue;
    ready++;
    if (isAvailable(pod, spec.minReadySeconds, now)) available++;
  }
  const conditions = failureCondition(current?.conditions, failure, now);
  if (
    current &&
    current.replicas === replicas &&
    (current.fullyLabeledReplicas ?? 0) === labeled &&
    (current.readyReplicas ?? 0) === ready &&
    (current.availableReplicas ?? 0) === available &&
    current.terminatingReplicas === (spec.reportsTerminating ? terminating : undefined) &&
    current.observedGeneration === generation &&
    conditions === current.conditions
  )
    return undefined;
  return {
    replicas,
    ...(labeled ? { fullyLabeledReplicas: labeled } : {}),
    ...(ready ? { readyReplicas: ready } : {}),
    ...(available ? { availableReplicas: available } : {}),
    ...(spec.reportsTerminating ? { terminatingReplicas: terminating } : {}),
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    ...(conditions && conditions.length > 0 ? { conditions } : {}),
  };
}

/** Sets or removes the ReplicaFailure condition. Returns the same array if nothing changes. */
function failureCondition(
  current: appsV1.ReplicaSetCondition[] | undefined,
  failure: Failure | undefined,
  now: number,
): appsV1.ReplicaSetCondition[] | undefined {
  const before = current?.find((c) => c.type === "ReplicaFailure");
  if (!failure) return before ? current?.filter((c) => c !== before) : current;
  if (before) return current; // As upstream, later failures do not replace the first.
  return [
    ...(current ?? []),
    {
      type: "ReplicaFailure",
      status: "True",
      lastTransitionTime: timestamp(now),
      reason: failure.reason,
      message: failure.message,
    },
  ];
}

/** When a ready pod will have been ready for minReadySeconds, in milliseconds from now. */
export function nextAvailabilityCheck(
  spec: ReplicaSpec,
  owned: readonly coreV1.Pod[],
  now: number,
): number | undefined {
  return timeUntilAvailable(owned.filter(isActive), spec.minReadySeconds, now);
}
