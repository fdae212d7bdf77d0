// Calculates replica counts from metric values (k8s.io/kubernetes/pkg/controller/podautoscaler,
// replica_calculator.go).

import type * as core from "../../api/gen/core/v1.ts";
import { toMilli } from "../../api/quantity.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { sidecarsOf } from "../../api/rules/pods.ts";
import { podRequests } from "../../api/rules/resources.ts";
import { sum } from "../../platform/sum.ts";

/** A pod's metric, in milli-units. Times are in milliseconds. */
export interface Sample {
  value: number;
  timestamp: number;
  window: number;
}

/** How far the usage ratio may deviate from 1 without scaling. */
export interface Tolerances {
  down: number;
  up: number;
}

export interface Timing {
  now: number;
  /** How long after a pod starts its CPU samples may be ignored. */
  cpuInitializationPeriod: number;
  /** A pod that became unready within this time of its start is treated as never ready. */
  initialReadinessDelay: number;
}

/** Computes usage divided by the target. */
type Ratio = (values: ReadonlyMap<string, number>) => {
  ratio: number;
  utilization?: number;
  average: number;
};

export interface ReplicaInput {
  current: number;
  pods: readonly core.Pod[];
  samples: ReadonlyMap<string, Sample>;
  /** CPU samples of starting pods are ignored. */
  isCpu: boolean;
  ratio: Ratio;
  /** The value assumed for a pod without metrics during a scale-down. */
  fallbackValue(pod: string): number;
  tolerances: Tolerances;
  timing: Timing;
}

export interface Proposal {
  replicas: number;
  utilization?: number;
  average: number;
}

const NO_PODS = "no pods returned by selector while calculating replica count";

export const isWithinTolerance = (ratio: number, { down, up }: Tolerances): boolean =>
  1 - down <= ratio && ratio <= 1 + up;

const time = (text: string | undefined): number =>
  text === undefined ? Number.NaN : Date.parse(text);

/** Whether the CPU sample reflects the pod's startup instead of its load. */
function isStarting(
  pod: core.Pod,
  sample: Sample,
  { now, cpuInitializationPeriod, initialReadinessDelay }: Timing,
): boolean {
  const ready = condition(pod, "Ready");
  if (!ready || !pod.status?.startTime) return true;
  const started = time(pod.status.startTime);
  const changed = time(ready.lastTransitionTime);
  const isUnready = ready.status === "False";
  if (started + cpuInitializationPeriod > now)
    return isUnready || sample.timestamp < changed + sample.window;
  return isUnready && started + initialReadinessDelay > changed;
}

export function calculateReplicas({
  current,
  pods,
  samples,
  isCpu,
  ratio,
  fallbackValue,
  tolerances,
  timing,
}: ReplicaInput): Proposal {
  if (pods.length === 0) throw new Error(NO_PODS);
  const values = new Map<string, number>();
  const unready: string[] = [];
  const missing: string[] = [];
  for (const pod of pods) {
    const name = pod.metadata.name!;
    if (pod.metadata.deletionTimestamp || pod.status?.phase === "Failed") continue;
    const sample = samples.get(name);
    if (pod.status?.phase === "Pending") unready.push(name);
    else if (!sample) missing.push(name);
    else if (isCpu && isStarting(pod, sample, timing)) unready.push(name);
    else values.set(name, sample.value);
  }
  if (values.size === 0)
    throw new Error("did not receive metrics for targeted pods (pods might be unready)");
  const first = ratio(values);
  const unchanged = { ...first, replicas: current };
  const withUnready = unready.length > 0 && first.ratio > 1;
  if (!withUnready && missing.length === 0)
    return isWithinTolerance(first.ratio, tolerances)
      ? unchanged
      : { ...first, replicas: Math.ceil(first.ratio * values.size) };

  // Fill in missing values conservatively, so that they dampen the change.
  if (first.ratio !== 1)
    for (const name of missing) values.set(name, first.ratio < 1 ? fallbackValue(name) : 0);
  if (withUnready) for (const name of unready) values.set(name, 0);
  const newRatio = ratio(values).ratio;
  const changesDirection = (first.ratio < 1 && newRatio > 1) || (first.ratio > 1 && newRatio < 1);
  if (isWithinTolerance(newRatio, tolerances) || changesDirection) return unchanged;
  const replicas = Math.ceil(newRatio * values.size);
  return (newRatio < 1 && replicas > current) || (newRatio > 1 && replicas < current)
    ? unchanged
    : { ...first, replicas };
}

