// What scheduling needs to know of a pod, worked out once for each version of it.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { type HostPort, hostPorts } from "../api/rules/host-ports.ts";
import { claimsOf } from "../api/rules/pod-references.ts";
import { effectiveRequests } from "../api/rules/resources.ts";
import { type AffinityTerms, affinityTerms } from "./affinity-terms.ts";
import type { Columns, Usage } from "./columns.ts";
import { defaultProfile, type Profile } from "./framework/profile.ts";
import { ignoredVerdicts } from "./verdicts.ts";

export interface PodInfo {
  readonly pod: coreV1.Pod;
  /** "namespace/name" */
  readonly key: string;
  readonly priority: number;
  readonly usage: Usage;
  /** Requests neither cpu nor memory. */
  readonly bestEffort: boolean;
  readonly ports: readonly HostPort[];
  readonly hasClaims: boolean;
  /** What it says about other pods near it. */
  readonly terms: AffinityTerms | undefined;
  /** How it gets its node. */
  readonly profile: Profile;
  /** Bits of the kernel's verdict that don't count for it. */
  readonly ignored: number;
}

/** What a container without a request counts as when nodes are scored. */
const scored = { cpu: "100m", memory: "200Mi" };

export const podKey = (pod: coreV1.Pod) => `${pod.metadata.namespace}/${pod.metadata.name}`;

/** A queued pod that has a node waits for room for its deferred resize. */
export const isResize = ({ pod }: PodInfo): boolean => !!pod.spec.nodeName;

export function podInfo(pod: coreV1.Pod, columns: Columns, profile = defaultProfile): PodInfo {
  const requests = effectiveRequests(pod);
  requests.set("pods", 1);
  const slots: [number, number][] = [];
  const others: [string, number][] = [];
  for (const [name, amount] of requests) {
    if (amount === 0) continue;
    const slot = columns.slot(name);
    if (slot === undefined) others.push([name, amount]);
    else slots.push([slot, amount]);
  }
  const floors = effectiveRequests(pod, scored);
  return {
    pod,
    key: podKey(pod),
    priority: pod.spec.priority ?? 0,
    usage: { slots, others, nonzeroCpu: floors.get("cpu") ?? 0, nonzeroMemory: floors.get("memory") ?? 0 },
    bestEffort: !requests.get("cpu") && !requests.get("memory"),
    ports: hostPorts(pod.spec),
    hasClaims: claimsOf(pod).size > 0,
    terms: affinityTerms(pod),
    profile,
    ignored: profile === defaultProfile ? 0 : ignoredVerdicts(profile, columns.resources),
  };
}
