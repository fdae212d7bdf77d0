// The scheduling data of a pod, computed once per pod update.

import { deepEqual } from "../api/equal.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { type HostPort, hostPorts } from "../api/rules/host-ports.ts";
import { pvcNamesOf } from "../api/rules/pod-references.ts";
import { effectiveRequests } from "../api/rules/resources.ts";
import { type AffinityTerms, affinityTerms } from "./affinity-terms.ts";
import type { Columns, Usage } from "./columns.ts";
import type { Profile } from "./framework/profile.ts";
import { ignoredVerdicts } from "./verdicts.ts";

/** What a pod takes up on a node. A bound pod needs no more, and may have another scheduler. */
export interface PodFootprint {
  readonly pod: coreV1.Pod;
  /** "namespace/name" */
  readonly key: string;
  readonly priority: number;
  readonly usage: Usage;
  /** Whether the pod requests neither CPU nor memory. */
  readonly bestEffort: boolean;
  readonly ports: readonly HostPort[];
  readonly hasPvcs: boolean;
  readonly affinityTerms: AffinityTerms | undefined;
}

/** A pod that this scheduler is to place. */
export interface PodInfo extends PodFootprint {
  readonly profile: Profile;
  /** The kernel's verdict bits that the profile ignores. */
  readonly ignoredVerdictBits: number;
}

/** The requests that scoring assumes for a container that has none. */
const defaultRequests = { cpu: "100m", memory: "200Mi" };

export const podKey = (pod: coreV1.Pod) => `${pod.metadata.namespace}/${pod.metadata.name}`;

/**
 * Whether the pod is queued for a deferred resize. That is the only reason for a bound pod to be in
 * the queue.
 */
export const isResize = ({ pod }: PodFootprint): boolean => !!pod.spec.nodeName;

export function podFootprint(pod: coreV1.Pod, columns: Columns): PodFootprint {
  const requests = effectiveRequests(pod);
  requests.set("pods", 1);
  const slots: [number, number][] = [];
  const slotlessRequests: [string, number][] = [];
  for (const [name, amount] of requests) {
    if (amount === 0) continue;
    const slot = columns.slot(name);
    if (slot === undefined) slotlessRequests.push([name, amount]);
    else slots.push([slot, amount]);
  }
  const nonzero = effectiveRequests(pod, defaultRequests);
  return {
    pod,
    key: podKey(pod),
    priority: pod.spec.priority ?? 0,
    usage: {
      slots,
      slotlessRequests,
      nonzeroCpu: nonzero.get("cpu") ?? 0,
      nonzeroMemory: nonzero.get("memory") ?? 0,
    },
    bestEffort: !requests.get("cpu") && !requests.get("memory"),
    ports: hostPorts(pod.spec),
    hasPvcs: pvcNamesOf(pod).size > 0,
    affinityTerms: affinityTerms(pod),
  };
}

/** Any change to a pod's spec, except its binding, increases its generation. */
const haveFirstSpec = ({ metadata: a }: coreV1.Pod, { metadata: b }: coreV1.Pod): boolean =>
  a.uid === b.uid && a.generation === 1 && b.generation === 1;

/** The footprint of a pod's next state. Most updates are its binding, or of its status. */
export function nextFootprint(
  known: PodFootprint | undefined,
  pod: coreV1.Pod,
  columns: Columns,
): PodFootprint {
  if (!known || !haveFirstSpec(known.pod, pod)) return podFootprint(pod, columns);
  const { key, priority, usage, bestEffort, ports, hasPvcs, affinityTerms } = known;
  return { pod, key, priority, usage, bestEffort, ports, hasPvcs, affinityTerms };
}

export function podInfo(pod: coreV1.Pod, columns: Columns, profile: Profile): PodInfo {
  // This comes first, because it gives new resources their columns.
  const footprint = podFootprint(pod, columns);
  const ignoredVerdictBits = ignoredVerdicts(profile, columns.resources);
  return { ...footprint, profile, ignoredVerdictBits };
}

export const haveSameLabels = (a: coreV1.Pod, b: coreV1.Pod): boolean =>
  deepEqual(a.metadata.labels, b.metadata.labels);
