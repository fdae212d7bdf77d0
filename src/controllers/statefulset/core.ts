// Decides which pods a StatefulSet creates and deletes
// (k8s.io/kubernetes/pkg/controller/statefulset, stateful_set_control.go).
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { timestamp } from "../../api/rules/time.ts";
import { statefulSets } from "../../client/resources.ts";
import { controllerReference } from "../framework/controller-ref-manager.ts";
import { REVISION_LABEL } from "../framework/history.ts";
import { scaledValueFromIntOrPercent } from "../framework/int-or-percent.ts";
import { isAvailable, podFromTemplate } from "../framework/pods.ts";
import { claimsOf } from "./claims.ts";

type StatefulSet = appsV1.StatefulSet;

export interface StatefulInput {
  set: StatefulSet;
  pods: readonly coreV1.Pod[];
  /** The current revision and the update revision. */
  current: { name: string; template: coreV1.PodTemplateSpec };
  update: { name: string; template: coreV1.PodTemplateSpec };
  now: number;
  gates: FeatureGates;
}

export interface StatefulPlan {
  create: { pod: coreV1.Pod; claims: coreV1.PersistentVolumeClaim[] }[];
  remove: coreV1.Pod[];
  status: appsV1.StatefulSetStatus;
}

export const POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name";

/** The labels that identify a single pod of the set. */
export const identityLabels = (
  set: StatefulSet,
  pod: Pick<coreV1.Pod, "metadata">,
): Record<string, string> => ({
  [POD_NAME_LABEL]: pod.metadata.name ?? "",
  "apps.kubernetes.io/pod-index": String(ordinalOf(set, pod)),
});

/** The number at the end of a pod's name; undefined when it is not a pod of this set. */
export function ordinalOf(set: StatefulSet, pod: Pick<coreV1.Pod, "metadata">): number | undefined {
  const { name = "" } = pod.metadata;
  const parent = set.metadata.name ?? "";
  if (name[parent.length] !== "-" || !name.startsWith(parent)) return undefined;
  const suffix = name.slice(parent.length + 1);
  const ordinal = /^(?:0|[1-9]\d*)$/.test(suffix) ? Number(suffix) : Number.NaN;
  return ordinal < 2 ** 31 ? ordinal : undefined;
}

export function reconcileStatefulSet(input: StatefulInput): StatefulPlan {
  const { set } = input;
  const first = getStartOrdinal(set);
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
  const plan: StatefulPlan = {
    create: [],
    remove: [],
    status: statusOf(input, replicas, condemned),
  };
  // Each step runs only if the previous step reports that it is done.
  if (
    !set.metadata.deletionTimestamp &&
    recreate(input, plan) &&
    processReplicas(input, replicas, plan) &&
    processCondemned(input, condemned, plan)
  )
    rollingUpdate(input, replicas, plan);
  completeRollingUpdate(input, plan.status);
  return plan;
}

/** The existing pods in the desired range, by ordinal minus the start ordinal. */
type Replicas = Map<number, coreV1.Pod>;

/** The maximum number of pods that one sync creates. Their watch events trigger the next sync. */
const MAX_BATCH_SIZE = 500;

export function podInOrdinalRange(set: StatefulSet, pod: coreV1.Pod): boolean {
  const index = ordinalOf(set, pod)! - getStartOrdinal(set);
  return index >= 0 && index < replicasOf(set);
}

const getStartOrdinal = (set: StatefulSet) => set.spec.ordinals?.start ?? 0;
const replicasOf = (set: StatefulSet) => set.spec.replicas ?? 1;
const isOrdered = (set: StatefulSet) => set.spec.podManagementPolicy !== "Parallel";
const isRolling = (set: StatefulSet) =>
  (set.spec.updateStrategy?.type ?? "RollingUpdate") === "RollingUpdate";
const isHealthy = ({ set, now }: StatefulInput, pod: coreV1.Pod) =>
  isRunning(pod) &&
  !pod.metadata.deletionTimestamp &&
  isAvailable(pod, set.spec.minReadySeconds ?? 0, now);