/** The target is the usage per pod, in milli-units. */
export const metricUsageRatio =
  (target: number): Ratio =>
  (values) => {
    const average = Math.trunc(sum(values.values()) / values.size);
    return { ratio: average / target, average };
  };

/** The target is a percentage of the pods' requests. */
export const resourceUtilizationRatio =
  (target: number, requests: ReadonlyMap<string, number>): Ratio =>
  (values) => {
    const known = [...values].filter(([name]) => requests.has(name));
    const requested = sum(known.map(([name]) => requests.get(name)!));
    if (requested === 0) throw new Error("no metrics returned matched known pods");
    const used = sum(known.map(([, value]) => value));
    const utilization = Math.min(2 ** 31 - 1, Math.trunc((used * 100) / requested));
    return { ratio: utilization / target, utilization, average: Math.trunc(used / known.length) };
  };

/**
 * The request of each pod, or of one of its containers, in milli-units. Throws if a request is
 * missing.
 */
export function requestsOf(
  pods: readonly core.Pod[],
  resource: string,
  container?: string,
): Map<string, number> {
  return new Map(pods.map((pod) => [pod.metadata.name!, requestOf(pod, resource, container)]));
}

function requestOf({ metadata, spec }: core.Pod, resource: string, container?: string): number {
  if (
    container === undefined &&
    spec.resources?.requests &&
    Object.keys(spec.resources.requests).length > 0
  ) {
    const podLevel = podRequests({ ...spec, overhead: undefined }).get(resource);
    if (podLevel === undefined)
      throw new Error(`missing pod-level request for ${resource} in Pod ${metadata.name}`);
    return resource === "cpu" ? podLevel : podLevel * 1000;
  }
  const all = [...spec.containers, ...sidecarsOf(spec)].filter(
    (c) => container === undefined || c.name === container,
  );
  if (all.length === 0) throw new Error(`container ${container} not found in Pod ${metadata.name}`);
  return sum(
    all.map((c) => {
      const request = c.resources?.requests?.[resource];
      if (request === undefined)
        throw new Error(
          `missing request for ${resource} in container ${c.name} of Pod ${metadata.name}`,
        );
      return toMilli(request);
    }),
  );
}

/**
 * The replicas for an object or external metric with a Value target. `total` and `target` are in
 * milli-units.
 */
export function usageRatioReplicaCount(
  current: number,
  total: number,
  target: number,
  tolerances: Tolerances,
  pods: readonly core.Pod[],
): number {
  const ratio = total / target;
  if (current === 0) return Math.ceil(ratio);
  if (isWithinTolerance(ratio, tolerances)) return current;
  if (pods.length === 0) throw new Error(`unable to calculate ready pods: ${NO_PODS}`);
  return Math.min(
    2 ** 31 - 1,
    Math.ceil(ratio * pods.filter((pod) => pod.status?.phase === "Running" && isReady(pod)).length),
  );
}

/** The replicas for an object or external metric with an AverageValue target. */
export function perPodMetricReplicas(
  running: number,
  total: number,
  target: number,
  tolerances: Tolerances,
): { replicas: number; average: number } {
  const changes = !isWithinTolerance(total / (target * running), tolerances);
  return {
    replicas: changes ? Math.min(2 ** 31 - 1, Math.ceil(total / target)) : running,
    average: Math.ceil(total / Math.max(1, running)),
  };
}
