// Decides which pods a DaemonSet creates and deletes (k8s.io/kubernetes/pkg/controller/daemon).

import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { daemonSets } from "../../client/resources.ts";
import { byCreation } from "../framework/by-creation.ts";
import { REVISION_LABEL } from "../framework/history.ts";
import { scaledValueFromIntOrPercent } from "../framework/int-or-percent.ts";
import { isAvailable, podFromTemplate } from "../framework/pods.ts";
import { getTargetNodeName, nodeShouldRunDaemonPod, withNodeNameAffinity } from "./placement.ts";

export interface DaemonInput {
  set: appsV1.DaemonSet;
  pods: readonly coreV1.Pod[];
  nodes: readonly coreV1.Node[];
  /** The hash of the present template. */
  hash: string;
  /** The hashes of other ControllerRevisions of the same template. */
  equalHashes?: readonly string[];
  now: number;
  /** Whether a failed pod on this node may be replaced yet. */
  canReplaceFailedPod(node: string): boolean;
}

export interface DaemonPlan {
  create: coreV1.Pod[];
  remove: coreV1.Pod[];
  /** The pods in `remove` that have failed or succeeded. Each gets an event. */
  terminated: coreV1.Pod[];
  status: appsV1.DaemonSetStatus;
}

/** A node, with the DaemonSet's pods that are bound or pinned to it. */
interface NodePods {
  name: string;
  shouldRun: boolean;
  shouldContinueRunning: boolean;
  pods: coreV1.Pod[];
}

interface Rollout {
  /** maxUnavailable and maxSurge, resolved to numbers of pods. */
  maxUnavailable: number;
  maxSurge: number;
  desired: number;
  isNew(pod: coreV1.Pod): boolean;
  isAvailable(pod: coreV1.Pod): boolean;
}

export function reconcileDaemonSet(input: DaemonInput): DaemonPlan {
  const { set, now } = input;
  const nodePods = getNodesToDaemonPods(input);
  const desired = nodePods.filter((entry) => entry.shouldRun).length;
  const { type, rollingUpdate } = set.spec.updateStrategy ?? {};
  const maxSurge =
    type === "OnDelete"
      ? 0
      : scaledValueFromIntOrPercent(rollingUpdate?.maxSurge ?? 0, desired, true);
  const hashes = new Set<string | undefined>([input.hash, ...(input.equalHashes ?? [])]);
  const rollout: Rollout = {
    maxSurge,
    maxUnavailable:
      maxSurge > 0
        ? 0
        : Math.max(
            1,
            scaledValueFromIntOrPercent(rollingUpdate?.maxUnavailable ?? 1, desired, true),
          ),
    desired,
    isNew: (pod) => hashes.has(pod.metadata.labels?.[REVISION_LABEL]),
    isAvailable: (pod) => isAvailable(pod, set.spec.minReadySeconds ?? 0, now),
  };
  const plan: DaemonPlan = {
    create: [],
    remove: unscheduledPodsWithoutNode(input.pods, nodePods),
    terminated: [],
    status: statusOf(set, nodePods, rollout),
  };
  const create = (name: string) => plan.create.push(newPod(set, name, input.hash));
  for (const entry of nodePods)
    podsShouldBeOnNode(
      entry,
      rollout,
      plan,
      () => create(entry.name),
      () => input.canReplaceFailedPod(entry.name),
    );
  // A rolling update waits until no node lacks a pod or has too many.
  if (type === "OnDelete" || plan.create.length + plan.remove.length > 0) return plan;
  if (maxSurge > 0) for (const name of nodesToSurge(nodePods, rollout, plan)) create(name);
  else plan.remove.push(...oldPodsToDelete(nodePods, rollout));
  return plan;
}