/**
 * Creates missing pods. With OrderedReady, each waits until its predecessors are healthy. Returns
 * whether the step is done.
 */
function processReplicas(input: StatefulInput, replicas: Replicas, plan: StatefulPlan): boolean {
  const ordered = isOrdered(input.set);
  for (let index = 0; index < replicasOf(input.set); index++) {
    if (plan.create.length === MAX_BATCH_SIZE) return false;
    const pod = replicas.get(index);
    if (!pod) plan.create.push(newPod(input, getStartOrdinal(input.set) + index));
    // A failed or succeeded pod is deleted, and recreated once its name is free.
    else if (isTerminal(pod) && !pod.metadata.deletionTimestamp) plan.remove.push(pod);
    else if (isHealthy(input, pod)) continue;
    if (ordered) return false;
  }
  return true;
}

/**
 * Deletes condemned pods, highest ordinal first, and one at a time with OrderedReady. Returns
 * whether the step is done.
 */
function processCondemned(
  input: StatefulInput,
  condemned: readonly coreV1.Pod[],
  plan: StatefulPlan,
): boolean {
  if (!isOrdered(input.set)) {
    plan.remove.push(...condemned.filter((pod) => !pod.metadata.deletionTimestamp));
    return true;
  }
  const [highest] = condemned;
  if (!highest) return true;
  // An unhealthy pod may be deleted only if no condemned pod with a lower ordinal is unhealthy.
  const lowestUnhealthy = condemned.findLast((pod) => !isHealthy(input, pod));
  if (
    !highest.metadata.deletionTimestamp &&
    (isHealthy(input, highest) || highest === lowestUnhealthy)
  )
    plan.remove.push(highest);
  return false;
}

const isOld = ({ update }: StatefulInput, pod: coreV1.Pod): boolean =>
  pod.metadata.labels?.[REVISION_LABEL] !== update.name;

/** Deletes outdated pods from the highest ordinal down, within maxUnavailable. */
function rollingUpdate(input: StatefulInput, replicas: Replicas, plan: StatefulPlan): void {
  const { set, gates } = input;
  const desired = replicasOf(set);
  if (!isRolling(set)) return;
  // The partition is relative to spec.ordinals.start.
  const { partition = 0, maxUnavailable = 1 } = set.spec.updateStrategy?.rollingUpdate ?? {};
  const highestFirst = [...replicas]
    .sort(([a], [b]) => b - a)
    .filter(([index]) => index >= partition);
  const needsUpdate = (pod: coreV1.Pod): boolean =>
    !pod.metadata.deletionTimestamp && !isTerminal(pod) && isOld(input, pod);
  if (!gates.enabled("MaxUnavailableStatefulSet")) {
    // Update one pod at a time. Only pods with higher ordinals must be healthy, so a fixed template
    // can replace a broken pod.
    const next = highestFirst.find(([, pod]) => needsUpdate(pod) || !isHealthy(input, pod));
    const above = highestFirst.filter(([index]) => next !== undefined && index > next[0]);
    if (next && needsUpdate(next[1]) && above.length === desired - 1 - next[0])
      plan.remove.push(next[1]);
    return;
  }
  // From 1.38 on, pods below the partition are ignored, both in resolving a maxUnavailable
  // percentage and in counting unavailable pods.
  const lowest = gates.has("MaxUnavailableAbovePartition") ? Math.min(partition, desired) : 0;
  const counted = desired - lowest;
  const healthy = [...replicas].filter(
    ([index, pod]) => index >= lowest && isHealthy(input, pod),
  ).length;
  const allowed =
    Math.max(1, scaledValueFromIntOrPercent(maxUnavailable, counted, false)) - (counted - healthy);
  const outdated = highestFirst.map(([, pod]) => pod).filter(needsUpdate);
  // Replacing an unavailable pod costs no availability. With OrderedReady, this code is reached
  // only if all pods are available.
  plan.remove.push(
    ...outdated.filter((pod) => !isHealthy(input, pod)),
    ...outdated.filter((pod) => isHealthy(input, pod)).slice(0, Math.max(0, allowed)),
  );
}

/**
 * The Recreate strategy deletes all old pods before it creates new pods. Returns whether the step
 * is done.
 */
