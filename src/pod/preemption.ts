// Chooses the pods that the kubelet terminates to admit a critical pod (upstream's
// CriticalPodAdmissionHandler).

import type * as coreV1 from "../api/gen/core/v1.ts";
import { podQos } from "../api/rules/qos.ts";
import { podRequests } from "../api/rules/resources.ts";
import {
  type AdmissionContext,
  type AdmissionFailure,
  admissionFailure,
  checkPlacement,
  INSUFFICIENT_RESOURCE_PREFIX,
  shortagesOf,
} from "./admission.ts";
import { isCritical } from "./labels.ts";
import type { TerminationCause } from "./lifecycle.ts";

export const preemption: TerminationCause = {
  reason: "Preempting",
  message: "Preempted in order to admit critical pod",
  disruption: true,
  disruptionMessage: "Pod was preempted by Kubelet to accommodate a critical pod.",
};

/** The pod is admitted if neither is set. */
export interface AdmissionDecision {
  failure?: AdmissionFailure | undefined;
  /** The pod fits once these have stopped. */
  victims?: coreV1.Pod[];
  /** With `victims`, the first resource that the pod lacks. */
  lacking?: string;
}

/** The amount that is still missing of each resource. */
type Deficit = readonly (readonly [resource: string, amount: number])[];

interface Candidate {
  pod: coreV1.Pod;
  frees(resource: string): number;
}

function candidateOf(pod: coreV1.Pod): Candidate {
  const requests = podRequests(pod.spec);
  return { pod, frees: (resource) => (resource === "pods" ? 1 : (requests.get(resource) ?? 0)) };
}

function mayPreempt(critical: coreV1.Pod, other: coreV1.Pod): boolean {
  if (!isCritical(other)) return true;
  const own = critical.spec.priority;
  return own !== undefined && own > (other.spec.priority ?? own);
}

const deficitWithout = (deficit: Deficit, gone: readonly Candidate[]): Deficit =>
  deficit
    .map(
      ([name, amount]) => [name, gone.reduce((left, c) => left - c.frees(name), amount)] as const,
    )
    .filter(([, amount]) => amount > 0);

/** The candidate that leaves the least of the deficit, and of several such the smallest. */
function bestCandidate(candidates: Iterable<Candidate>, deficit: Deficit): Candidate {
  const distance = (c: Candidate): number =>
    deficit.reduce((sum, [name, amount]) => sum + Math.max(0, 1 - c.frees(name) / amount) ** 2, 0);
  const compare = (a: Candidate, b: Candidate): number =>
    distance(a) - distance(b) ||
    a.frees("memory") - b.frees("memory") ||
    a.frees("cpu") - b.frees("cpu");
  return [...candidates].reduce((best, next) => (compare(next, best) <= 0 ? next : best));
}

/** A QoS class loses pods only for what all pods of the lower classes could not free. */
function chooseVictims(candidates: readonly Candidate[], deficit: Deficit): coreV1.Pod[] {
  const victims: Candidate[] = [];
  let lower = candidates;
  for (const qos of ["Guaranteed", "Burstable", "BestEffort"]) {
    const ofClass = new Set(lower.filter(({ pod }) => podQos(pod) === qos));
    lower = lower.filter((each) => !ofClass.has(each));
    let left = deficitWithout(deficit, [...victims, ...lower]);
    while (left.length > 0) {
      const victim = bestCandidate(ofClass, left);
      ofClass.delete(victim);
      victims.push(victim);
      left = deficitWithout(left, [victim]);
    }
  }
  return victims.map(({ pod }) => pod);
}

/** Like `admissionFailure`, but makes room for a critical pod that lacks only resources. */
export function decideAdmission(
  pod: coreV1.Pod,
  others: readonly coreV1.Pod[],
  admission: AdmissionContext,
): AdmissionDecision {
  const failure = admissionFailure(pod, others, admission);
  if (!isCritical(pod) || !failure?.message.startsWith(INSUFFICIENT_RESOURCE_PREFIX))
    return { failure };
  const otherFailure = checkPlacement(pod, others, admission);
  if (otherFailure) return { failure: otherFailure };

  const deficit: Deficit = Array.from(
    shortagesOf(pod, others, admission),
    ({ resource, requested, used, capacity }) => [resource, requested + used - capacity],
  );
  const candidates = others.filter((other) => mayPreempt(pod, other)).map(candidateOf);
  const unmet = deficitWithout(deficit, candidates);
  if (unmet.length === 0)
    return { victims: chooseVictims(candidates, deficit), lacking: deficit[0]?.[0] };
  const list = unmet.map(([name, amount]) => `(res: ${name}, q: ${amount}), `).join("");
  return {
    failure: {
      reason: "UnexpectedAdmissionError",
      message: `Unexpected error while attempting to recover from admission failure: preemption: error finding a set of pods to preempt: no set of running pods found to reclaim resources: [${list}]`,
    },
  };
}
