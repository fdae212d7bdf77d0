// What a StatefulSet should do about its pods
// (k8s.io/kubernetes/pkg/controller/statefulset, stateful_set_control.go).
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { statefulSets } from "../../client/resources.ts";
import { REVISION_LABEL } from "../framework/history.ts";
import { controllerReference } from "../framework/owners.ts";
import { isAvailable, podFromTemplate } from "../framework/pods.ts";
import { scaled } from "../framework/scaled.ts";
import { claimsOf } from "./claims.ts";

type StatefulSet = appsV1.StatefulSet;

export interface StatefulInput {
  set: StatefulSet;
  pods: readonly coreV1.Pod[];
  /** The revision that pods had before, and the one they are to have. */
  current: { name: string; template: coreV1.PodTemplateSpec };
  update: { name: string; template: coreV1.PodTemplateSpec };
  now: number;
}

export interface StatefulPlan {
  create: { pod: coreV1.Pod; claims: coreV1.PersistentVolumeClaim[] }[];
  remove: coreV1.Pod[];
  status: appsV1.StatefulSetStatus;
}

export const POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name";

/** By which Services and people find this one pod. */
export const identityLabels = (set: StatefulSet, pod: Pick<coreV1.Pod, "metadata">): Record<string, string> => ({
  [POD_NAME_LABEL]: pod.metadata.name ?? "",
  "apps.kubernetes.io/pod-index": String(ordinalOf(set, pod)),
});

/** The number at the end of a pod's name; undefined when it is not a pod of this set. */
export function ordinalOf(set: StatefulSet, pod: Pick<coreV1.Pod, "metadata">): number | undefined {
  const match = /^(.*)-(\d+)$/.exec(pod.metadata.name ?? "");
  return match && match[1] === set.metadata.name ? Number(match[2]) : undefined;
}

export function reconcileStatefulSet(input: StatefulInput): StatefulPlan {
  const { set } = input;
  const first = startOf(set);
  const count = replicasOf(set);
  const replicas: Replicas = new Map();
  const condemned: coreV1.Pod[] = [];
  for (const pod of input.pods) {
    const ordinal = ordinalOf(set, pod);
    if (ordinal === undefined) continue;
    if (ordinal >= first && ordinal < first + count) replicas.set(ordinal - first, pod);
    else condemned.push(pod);
  }
  condemned.sort((a, b) => ordinalOf(set, b)! - ordinalOf(set, a)!);
  const plan: StatefulPlan = { create: [], remove: [], status: statusOf(input, replicas, condemned) };
  // Each step waits for the one before it.
  if (!set.metadata.deletionTimestamp && fill(input, replicas, plan) && scaleDown(input, condemned, plan))
    replaceOld(input, replicas, plan);
  finishUpdate(set, input.update.name, plan.status);
  return plan;
}

/** Pods that are wanted and there, by index, which is the ordinal less that of the first. */
type Replicas = Map<number, coreV1.Pod>;

/** Pods that are made at once: a set may want any number of them, and each new one has it looked at again. */
const BURST = 500;

/** Whether the set wants a pod of this name. */
export function isWanted(set: StatefulSet, pod: coreV1.Pod): boolean {
  const index = ordinalOf(set, pod)! - startOf(set);
  return index >= 0 && index < replicasOf(set);
}

const startOf = (set: StatefulSet) => set.spec.ordinals?.start ?? 0;
const replicasOf = (set: StatefulSet) => set.spec.replicas ?? 1;
const isOrdered = (set: StatefulSet) => set.spec.podManagementPolicy !== "Parallel";
const isHealthy = ({ set, now }: StatefulInput, pod: coreV1.Pod) =>
  isRunning(pod) && !pod.metadata.deletionTimestamp && isAvailable(pod, set.spec.minReadySeconds ?? 0, now);

/** Makes the pods that are missing; in order, each when those before it are well. Returns whether that is done. */
function fill(input: StatefulInput, replicas: Replicas, plan: StatefulPlan): boolean {
  const ordered = isOrdered(input.set);
  for (let index = 0; index < replicasOf(input.set); index++) {
    if (plan.create.length === BURST) return false;
    const pod = replicas.get(index);
    if (!pod) plan.create.push(newPod(input, startOf(input.set) + index));
    // One that has ended, however, comes back once its name is free.
    else if (isTerminal(pod) && !pod.metadata.deletionTimestamp) plan.remove.push(pod);
    else if (isHealthy(input, pod)) continue;
    if (ordered) return false;
  }
  return true;
}

/** Takes away the pods beyond the wanted number, highest first; in order, one at a time. Returns whether that is done. */
function scaleDown(input: StatefulInput, condemned: readonly coreV1.Pod[], plan: StatefulPlan): boolean {
  if (!isOrdered(input.set)) {
    plan.remove.push(...condemned.filter((pod) => !pod.metadata.deletionTimestamp));
    return true;
  }
  const [highest] = condemned;
  if (!highest) return true;
  // Of those that are not well only the lowest may go: the others wait until it is, as they would on their way up.
  const lowestUnhealthy = condemned.findLast((pod) => !isHealthy(input, pod));
  if (!highest.metadata.deletionTimestamp && (isHealthy(input, highest) || highest === lowestUnhealthy)) plan.remove.push(highest);
  return false;
}

