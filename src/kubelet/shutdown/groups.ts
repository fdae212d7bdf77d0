// Groups pods by priority for graceful node shutdown, and gives each group its grace period. Pure.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { SYSTEM_CLUSTER_CRITICAL } from "../../api/rules/well-known.ts";

/**
 * The shutdown grace period, in seconds, for pods whose priority is at least `priority` and below
 * the next group's priority.
 */
export interface ShutdownGroup {
  readonly priority: number;
  readonly seconds: number;
}

export interface ShutdownSettings {
  /** The total grace period, in milliseconds. */
  readonly shutdownGracePeriod: number;
  /** The final part of `shutdownGracePeriod`, which is reserved for critical pods. */
  readonly shutdownGracePeriodCriticalPods: number;
  readonly shutdownGracePeriodByPodPriority: readonly ShutdownGroup[];
}

const formatSeconds = (ms: number) => `${ms / 1000}s`;

/**
 * Returns the groups by ascending priority; none if graceful shutdown is off. Throws upstream's
 * message for invalid settings.
 */
export function shutdownGroups(settings: ShutdownSettings): ShutdownGroup[] {
  const {
    shutdownGracePeriod: total,
    shutdownGracePeriodCriticalPods: critical,
    shutdownGracePeriodByPodPriority: byPriority,
  } = settings;
  const invalid = (why: string) => new Error(`invalid configuration: ${why}`);
  if (critical > total)
    throw invalid(
      `shutdownGracePeriodCriticalPods ${formatSeconds(critical)} must be <= shutdownGracePeriod ${formatSeconds(total)}`,
    );
  for (const [name, ms] of Object.entries({
    shutdownGracePeriod: total,
    shutdownGracePeriodCriticalPods: critical,
  }))
    if (ms > 0 && ms < 1000)
      throw invalid(`${name} ${formatSeconds(ms)} must be either zero or otherwise >= 1 sec`);
  if (byPriority.length > 0 && total > 0)
    throw invalid(
      "Cannot specify both shutdownGracePeriodByPodPriority and shutdownGracePeriod at the same time",
    );
  if (byPriority.length > 0) return [...byPriority].sort((a, b) => a.priority - b.priority);
  if (total === 0) return [];
  return [
    { priority: 0, seconds: Math.trunc((total - critical) / 1000) },
    { priority: SYSTEM_CLUSTER_CRITICAL, seconds: Math.trunc(critical / 1000) },
  ];
}

/**
 * Puts each pod in the highest group whose priority is at most the pod's. Pods below all groups go
 * in the lowest group.
 */
export function groupByPriority(
  groups: readonly ShutdownGroup[],
  pods: readonly coreV1.Pod[],
): [ShutdownGroup, coreV1.Pod[]][] {
  const found = groups.map((group): [ShutdownGroup, coreV1.Pod[]] => [group, []]);
  for (const pod of pods) {
    const at = groups.findLastIndex(({ priority }) => priority <= (pod.spec.priority ?? 0));
    found[Math.max(0, at)]![1].push(pod);
  }
  return found;
}