function recreate(input: StatefulInput, plan: StatefulPlan): boolean {
  if (input.set.spec.updateStrategy?.type !== "Recreate") return true;
  const old = input.pods.filter((pod) => isOld(input, pod));
  plan.remove.push(...old.filter((pod) => !pod.metadata.deletionTimestamp));
  const message =
    old.length > 0 ? "Deleting old revision pods" : "Waiting for new-revision pods to be created";
  if (old.length > 0 || input.current.name !== input.update.name)
    setProgressing(input, plan.status, "True", "RecreateInProgress", message);
  return old.length === 0;
}

function setProgressing(
  { set, now }: StatefulInput,
  setStatus: appsV1.StatefulSetStatus,
  status: "True" | "False",
  reason: string,
  message: string,
): void {
  const before = condition(set, "Progressing");
  const lastTransitionTime = before?.status === status ? before.lastTransitionTime : timestamp(now);
  const others = (setStatus.conditions ?? []).filter(({ type }) => type !== "Progressing");
  setStatus.conditions = [
    ...others,
    { type: "Progressing", status, lastTransitionTime, reason, message },
  ];
}

const isRunning = (pod: coreV1.Pod) => pod.status?.phase === "Running";

function statusOf(
  input: StatefulInput,
  replicas: Replicas,
  condemned: readonly coreV1.Pod[],
): appsV1.StatefulSetStatus {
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

/** The update revision becomes current once all desired pods are updated and ready. */
function completeRollingUpdate(input: StatefulInput, status: appsV1.StatefulSetStatus): void {
  const { set, gates } = input;
  if (!isRolling(set) && !gates.has("OnDeleteCurrentRevision")) return;
  const desired = replicasOf(set);
  const { replicas, updatedReplicas = 0, readyReplicas = 0 } = status;
  if (replicas !== desired || updatedReplicas !== desired || readyReplicas !== desired) return;
  if (updatedReplicas > 0) status.currentReplicas = updatedReplicas;
  status.currentRevision = input.update.name;
  if (set.spec.updateStrategy?.type === "Recreate" && condition({ status }, "Progressing"))
    setProgressing(input, status, "False", "RecreateCompleted", "All pods recreated successfully");
}

function newPod(
  input: StatefulInput,
  ordinal: number,
): { pod: coreV1.Pod; claims: coreV1.PersistentVolumeClaim[] } {
  const { set } = input;
  const rolling = set.spec.updateStrategy?.rollingUpdate;
  const firstUpdatedOrdinal =
    getStartOrdinal(set) +
    (rolling ? (rolling.partition ?? 0) : (set.status?.currentReplicas ?? 0));
  const old = isRolling(set) && ordinal < firstUpdatedOrdinal;
  const revision = old ? input.current : input.update;
  const name = `${set.metadata.name}-${ordinal}`;
  const fromTemplate = podFromTemplate(statefulSets, set, revision.template);
  const templates = set.spec.volumeClaimTemplates ?? [];
  const claims = claimsOf(set, name);
  const volumes = [
    ...templates.map((t, i): coreV1.Volume => {
      return {
        name: t.metadata.name ?? "",
        persistentVolumeClaim: { claimName: claims[i]!.metadata.name! },
      };
    }),
    ...(fromTemplate.spec.volumes ?? []).filter(
      (v) => !templates.some((t) => t.metadata.name === v.name),
    ),
  ];
  const { subdomain: _, ...spec } = fromTemplate.spec;
  const pod: coreV1.Pod = {
    ...fromTemplate,
    metadata: {
      ...fromTemplate.metadata,
      name,
      labels: {
        ...fromTemplate.metadata.labels,
        ...identityLabels(set, { metadata: { name } }),
        [REVISION_LABEL]: revision.name,
      },
      ownerReferences: [controllerReference(statefulSets, set)],
    },
    spec: {
      ...spec,
      hostname: name,
      ...(set.spec.serviceName ? { subdomain: set.spec.serviceName } : {}),
      ...(volumes.length > 0 ? { volumes } : {}),
    },
  };
  return { pod, claims };
}
