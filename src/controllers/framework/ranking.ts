// Ranks pods for deletion on a scale-down
// (https://kubernetes.io/docs/concepts/workloads/controllers/replicaset/#scaling-a-replicaset).

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { isActive, sidecarsOf } from "../../api/rules/pods.ts";
import { readySince } from "./pods.ts";

const phases: Record<string, number> = { Pending: 0, Unknown: 1, Running: 2 };
const COST_ANNOTATION = "controller.kubernetes.io/pod-deletion-cost";

/**
 * A pod with its sort keys, which are computed once and not in each comparison. Times are in
 * milliseconds.
 */
interface Ranked {
  pod: coreV1.Pod;
  isReady: boolean;
  readySince: number | undefined;
  restarts: number;
  sidecarRestarts: number;
  created: number | undefined;
  /** The number of active related pods on the same node. */
  colocated: number;
  cost: number;
}

/**
 * Chooses `count` of `pods` to delete. Among otherwise equal pods, it prefers the nodes that run
 * the most `related` pods. `related` includes `pods`. `now` is in milliseconds.
 */
export function podsToDelete(
  pods: readonly coreV1.Pod[],
  related: readonly coreV1.Pod[],
  count: number,
  now: number,
): coreV1.Pod[] {
  if (count >= pods.length) return [...pods];
  const perNode = new Map<string, number>();
  for (const pod of related) {
    const node = pod.spec.nodeName;
    if (node && isActive(pod)) perNode.set(node, (perNode.get(node) ?? 0) + 1);
  }
  const ranked = pods.map((pod) => ({
    ...rank(pod),
    colocated: perNode.get(pod.spec.nodeName ?? "") ?? 0,
    cost: deletionCost(pod),
  }));
  return first(ranked, count, (time) => ageRank(time, now));
}

/**
 * Chooses the `count` pods that have got least far. Unlike `podsToDelete`, it knows no deletion
 * cost, and compares ages exactly.
 */
export const leastAdvancedPods = (pods: readonly coreV1.Pod[], count: number): coreV1.Pod[] =>
  first(pods.map(rank), count, (time) => -time);

/** Maps a time to a number that grows with its age. */
type Age = (time: number) => number;

const first = (ranked: Ranked[], count: number, age: Age): coreV1.Pod[] =>
  ranked
    .sort((a, b) => compare(a, b, age))
    .slice(0, count)
    .map(({ pod }) => pod);

const maxRestarts = (statuses: readonly coreV1.ContainerStatus[] = []): number =>
  Math.max(0, ...statuses.map(({ restartCount = 0 }) => restartCount));

function rank(pod: coreV1.Pod): Ranked {
  const sidecars = sidecarsOf(pod.spec).map(({ name }) => name);
  const { containerStatuses, initContainerStatuses } = pod.status ?? {};
  return {
    pod,
    isReady: isReady(pod),
    readySince: readySince(pod),
    restarts: maxRestarts(containerStatuses),
    sidecarRestarts: maxRestarts(
      initContainerStatuses?.filter(({ name }) => sidecars.includes(name)),
    ),
    created: created(pod),
    colocated: 0,
    cost: 0,
  };
}

function deletionCost(pod: coreV1.Pod): number {
  const text = pod.metadata.annotations?.[COST_ANNOTATION];
  return text !== undefined && /^(0|-?[1-9]\d*)$/.test(text) ? Number(text) : 0;
}

/** Negative when `a` should be deleted before `b`. */
function compare(a: Ranked, b: Ranked, age: Age): number {
  const assigned = Number(!!a.pod.spec.nodeName) - Number(!!b.pod.spec.nodeName);
  if (assigned !== 0) return assigned;
  const phase = (phases[a.pod.status?.phase ?? ""] ?? 0) - (phases[b.pod.status?.phase ?? ""] ?? 0);
  if (phase !== 0) return phase;
  const ready = Number(a.isReady) - Number(b.isReady);
  if (ready !== 0) return ready;
  if (a.cost !== b.cost) return a.cost - b.cost;
  if (a.colocated !== b.colocated) return b.colocated - a.colocated;
  if (a.isReady) {
    const byReady = youngerFirst(a.readySince, b.readySince, age, a.pod, b.pod);
    if (byReady !== 0) return byReady;
  }
  const byRestarts = b.restarts - a.restarts || b.sidecarRestarts - a.sidecarRestarts;
  if (byRestarts !== 0) return byRestarts;
  return youngerFirst(a.created, b.created, age, a.pod, b.pod);
}

const created = (pod: coreV1.Pod) =>
  pod.metadata.creationTimestamp ? Date.parse(pod.metadata.creationTimestamp) : undefined;

/** Compares ages, then UIDs. */
function youngerFirst(
  a: number | undefined,
  b: number | undefined,
  age: Age,
  podA: coreV1.Pod,
  podB: coreV1.Pod,
): number {
  if (a === b) return 0;
  if (a === undefined) return -1;
  if (b === undefined) return 1;
  const diff = age(a) - age(b);
  if (diff !== 0) return diff;
  return (podA.metadata.uid ?? "") < (podB.metadata.uid ?? "") ? -1 : 1;
}

/** Logarithmic, so that a scale-down does not always delete the newest pods of a batch. */
function ageRank(at: number, now: number): number {
  const age = (now - at) * 1e6;
  return age > 0 ? Math.floor(Math.log2(age)) : -1;
}