/** Takes away pods of another revision from the top, as many as may be missing at a time. */
function replaceOld(input: StatefulInput, replicas: Replicas, plan: StatefulPlan): void {
  const { updateStrategy } = input.set.spec;
  const wanted = replicasOf(input.set);
  if (updateStrategy?.type === "OnDelete") return;
  // The partition counts from the first pod, whatever its ordinal.
  const { partition = 0, maxUnavailable = 1 } = updateStrategy?.rollingUpdate ?? {};
  const highestFirst = [...replicas].sort(([a], [b]) => b - a).filter(([index]) => index >= partition);
  const isOld = (pod: coreV1.Pod): boolean =>
    !pod.metadata.deletionTimestamp && pod.metadata.labels?.[REVISION_LABEL] !== input.update.name;
  if (maxUnavailable === 1) {
    // One at a time, and only pods above it have to be healthy: so a new template replaces a pod that a bad one broke.
    const next = highestFirst.find(([, pod]) => isOld(pod) || !isHealthy(input, pod));
    const above = highestFirst.filter(([index]) => next !== undefined && index > next[0]);
    if (next && isOld(next[1]) && above.length === wanted - 1 - next[0]) plan.remove.push(next[1]);
    return;
  }
  const healthy = [...replicas.values()].filter((pod) => isHealthy(input, pod)).length;
  const room = Math.max(1, scaled(maxUnavailable, wanted, false)) - (wanted - healthy);
  plan.remove.push(
    ...highestFirst
      .map(([, pod]) => pod)
      .filter(isOld)
      .slice(0, Math.max(0, room)),
  );
}

const isRunning = (pod: coreV1.Pod) => pod.status?.phase === "Running";

function statusOf(input: StatefulInput, replicas: Replicas, condemned: readonly coreV1.Pod[]): appsV1.StatefulSetStatus {
  const { set, now } = input;
  const s = { replicas: 0, ready: 0, available: 0, current: 0, updated: 0 };
  for (const pod of [...replicas.values(), ...condemned]) {
    s.replicas++;
    if (isRunning(pod) && isReady(pod)) {
      s.ready++;
      if (isAvailable(pod, set.spec.minReadySeconds ?? 0, now)) s.available++;
    }
    if (pod.metadata.deletionTimestamp) continue;
    const revision = pod.metadata.labels?.[REVISION_LABEL];
    if (revision === input.current.name) s.current++;
    if (revision === input.update.name) s.updated++;
  }
  return {
    observedGeneration: set.metadata.generation,
    replicas: s.replicas,
    ...(s.ready ? { readyReplicas: s.ready } : {}),
    ...(s.current ? { currentReplicas: s.current } : {}),
    ...(s.updated ? { updatedReplicas: s.updated } : {}),
    currentRevision: input.current.name,
    updateRevision: input.update.name,
    collisionCount: set.status?.collisionCount ?? 0,
    availableReplicas: s.available,
    ...(set.status?.conditions ? { conditions: set.status.conditions } : {}),
  };
}

/** Once all the pods that are wanted are of the new revision and ready, it is the current one. */
function finishUpdate(set: StatefulSet, update: string, status: appsV1.StatefulSetStatus): void {
  if (set.spec.updateStrategy?.type === "OnDelete") return;
  const wanted = replicasOf(set);
  const { replicas, updatedReplicas = 0, readyReplicas = 0 } = status;
  if (replicas !== wanted || updatedReplicas !== wanted || readyReplicas !== wanted) return;
  if (updatedReplicas > 0) status.currentReplicas = updatedReplicas;
  status.currentRevision = update;
}

function newPod(input: StatefulInput, ordinal: number): { pod: coreV1.Pod; claims: coreV1.PersistentVolumeClaim[] } {
  const { set } = input;
  const rolling = set.spec.updateStrategy?.rollingUpdate;
  const kept = startOf(set) + (rolling ? (rolling.partition ?? 0) : (set.status?.currentReplicas ?? 0));
  const old = set.spec.updateStrategy?.type !== "OnDelete" && ordinal < kept;
  const revision = old ? input.current : input.update;
  const name = `${set.metadata.name}-${ordinal}`;
  const bare = podFromTemplate(statefulSets, set, revision.template);
  const templates = set.spec.volumeClaimTemplates ?? [];
  const claims = claimsOf(set, name);
  const volumes = [
    ...templates.map((t, i): coreV1.Volume => {
      return { name: t.metadata.name ?? "", persistentVolumeClaim: { claimName: claims[i]!.metadata.name! } };
    }),
    ...(bare.spec.volumes ?? []).filter((v) => !templates.some((t) => t.metadata.name === v.name)),
  ];
  const pod: coreV1.Pod = {
    ...bare,
    metadata: {
      ...bare.metadata,
      name,
      labels: {
        ...bare.metadata.labels,
        ...identityLabels(set, { metadata: { name } }),
        [REVISION_LABEL]: revision.name,
      },
      ownerReferences: [controllerReference(statefulSets, set)],
    },
    spec: {
      ...bare.spec,
      hostname: name,
      ...(set.spec.serviceName ? { subdomain: set.spec.serviceName } : {}),
      ...(volumes.length > 0 ? { volumes } : {}),
    },
  };
  return { pod, claims };
}
