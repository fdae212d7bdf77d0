// The arithmetic of a rollout (k8s.io/kubernetes/pkg/controller/deployment/util).

import type * as appsV1 from "../../api/gen/apps/v1.ts";
import { parseInt64 } from "../../api/rules/int64.ts";
import { byCreation } from "../framework/by-creation.ts";
import { scaledValueFromIntOrPercent } from "../framework/int-or-percent.ts";

export type Deployment = appsV1.Deployment;
export type ReplicaSet = appsV1.ReplicaSet;

export const annotations = {
  revision: "deployment.kubernetes.io/revision",
  revisionHistory: "deployment.kubernetes.io/revision-history",
  desired: "deployment.kubernetes.io/desired-replicas",
  max: "deployment.kubernetes.io/max-replicas",
} as const;

export const replicasOf = (o: Deployment | ReplicaSet): number => o.spec.replicas ?? 1;
export const isRolling = (d: Deployment): boolean =>
  (d.spec.strategy?.type ?? "RollingUpdate") === "RollingUpdate";

/** Resolves maxSurge and maxUnavailable to numbers of pods. At least one is above zero. */
export function resolveFenceposts(d: Deployment): { surge: number; unavailable: number } {
  const rolling = d.spec.strategy?.rollingUpdate;
  const surge = scaledValueFromIntOrPercent(rolling?.maxSurge ?? "25%", replicasOf(d), true);
  const unavailable = scaledValueFromIntOrPercent(
    rolling?.maxUnavailable ?? "25%",
    replicasOf(d),
    false,
  );
  return surge === 0 && unavailable === 0 ? { surge, unavailable: 1 } : { surge, unavailable };
}

export const maxSurge = (d: Deployment): number => (isRolling(d) ? resolveFenceposts(d).surge : 0);

export function maxUnavailable(d: Deployment): number {
  if (!isRolling(d) || replicasOf(d) === 0) return 0;
  return Math.min(resolveFenceposts(d).unavailable, replicasOf(d));
}

/** The API server defaults the deadline to 600 s. The largest int32 disables it. */
export const hasProgressDeadline = (d: Deployment): boolean =>
  d.spec.progressDeadlineSeconds !== undefined && d.spec.progressDeadlineSeconds !== 2147483647;

export const desiredReplicaCount = (sets: readonly ReplicaSet[]): number =>
  sets.reduce((n, rs) => n + replicasOf(rs), 0);
export const actualReplicaCount = (sets: readonly ReplicaSet[]): number =>
  sets.reduce((n, rs) => n + (rs.status?.replicas ?? 0), 0);
export const readyReplicaCount = (sets: readonly ReplicaSet[]): number =>
  sets.reduce((n, rs) => n + (rs.status?.readyReplicas ?? 0), 0);
export const availableReplicaCount = (sets: readonly ReplicaSet[]): number =>
  sets.reduce((n, rs) => n + (rs.status?.availableReplicas ?? 0), 0);
/** Counts available pods, except those that a pending scale-down will delete. */
export const availableAfterScaleDown = (sets: readonly ReplicaSet[]): number =>
  sets.reduce((n, rs) => n + Math.min(rs.status?.availableReplicas ?? 0, replicasOf(rs)), 0);
/**
 * Undefined if a synced ReplicaSet does not report the count. A ReplicaSet that was never synced
 * counts as 0.
 */
export function terminatingReplicaCount(sets: readonly ReplicaSet[]): number | undefined {
  let total = 0;
  for (const { status } of sets) {
    if (status?.terminatingReplicas === undefined && status?.observedGeneration) return undefined;
    total += status?.terminatingReplicas ?? 0;
  }
  return total;
}
export const isActiveSet = (rs: ReplicaSet): boolean => replicasOf(rs) > 0;

/** The revision annotation as a 64-bit integer, or 0 if it is absent. */
export const revisionOf = (o: Deployment | ReplicaSet): bigint =>
  parseInt64(o.metadata.annotations?.[annotations.revision]) ?? 0n;

function numberAnnotation(rs: ReplicaSet, name: string): number | undefined {
  const text = rs.metadata.annotations?.[name];
  return text !== undefined && /^-?\d+$/.test(text) ? Number(text) : undefined;
}
export const desiredReplicasAnnotation = (rs: ReplicaSet) =>
  numberAnnotation(rs, annotations.desired);
export const maxReplicasAnnotation = (rs: ReplicaSet) => numberAnnotation(rs, annotations.max);

/** Largest first, then newest first. */
export const bySizeNewer = (a: ReplicaSet, b: ReplicaSet): number =>
  replicasOf(b) - replicasOf(a) || byCreation(b, a);
/** Largest first, then oldest first. */
export const bySizeOlder = (a: ReplicaSet, b: ReplicaSet): number =>
  replicasOf(b) - replicasOf(a) || byCreation(a, b);
export const byRevision = (a: ReplicaSet, b: ReplicaSet): number =>
  Number(revisionOf(a) - revisionOf(b)) || byCreation(a, b);

/**
 * Whether the ReplicaSet controller has yet to observe the spec, so that the number of pods is
 * unknown.
 */
export const hasStaleStatus = (rs: ReplicaSet): boolean =>
  (rs.status?.observedGeneration ?? 0) < (rs.metadata.generation ?? 0);

/** Whether the ReplicaSet is known to have no surplus pods. */
export const hasNoSurplusPods = (rs: ReplicaSet): boolean =>
  !hasStaleStatus(rs) && (rs.status?.replicas ?? 0) <= replicasOf(rs);

/** Counts the pods that a ReplicaSet has or may still create. */
const maxPodCount = (rs: ReplicaSet): number => Math.max(replicasOf(rs), rs.status?.replicas ?? 0);

/**
 * Returns the replica count for the new ReplicaSet, limited so that the total number of pods stays
 * within maxSurge.
 */
export function newSetReplicas(
  d: Deployment,
  all: readonly ReplicaSet[],
  newSet: ReplicaSet,
): number {
  if (!isRolling(d)) return replicasOf(d);
  const others = all.filter((rs) => rs !== newSet);
  if (others.some(hasStaleStatus)) return replicasOf(newSet);
  const headroom =
    replicasOf(d) +
    maxSurge(d) -
    replicasOf(newSet) -
    others.reduce((n, rs) => n + maxPodCount(rs), 0);
  if (headroom <= 0) return replicasOf(newSet);
  return replicasOf(newSet) + Math.min(headroom, replicasOf(d) - replicasOf(newSet));
}

/** One ReplicaSet's share of the replicas to add, in proportion to its size. */
export function getReplicaSetProportion(
  rs: ReplicaSet,
  d: Deployment,
  toAdd: number,
  added: number,
): number {
  if (replicasOf(rs) === 0 || toAdd === 0 || toAdd === added) return 0;
  const share = getReplicaSetFraction(rs, d);
  const left = toAdd - added;
  return toAdd > 0 ? Math.min(share, left) : Math.max(share, left);
}

function getReplicaSetFraction(rs: ReplicaSet, d: Deployment): number {
  if (replicasOf(d) === 0) return -replicasOf(rs);
  const before = maxReplicasAnnotation(rs) || d.status?.replicas || 0;
  if (before === 0) return 0;
  return roundHalfAway((replicasOf(rs) * (replicasOf(d) + maxSurge(d))) / before) - replicasOf(rs);
}

const roundHalfAway = (x: number) => (x < 0 ? -Math.round(-x) : Math.round(x));
