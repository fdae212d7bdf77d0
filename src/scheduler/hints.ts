// Queueing hints (KEP-4247): which cluster events may make a rejected pod schedulable.

import type * as coreV1 from "../api/gen/core/v1.ts";
import { featuresRequiredByPod, missingFeatures } from "../api/rules/declared-features.ts";
import { disablesResizePreemption } from "../api/rules/deferred-resize.ts";
import { hostPorts } from "../api/rules/host-ports.ts";
import { labelMatcher } from "../api/rules/label-matcher.ts";
import { matchesNodeSelectorAndAffinity } from "../api/rules/node-affinity.ts";
import { pvcNamesOf } from "../api/rules/pod-references.ts";
import { isTerminal } from "../api/rules/pods.ts";
import { effectiveRequests, podRequests, resourceAmount } from "../api/rules/resources.ts";
import { labelOf } from "../api/rules/selectors.ts";
import { findUntoleratedTaint, toleratesUnschedulable } from "../api/rules/taints.ts";
import { stringifyJson } from "../platform/bigint-json.ts";
import { affinityTerms, termMayMatch } from "./affinity-terms.ts";
import type { DeviceEvent } from "./devices/model.ts";
import { endsShortage, type FreedRoom } from "./freed-room.ts";
import { type PodInfo, podKey } from "./pod-info.ts";
import { spreadConstraints } from "./spread-constraints.ts";
import { usesClaim } from "./volumes.ts";

export type Plugin =
  | "NodeUnschedulable"
  | "NodeName"
  | "TaintToleration"
  | "NodeAffinity"
  | "NodeDeclaredFeatures"
  | "NodePorts"
  | "DeferredPodScheduling"
  | "NodeResourcesFit"
  | "VolumeBinding"
  | "NodeVolumeLimits"
  | "VolumeRestrictions"
  | "PodTopologySpread"
  | "InterPodAffinity"
  | typeof PREEMPTION;

export type ClusterEvent =
  | {
      resource: "node";
      change: "added" | "removed" | "allows resize preemption";
      node: coreV1.Node;
    }
  | {
      resource: "node";
      change: "allocatable" | "labels" | "taints" | "features";
      node: coreV1.Node;
      before: coreV1.Node;
    }
  /** Events of bound pods. A "leaving" pod is terminating, and still holds its resources. */
  | {
      resource: "pod";
      change: "added" | "leaving" | "removed" | "resized";
      pod: coreV1.Pod;
      /**
       * What a removed pod has freed, if that is known.
       * @internal
       */
      freed?: FreedRoom | undefined;
    }
  | { resource: "pod"; change: "labels"; pod: coreV1.Pod; before: coreV1.Pod }
  | { resource: "claim"; claim: coreV1.PersistentVolumeClaim }
  /** A change to a PV, a StorageClass or a CSI object. */
  | { resource: "volume" }
  | DeviceEvent
  /** A namespace was added or relabeled. */
  | { resource: "namespace" }
  /** Anything may have changed. */
  | { resource: "*" };

type QueueingHint = (pod: coreV1.Pod, event: ClusterEvent) => boolean;

const onNode =
  (
    changes: readonly string[],
    helps: (pod: coreV1.Pod, node: coreV1.Node) => boolean,
  ): QueueingHint =>
  (pod, event) =>
    event.resource === "node" && changes.includes(event.change) && helps(pod, event.node);

/** Whether the pod would fit on this node if it were empty. */
function couldFit(pod: coreV1.Pod, node: coreV1.Node): boolean {
  for (const [name, wanted] of podRequests(pod.spec))
    if (wanted > 0 && resourceAmount(name, node.status?.allocatable?.[name] ?? "0") < wanted)
      return false;
  return true;
}

const anyNode = () => true;

/**
 * Whether the event changes the pods or nodes that count for one of the pod's spread constraints.
 */
function topologySpreadHint(pod: coreV1.Pod, event: ClusterEvent): boolean {
  const constraints = spreadConstraints(pod, "DoNotSchedule");
  // The profile's default constraints rejected the pod.
  if (constraints.length === 0) return event.resource === "node" || event.resource === "pod";
  if (event.resource === "node") {
    const hasTopologyKeys = (node: coreV1.Node) =>
      constraints.every((c) => labelOf(node.metadata.labels, c.topologyKey) !== undefined);
    return (
      event.change !== "allocatable" &&
      (hasTopologyKeys(event.node) || ("before" in event && hasTopologyKeys(event.before)))
    );
  }
  if (
    event.resource !== "pod" ||
    event.change === "resized" ||
    event.pod.metadata.namespace !== pod.metadata.namespace
  )
    return false;
  return constraints.some((c) => {
    const matches = ({ metadata }: coreV1.Pod) => labelMatcher(c.selector)(metadata.labels);
    return event.change === "labels"
      ? matches(event.before) !== matches(event.pod)
      : matches(event.pod);
  });
}

