// How many pods a measurement asks for
// (k8s.io/kubernetes/pkg/controller/podautoscaler, replica_calculator.go).
import type * as core from "../../api/gen/core/v1.ts";
import { toMilli } from "../../api/quantity.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { sidecarsOf } from "../../api/rules/pods.ts";
import { podRequests } from "../../api/rules/resources.ts";

/** What a pod used, in thousandths. Times are in milliseconds. */
export interface Sample {
  value: number;
  at: number;
  window: number;
}

/** By how much of the target the use may differ before anything is scaled. */
export interface Tolerances {
  down: number;
  up: number;
}

export interface Timing {
  now: number;
  /** How long after its start a pod's CPU may be that of its start. */
  cpuInitialization: number;
  /** How long after its start a pod that is not ready has never been. */
  initialReadiness: number;
}

/** Use beside its target: 1 when it is met. */
type Ratio = (values: ReadonlyMap<string, number>) => { ratio: number; utilization?: number; average: number };

export interface Question {
  current: number;
  pods: readonly core.Pod[];
  samples: ReadonlyMap<string, Sample>;
  /** A sample of CPU says little of a pod that starts. */
  isCpu: boolean;
  ratio: Ratio;
  /** What a pod without a sample counts as, where counting it as idle would take pods away. */
  busy(pod: string): number;
  tolerances: Tolerances;
  timing: Timing;
}

export interface Proposal {
  replicas: number;
  utilization?: number;
  average: number;
}

export const isWithin = (ratio: number, { down, up }: Tolerances): boolean => 1 - down <= ratio && ratio <= 1 + up;

const time = (text: string | undefined): number => (text === undefined ? Number.NaN : Date.parse(text));

/** Whether the pod's use says nothing about its work. */
function isStarting(pod: core.Pod, sample: Sample, { now, cpuInitialization, initialReadiness }: Timing): boolean {
  const ready = condition(pod, "Ready");
  if (!ready || !pod.status?.startTime) return true;
  const started = time(pod.status.startTime);
  const changed = time(ready.lastTransitionTime);
  const isUnready = ready.status === "False";
  if (started + cpuInitialization > now) return isUnready || sample.at < changed + sample.window;
  return isUnready && started + initialReadiness > changed;
}

export function proposal({ current, pods, samples, isCpu, ratio, busy, tolerances, timing }: Question): Proposal {
  if (pods.length === 0) throw new Error("no pods returned by selector while calculating replica count");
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
  if (values.size === 0) throw new Error("did not receive metrics for targeted pods (pods might be unready)");
  const first = ratio(values);
  const keep = { ...first, replicas: current };
  const withUnready = unready.length > 0 && first.ratio > 1;
  if (!withUnready && missing.length === 0)
    return isWithin(first.ratio, tolerances) ? keep : { ...first, replicas: Math.ceil(first.ratio * values.size) };

  // What is not known is counted so that it speaks against a change.
  if (first.ratio !== 1) for (const name of missing) values.set(name, first.ratio < 1 ? busy(name) : 0);
  if (withUnready) for (const name of unready) values.set(name, 0);
  const second = ratio(values).ratio;
  const turned = (first.ratio < 1 && second > 1) || (first.ratio > 1 && second < 1);
  if (isWithin(second, tolerances) || turned) return keep;
  const replicas = Math.ceil(second * values.size);
  return (second < 1 && replicas > current) || (second > 1 && replicas < current) ? keep : { ...first, replicas };
}

const sum = (values: Iterable<number>): number => {
  let total = 0;
  for (const value of values) total += value;
  return total;
};

/** Use per pod, in thousandths. */
export const byAverage =
  (target: number): Ratio =>
  (values) => {
    const average = Math.trunc(sum(values.values()) / values.size);
    return { ratio: average / target, average };
  };

/** Use in percent of what the pods request. */
export const byUtilization =
  (target: number, requests: ReadonlyMap<string, number>): Ratio =>
  (values) => {
    const known = [...values].filter(([name]) => requests.has(name));
    const requested = sum(known.map(([name]) => requests.get(name)!));
    if (requested === 0) throw new Error("no metrics returned matched known pods");
    const used = sum(known.map(([, value]) => value));
    const utilization = Math.trunc((used * 100) / requested);
    return { ratio: utilization / target, utilization, average: Math.trunc(used / known.length) };
  };

/** What each pod, or one container of each, requests, in thousandths. Throws where one requests nothing. */
export function requestsOf(pods: readonly core.Pod[], resource: string, container?: string): Map<string, number> {
  return new Map(pods.map((pod) => [pod.metadata.name!, requestOf(pod, resource, container)]));
}

function requestOf({ metadata, spec }: core.Pod, resource: string, container?: string): number {
  if (container === undefined && spec.resources?.requests && Object.keys(spec.resources.requests).length > 0) {
    const whole = podRequests(spec).get(resource);
    if (whole === undefined) throw new Error(`missing pod-level request for ${resource} in Pod ${metadata.name}`);
    return resource === "cpu" ? whole : whole * 1000;
  }
  const all = [...spec.containers, ...sidecarsOf(spec)].filter((c) => container === undefined || c.name === container);
  if (all.length === 0) throw new Error(`container ${container} not found in Pod ${metadata.name}`);
  return sum(
    all.map((c) => {
      const request = c.resources?.requests?.[resource];
      if (request === undefined) throw new Error(`missing request for ${resource} in container ${c.name} of Pod ${metadata.name}`);
      return toMilli(request);
    }),
  );
}

/** What the value of one object, or of something outside, asks for. `total` and `target` are in thousandths. */
export function byTotal(current: number, total: number, target: number, tolerances: Tolerances, pods: readonly core.Pod[]): number {
  const ratio = total / target;
  if (current === 0) return Math.ceil(ratio);
  if (isWithin(ratio, tolerances)) return current;
  return Math.min(2 ** 31 - 1, Math.ceil(ratio * pods.filter((pod) => pod.status?.phase === "Running" && isReady(pod)).length));
}

/** The same for a target per pod. */
export function byShare(running: number, total: number, target: number, tolerances: Tolerances): { replicas: number; average: number } {
  const changes = !isWithin(total / (target * running), tolerances);
  return {
    replicas: changes ? Math.min(2 ** 31 - 1, Math.ceil(total / target)) : running,
    average: Math.ceil(total / Math.max(1, running)),
  };
}
