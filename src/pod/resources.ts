// Converts requests and limits to cgroup values and OOM scores.

import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { toBytes, toMilli } from "../api/quantity.ts";
import { initAndRegularContainers, isSidecar } from "../api/rules/pods.ts";
import { podQos, qosClass } from "../api/rules/qos.ts";
import { type Amounts, podLimits, podRequests, resourceAmount } from "../api/rules/resources.ts";
import { cachedByResources } from "../api/rules/resources-cache.ts";
import { SYSTEM_NODE_CRITICAL } from "../api/rules/well-known.ts";

/** Parses a CPU quantity into millicores. An unset quantity is 0. */
const milliCpu = (text: string | undefined): number => (text === undefined ? 0 : toMilli(text));
const bytes = (text: string | undefined): number => (text === undefined ? 0 : toBytes(text));

/** The kernel rounds memory limits down to whole pages. */
export const PAGE_SIZE = 4096;

/** Microseconds. */
export const DEFAULT_CPU_PERIOD = 100_000;

/**
 * Converts a request in millicores to cpu.shares: 1024 per CPU, clamped to the range 2 to 262144.
 */
export const cpuShares = (milli: number): number =>
  milli === 0 ? 2 : Math.min(262_144, Math.max(2, Math.floor((milli * 1024) / 1000)));

/** Returns the CFS quota in microseconds per period: at least 1000, or 0 for no limit. */
export const cpuQuota = (milli: number, period = DEFAULT_CPU_PERIOD): number =>
  milli === 0 ? 0 : Math.max(1000, Math.floor((milli * period) / 1000));

const memoryRequest = ({ resources }: Pick<coreV1.Container, "resources">): number =>
  bytes(resources?.requests?.memory ?? resources?.limits?.memory);

/**
 * Divides the part of the pod-level memory request that no container requests among the containers,
 * in bytes.
 */
function remainingMemoryPerContainer(spec: coreV1.PodSpec): number {
  const podLevel = spec.resources?.requests?.memory;
  if (podLevel === undefined) return 0;
  const { resources: _, overhead: __, ...containersOnly } = spec;
  return Math.trunc(
    (bytes(podLevel) - (podRequests(containersOnly).get("memory") ?? 0)) /
      (spec.containers.length + (spec.initContainers?.length ?? 0)),
  );
}

/** Returns a container's oom_score_adj (upstream's pkg/kubelet/qos). `nodeMemory` is in bytes. */
export function oomScoreAdj(
  pod: coreV1.Pod,
  container: coreV1.Container,
  nodeMemory: number,
): number {
  const { spec } = pod;
  if ((spec.priority ?? 0) >= SYSTEM_NODE_CRITICAL) return -997;
  const qos = podQos(pod);
  if (qos === "Guaranteed") return -997;
  if (qos === "BestEffort") return 1000;
  const adjust = (request: number) =>
    1000 - Math.trunc((1000 * (request + remainingMemoryPerContainer(spec))) / nodeMemory);
  // A sidecar must not be OOM-killed before the regular containers.
  const regularScore = isSidecar(container)
    ? adjust(Math.min(...spec.containers.map(memoryRequest)))
    : 1000;
  return Math.min(999, Math.max(3, Math.min(adjust(memoryRequest(container)), regularScore)));
}

export interface LinuxResources {
  cpuPeriod: bigint;
  cpuQuota: bigint;
  cpuShares: bigint;
  memoryLimitInBytes: bigint;
  oomScoreAdj: bigint;
}

export function containerResources(
  pod: coreV1.Pod,
  container: coreV1.Container,
  nodeMemory: number,
  period = DEFAULT_CPU_PERIOD,
): LinuxResources {
  const { limits, requests } = container.resources ?? {};
  // A container without a limit inherits the pod-level limit.
  const podLevel = pod.spec.resources?.limits;
  const cpuLimit = milliCpu(limits?.cpu) || milliCpu(podLevel?.cpu);
  return {
    cpuPeriod: BigInt(period),
    cpuQuota: BigInt(cpuQuota(cpuLimit, period)),
    cpuShares: BigInt(cpuShares(requests?.cpu === undefined ? cpuLimit : milliCpu(requests.cpu))),
    memoryLimitInBytes: BigInt(bytes(limits?.memory) || bytes(podLevel?.memory)),
    oomScoreAdj: BigInt(oomScoreAdj(pod, container, nodeMemory)),
  };
}

export interface PodTotals {
  /** Milli-CPUs and bytes; a limit is undefined where a container has none. */
  cpuRequest: number;
  cpuLimit?: number;
  memoryRequest: number;
  memoryLimit?: number;
}

/**
 * A pod's CPU or memory is limited if it has a pod-level limit, or if all of its containers have
 * one.
 */
function completeLimits(spec: coreV1.PodSpec): Amounts {
  const limits = podLimits(spec);
  const all = initAndRegularContainers(spec);
  for (const name of ["cpu", "memory"]) {
    const isLimited = ({ resources }: Pick<coreV1.Container, "resources">) =>
      resourceAmount(name, resources?.limits?.[name] ?? 0) !== 0;
    if (!isLimited(spec) && !all.every(isLimited)) limits.delete(name);
  }
  return limits;
}

/**
 * The limits for a pod's sandbox and status. Before 1.38, they include sums that leave out
 * containers without a limit.
 */
export const reportedLimits = (spec: coreV1.PodSpec, gates: FeatureGates): Amounts =>
  gates.has("CompletePodLimits") ? completeLimits(spec) : podLimits(spec);

/** Returns a pod's total requests and limits. */
export const podTotals: (spec: coreV1.PodSpec) => Readonly<PodTotals> = cachedByResources(
  (spec) => {
    const requests = podRequests(spec);
    const limits = completeLimits(spec);
    return {
      // A BestEffort pod has the least weight, whatever its overhead is.
      cpuRequest: qosClass(spec) === "BestEffort" ? 0 : (requests.get("cpu") ?? 0),
      cpuLimit: limits.get("cpu"),
      memoryRequest: requests.get("memory") ?? 0,
      memoryLimit: limits.get("memory"),
    };
  },
);