/**
 * Whether the event adds an affinity match, removes an anti-affinity match, or changes a node's
 * domains.
 */
function interPodAffinityHint(pod: coreV1.Pod, event: ClusterEvent): boolean {
  const { requiredAffinity = [], requiredAntiAffinity = [] } = affinityTerms(pod) ?? {};
  // Any label may matter, because the terms of existing pods apply too.
  if (event.resource === "namespace") return true;
  if (event.resource === "node") return ["added", "removed", "labels"].includes(event.change);
  if (event.resource !== "pod") return false;
  const matchesAffinity = (other: coreV1.Pod) =>
    requiredAffinity.length > 0 && requiredAffinity.every((t) => termMayMatch(t, other));
  const matchesAntiAffinity = (other: coreV1.Pod) =>
    requiredAntiAffinity.some((t) => termMayMatch(t, other)) ||
    (affinityTerms(other)?.requiredAntiAffinity.some((t) => termMayMatch(t, pod)) ?? false);
  if (event.change === "added") return matchesAffinity(event.pod);
  // A pod that matches its own affinity can go anywhere once no other pod does.
  if (event.change === "removed")
    return matchesAntiAffinity(event.pod) || (matchesAffinity(event.pod) && matchesAffinity(pod));
  return (
    event.change === "labels" &&
    (matchesAffinity(event.pod) !== matchesAffinity(event.before) ||
      requiredAntiAffinity.some(
        (t) => termMayMatch(t, event.before) && !termMayMatch(t, event.pod),
      ))
  );
}

const queueingHints: Record<Plugin, QueueingHint> = {
  NodeUnschedulable: onNode(
    ["added", "taints"],
    (pod, node) => !node.spec?.unschedulable || toleratesUnschedulable(pod.spec.tolerations ?? []),
  ),
  NodeName: onNode(["added"], (pod, node) => pod.spec.nodeName === node.metadata.name),
  TaintToleration: onNode(
    ["added", "taints"],
    (pod, node) => !findUntoleratedTaint(node.spec?.taints ?? [], pod.spec.tolerations ?? []),
  ),
  NodeAffinity: onNode(["added", "labels"], (pod, node) =>
    matchesNodeSelectorAndAffinity(pod.spec, node),
  ),
  NodeDeclaredFeatures: onNode(
    ["added", "features"],
    (pod, node) =>
      missingFeatures(featuresRequiredByPod(pod.spec), node.status?.declaredFeatures).length === 0,
  ),
  NodePorts: (pod, event) =>
    onNode(["added"], anyNode)(pod, event) ||
    (event.resource === "pod" &&
      event.change === "removed" &&
      hostPorts(event.pod.spec).length > 0),
  DeferredPodScheduling: onNode(
    ["added", "allows resize preemption"],
    (_, node) => !disablesResizePreemption(node),
  ),
  VolumeBinding: (pod, event) =>
    onNode(["added", "labels"], anyNode)(pod, event) ||
    event.resource === "volume" ||
    (event.resource === "claim" && usesClaim(pod, event.claim)) ||
    // A pod whose binding failed has released the PVs that it reserved.
    (event.resource === "pod" &&
      event.change === "removed" &&
      !event.pod.spec.nodeName &&
      pvcNamesOf(event.pod).size > 0),
  NodeVolumeLimits: (pod, event) =>
    onNode(["added"], anyNode)(pod, event) ||
    event.resource === "volume" ||
    (event.resource === "claim" && usesClaim(pod, event.claim)) ||
    (event.resource === "pod" && event.change === "removed" && pvcNamesOf(event.pod).size > 0),
  NodeResourcesFit: (pod, event) =>
    onNode(["added", "allocatable"], couldFit)(pod, event) ||
    // A DeviceClass can provide an extended resource.
    event.resource === "deviceclass" ||
    (event.resource === "pod" && (event.change === "removed" || event.change === "resized")),
  VolumeRestrictions: (pod, event) =>
    event.resource === "pod" &&
    event.change === "removed" &&
    event.pod.metadata.namespace === pod.metadata.namespace &&
    !pvcNamesOf(pod).isDisjointFrom(pvcNamesOf(event.pod)),
  PodTopologySpread: topologySpreadHint,
  InterPodAffinity: interPodAffinityHint,
  DefaultPreemption: preemptionHint,
};

/** Stands among a pod's unschedulable plugins if there are pods that it could preempt. */
export const PREEMPTION = "DefaultPreemption";

/**
 * A preemption depends on all filters, not only on the first that rejected each node. A change to a
 * node can also make a nomination useless, which then holds back the pod and others.
 */