function getNodesToDaemonPods({ set, pods, nodes }: DaemonInput): NodePods[] {
  const nodePods = new Map<string, NodePods>();
  for (const node of nodes) {
    const name = node.metadata.name ?? "";
    const { shouldRun, shouldContinueRunning } = nodeShouldRunDaemonPod(set.spec.template, node);
    nodePods.set(name, { name, shouldRun, shouldContinueRunning, pods: [] });
  }
  // A terminal pod that is being deleted only waits for a finalizer.
  for (const pod of pods)
    if (!isTerminal(pod) || !pod.metadata.deletionTimestamp)
      nodePods.get(getTargetNodeName(pod) ?? "")?.pods.push(pod);
  for (const entry of nodePods.values())
    if (entry.pods.length > 1) entry.pods.sort(byAssignedThenCreation);
  return [...nodePods.values()];
}

/** PodGC deletes only the pods that are bound to a missing node. */
function unscheduledPodsWithoutNode(
  pods: readonly coreV1.Pod[],
  nodePods: readonly NodePods[],
): coreV1.Pod[] {
  const unscheduled = pods.filter((pod) => !pod.spec.nodeName && !pod.metadata.deletionTimestamp);
  if (unscheduled.length === 0) return [];
  const names = new Set(nodePods.map(({ name }) => name));
  return unscheduled.filter((pod) => {
    const target = getTargetNodeName(pod);
    return target !== undefined && !names.has(target);
  });
}

/** Plans the creations and deletions that leave the node with the right pod. */
function podsShouldBeOnNode(
  { shouldRun, shouldContinueRunning, pods }: NodePods,
  rollout: Rollout,
  plan: DaemonPlan,
  create: () => void,
  mayReplace: () => boolean,
): void {
  const notDeleted = pods.filter((pod) => !pod.metadata.deletionTimestamp);
  if (!shouldContinueRunning) {
    plan.remove.push(...notDeleted);
    return;
  }
  if (shouldRun && pods.length === 0) {
    create();
    return;
  }
  for (const pod of notDeleted) {
    // A failed pod waits for its backoff, because the kubelet may reject the replacement too.
    if (!isTerminal(pod) || (pod.status?.phase === "Failed" && !mayReplace())) continue;
    plan.remove.push(pod);
    plan.terminated.push(pod);
  }
  const running = notDeleted.filter((pod) => !isTerminal(pod));
  if (rollout.maxSurge === 0) {
    plan.remove.push(...running.slice(1));
    return;
  }
  if (shouldRun && running.length === 0) create();
  if (running.length <= 1) return;
  // During a surge, the old pod stays until the new one is available.
  const [fresh, ...extraNew] = running.filter(rollout.isNew);
  const [old, ...extraOld] = running.filter((pod) => !rollout.isNew(pod));
  plan.remove.push(...extraNew, ...extraOld);
  if (fresh && old && (!isReady(old) || rollout.isAvailable(fresh))) plan.remove.push(old);
}

/** The node's new pod and old pod, or undefined if it has several of either. */
function findUpdatedPodsOnNode(
  { pods }: NodePods,
  { isNew }: Rollout,
): { fresh?: coreV1.Pod; old?: coreV1.Pod } | undefined {
  const found: { fresh?: coreV1.Pod; old?: coreV1.Pod } = {};
  for (const pod of pods) {
    if (pod.metadata.deletionTimestamp) continue;
    const age = isNew(pod) ? "fresh" : "old";
    if (found[age]) return undefined;
    found[age] = pod;
  }
  return found;
}

/** A rolling update without surge: returns the old pods to delete. A later sync replaces them. */
function oldPodsToDelete(nodePods: readonly NodePods[], rollout: Rollout): coreV1.Pod[] {
  const unavailablePods: coreV1.Pod[] = [];
  const candidates: coreV1.Pod[] = [];
  let unavailable = 0;
  for (const entry of nodePods) {
    if (!entry.shouldRun && entry.pods.length === 0) continue;
    const { fresh, old } = findUpdatedPodsOnNode(entry, rollout) ?? {};
    if (!fresh === !old) unavailable++;
    else if (fresh) unavailable += rollout.isAvailable(fresh) ? 0 : 1;
    else if (rollout.isAvailable(old!)) candidates.push(old!);
    else {
      // Replacing an unavailable pod costs no availability.
      unavailable++;
      unavailablePods.push(old!);
    }
  }
  return [
    ...unavailablePods,
    ...candidates.slice(0, Math.max(0, rollout.maxUnavailable - unavailable)),
  ];
}

/**
 * A rolling update with surge: returns the nodes that get a new pod beside the old one, and plans
 * the deletion of unneeded old pods.
 */
function nodesToSurge(nodePods: readonly NodePods[], rollout: Rollout, plan: DaemonPlan): string[] {
  const allowedNewNodes: string[] = [];
  const candidateNewNodes: string[] = [];
  const shouldNotRunPods: coreV1.Pod[] = [];
  let surging = 0;
  let available = 0;
  for (const entry of nodePods) {
    const found = findUpdatedPodsOnNode(entry, rollout);
    const { fresh, old } = found ?? {};
    if (!found) surging++;
    const first = old ?? fresh;
    const hasAvailablePod = !!first && rollout.isAvailable(first);
    if (hasAvailablePod) available++;
    if (!old) continue;
    if (fresh) surging += rollout.isAvailable(fresh) ? 0 : 1;
    else if (entry.shouldRun)
      (hasAvailablePod ? candidateNewNodes : allowedNewNodes).push(entry.name);
    else if (hasAvailablePod) shouldNotRunPods.push(old);
    else plan.remove.push(old);
  }
  // A pod on a node that no longer matches stays until enough pods are available on other nodes.
  plan.remove.push(...shouldNotRunPods.slice(0, Math.max(0, available - rollout.desired)));
  return [
    ...allowedNewNodes,
    ...candidateNewNodes.slice(0, Math.max(0, rollout.maxSurge - surging)),
  ];
}

/** Sorts scheduled pods first, then by age. */
const byAssignedThenCreation = (a: coreV1.Pod, b: coreV1.Pod) =>
  Number(!!b.spec.nodeName) - Number(!!a.spec.nodeName) || byCreation(a, b);

/**
 * The annotation that counts changes of the template, unlike metadata.generation, which counts all
 * changes of the spec.
 */
const TEMPLATE_GENERATION = "deprecated.daemonset.template.generation";

function newPod(set: appsV1.DaemonSet, node: string, hash: string): coreV1.Pod {
  const pod = podFromTemplate(daemonSets, set, set.spec.template);
  const generation = set.metadata.annotations?.[TEMPLATE_GENERATION];
  return {
    ...pod,
    metadata: {
      ...pod.metadata,
      labels: {
        ...pod.metadata.labels,
        [REVISION_LABEL]: hash,
        ...(generation === undefined ? {} : { "pod-template-generation": generation }),
      },
    },
    spec: withNodeNameAffinity(pod.spec, node),
  };
}

/**
 * Computes the DaemonSet's status. If a node has several pods, only the first in
 * `byAssignedThenCreation` order is counted.
 */
function statusOf(
  set: appsV1.DaemonSet,
  nodePods: readonly NodePods[],
  rollout: Rollout,
): appsV1.DaemonSetStatus {
  const s = { current: 0, misscheduled: 0, ready: 0, updated: 0, available: 0 };
  for (const { shouldRun, pods } of nodePods) {
    const [pod] = pods;
    if (!pod) continue;
    if (!shouldRun) {
      s.misscheduled++;
      continue;
    }
    s.current++;
    if (isReady(pod)) s.ready++;
    if (rollout.isAvailable(pod)) s.available++;
    if (rollout.isNew(pod)) s.updated++;
  }
  const unavailable = rollout.desired - s.available;
  return {
    currentNumberScheduled: s.current,
    numberMisscheduled: s.misscheduled,
    desiredNumberScheduled: rollout.desired,
    numberReady: s.ready,
    observedGeneration: set.metadata.generation,
    ...(s.updated ? { updatedNumberScheduled: s.updated } : {}),
    ...(s.available ? { numberAvailable: s.available } : {}),
    ...(unavailable ? { numberUnavailable: unavailable } : {}),
    ...(set.status?.collisionCount === undefined
      ? {}
      : { collisionCount: set.status.collisionCount }),
    ...(set.status?.conditions ? { conditions: set.status.conditions } : {}),
  };
}