function preemptionHint(pod: coreV1.Pod, event: ClusterEvent): boolean {
  if (event.resource !== "pod" || event.change === "removed" || event.change === "resized")
    return true;
  const nominated = pod.status?.nominatedNodeName;
  return (
    (event.change === "added" && !!nominated && event.pod.spec.nodeName === nominated) ||
    interPodAffinityHint(pod, event) ||
    (!!pod.spec.topologySpreadConstraints && topologySpreadHint(pod, event))
  );
}

function isOnOtherNode(event: ClusterEvent, node: string): boolean {
  if (event.resource === "node") return event.node.metadata.name !== node;
  // A nomination may not have reached the pod's status yet.
  return (
    event.resource === "pod" &&
    (event.pod.spec.nodeName || event.pod.status?.nominatedNodeName || node) !== node
  );
}

/** Whether to retry a pod that these plugins rejected after this event. */
export function isPodWorthRequeuing(
  { key, pod, profile, usage }: PodInfo,
  plugins: ReadonlySet<string>,
  event: ClusterEvent,
): boolean {
  // Ignore the events that this pod's own reservation causes. Otherwise the pod would retry
  // in a loop and starve other pods.
  if (
    event.resource === "pod" &&
    (event.change === "added" || event.change === "removed") &&
    podKey(event.pod) === key
  )
    return false;
  // Only a change on the pod's own node can make room for a resize.
  if (pod.spec.nodeName && isOnOtherNode(event, pod.spec.nodeName)) return false;
  if (event.resource === "*" || plugins.size === 0) return true;
  // A member of a group can lack room although there was enough for it alone.
  const isAlone = !pod.spec.nodeName && !pod.spec.schedulingGroup;
  const freed = "freed" in event && isAlone ? event.freed : undefined;
  for (const name of plugins) {
    if (name === "NodeResourcesFit" && freed && !endsShortage(freed, usage)) continue;
    if (Object.hasOwn(queueingHints, name)) {
      if (queueingHints[name as Plugin](pod, event)) return true;
      continue;
    }
    // Framework plugins may have a hint. Extenders have none.
    const entry = Object.values(profile.plugins)
      .flat()
      .find((o) => o.name === name);
    if (entry?.plugin.helps?.(pod, event) ?? true) return true;
  }
  return false;
}

const same = (a: unknown, b: unknown) => stringifyJson(a ?? null) === stringifyJson(b ?? null);

/** The cluster events that a node update causes. */
export function nodeEvents(before: coreV1.Node, node: coreV1.Node): ClusterEvent[] {
  const events: ClusterEvent[] = [];
  const changed = (change: "allocatable" | "labels" | "taints" | "features") =>
    events.push({ resource: "node", change, node, before });
  if (!same(before.status?.allocatable, node.status?.allocatable)) changed("allocatable");
  if (!same(before.metadata.labels, node.metadata.labels)) changed("labels");
  if (!same(before.status?.declaredFeatures, node.status?.declaredFeatures)) changed("features");
  if (
    !same(before.spec?.taints, node.spec?.taints) ||
    (before.spec?.unschedulable ?? false) !== (node.spec?.unschedulable ?? false)
  )
    changed("taints");
  if (disablesResizePreemption(before) && !disablesResizePreemption(node))
    events.push({ resource: "node", change: "allows resize preemption", node });
  return events;
}

/**
 * Whether the pod's effective requests decreased. This happens when the kubelet applies a resize,
 * in a status-only update.
 */
function hasShrunk(before: coreV1.Pod, pod: coreV1.Pod): boolean {
  if (pod.metadata.generation === 1) return false;
  const currentRequests = effectiveRequests(pod);
  return [...effectiveRequests(before)].some(
    ([name, amount]) => (currentRequests.get(name) ?? 0) < amount,
  );
}

/** The cluster events that an update of a bound or finished pod causes. */
export function podEvents(
  before: coreV1.Pod | undefined,
  pod: coreV1.Pod,
  freed?: FreedRoom,
): ClusterEvent[] {
  const event = (change: "added" | "leaving" | "removed" | "resized"): ClusterEvent => ({
    resource: "pod",
    change,
    pod,
    freed,
  });
  if (isTerminal(pod)) return before && !isTerminal(before) ? [event("removed")] : [];
  if (!before?.spec.nodeName) return [event("added")];
  const events: ClusterEvent[] = [];
  // A deletion raises the generation too.
  const hasNewSpec =
    before.metadata.generation !== pod.metadata.generation && !pod.metadata.deletionTimestamp;
  if (hasNewSpec || hasShrunk(before, pod)) events.push(event("resized"));
  if (!same(before.metadata.labels, pod.metadata.labels))
    events.push({ resource: "pod", change: "labels", pod, before });
  if (pod.metadata.deletionTimestamp && !before.metadata.deletionTimestamp)
    events.push(event("leaving"));
  return events;
}
