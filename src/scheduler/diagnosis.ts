// Explains why a pod is unschedulable, with upstream's messages (FitError).

import {
  RESOURCE_PODS,
  VERDICT_ABSENT,
  VERDICT_MASK_SHIFT,
  VERDICT_NODE_NAME,
  VERDICT_TAINT,
  VERDICT_UNSCHEDULABLE,
} from "../../wasm/scheduler/layout.ts";
import {
  matchesAffinity,
  matchesNodeSelectorAndAffinity,
  requiredNodeNames,
} from "../api/rules/node-affinity.ts";
import type { Cache } from "./cache.ts";
import type { Plugin } from "./hints.ts";
import type { NodeInfo } from "./node-info.ts";
import type { PodInfo } from "./pod-info.ts";
import type { TopologyRules } from "./topology.ts";
import { MASK_AFFINITY, MASK_LIMITS, MASK_PORTS, MASK_TOPOLOGY, MASK_VOLUMES } from "./verdicts.ts";
import type { VolumeLimitFilter } from "./volume-limits.ts";
import { REASON_READ_WRITE_ONCE_POD } from "./volume-restrictions.ts";
import type { PodVolumes } from "./volumes.ts";

/**
 * Supplies detailed rejection reasons. The scheduling kernel's verdict bits only record which
 * filters rejected a node.
 */
export interface RejectionSources {
  volumes?: PodVolumes | undefined;
  limits?: VolumeLimitFilter | undefined;
  topology?: TopologyRules | undefined;
  /** Rejections by framework plugins and extenders. */
  pluginRejections?: ReadonlyMap<NodeInfo, Rejection> | undefined;
}

export const REASON_NODE_PORTS = "node(s) didn't have free ports for the requested pod ports";

export interface Rejection {
  plugin: string;
  reasons: string[];
  /** Whether the node could take the pod if other pods left it. */
  resolvable: boolean;
}

export interface Diagnosis {
  nodeCount: number;
  unschedulablePlugins: ReadonlySet<string>;
  /** "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) were unschedulable." */
  message: string;
  /** Nodes where preemption may help. */
  preemptionCandidates: NodeInfo[];
  /** Whether the pod was rejected in PreFilter, before any node was evaluated. */
  failedPreFilter?: boolean;
}

const excludedByName: Rejection = {
  plugin: "NodeAffinity",
  reasons: ["node(s) didn't satisfy plugin(s) [NodeAffinity]"],
  resolvable: false,
};

/** Decodes the kernel's verdict on the node, and returns the first plugin's rejection. */
export function firstRejection(
  info: PodInfo,
  nodeInfo: NodeInfo,
  cache: Cache,
  rules: RejectionSources = {},
): Rejection | undefined {
  for (const first of rejections(info, nodeInfo, cache, rules)) return first;
  return undefined;
}

const reasonIn = ({ profile }: PodInfo, reason: string): string =>
  reason === REASON_READ_WRITE_ONCE_POD && !profile.gates.has("ReadWriteOncePodReason")
    ? "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode"
    : reason;

/** Yields the rejection of every plugin, in plugin order. */
export function* rejections(
  info: PodInfo,
  nodeInfo: NodeInfo,
  cache: Cache,
  { volumes, limits, topology, pluginRejections }: RejectionSources = {},
): Generator<Rejection> {
  const verdict = cache.columns.verdict(nodeInfo.row);
  const mask = verdict >>> VERDICT_MASK_SHIFT;
  const unresolvable = (plugin: Plugin, reason: string): Rejection => ({
    plugin,
    reasons: [reason],
    resolvable: false,
  });
  if (verdict & VERDICT_UNSCHEDULABLE)
    yield unresolvable("NodeUnschedulable", "node(s) were unschedulable");
  if (verdict & VERDICT_NODE_NAME)
    yield unresolvable("NodeName", "node(s) didn't match the requested node name");
  if (verdict & VERDICT_TAINT)
    yield unresolvable("TaintToleration", "node(s) had untolerated taint(s)");
  const enforced =
    mask & MASK_AFFINITY && !matchesAffinity(info.profile.addedAffinity, nodeInfo.node!);
  const isAffinity =
    mask & MASK_AFFINITY &&
    info.profile.enabledPlugins.filter.has("NodeAffinity") &&
    (enforced || !matchesNodeSelectorAndAffinity(info.pod.spec, nodeInfo.node!));
  if (isAffinity) {
    yield unresolvable(
      "NodeAffinity",
      `node(s) didn't match ${enforced ? "scheduler-enforced node affinity" : "Pod's node affinity/selector"}`,
    );
  }
  if (mask & MASK_PORTS)
    yield { plugin: "NodePorts", reasons: [REASON_NODE_PORTS], resolvable: true };
  const insufficient = insufficientResources(info, nodeInfo, cache);
  if (insufficient.length > 0) {
    yield {
      plugin: "NodeResourcesFit",
      reasons: insufficient.map((s) => s.reason),
      resolvable:
        !info.profile.gates.has("OversizedPodUnresolvable") ||
        insufficient.every((s) => s.wanted <= s.allocatable),
    };
  }
  const byTopology =
    mask & MASK_TOPOLOGY
      ? Array.from(topology?.rejections(nodeInfo) ?? [], (found) => ({
          ...found,
          reasons: [reasonIn(info, found.reason)],
        }))
      : [];
  yield* byTopology.filter(({ plugin }) => plugin === "VolumeRestrictions");
  if (mask & MASK_LIMITS)
    yield { plugin: "NodeVolumeLimits", reasons: [limits?.(nodeInfo) ?? ""], resolvable: true };
  if (mask & MASK_VOLUMES)
    yield unresolvable("VolumeBinding", volumes?.rejection(nodeInfo.node!) ?? "");
  yield* byTopology.filter(({ plugin }) => plugin !== "VolumeRestrictions");
  if (mask & MASK_AFFINITY && !isAffinity)
    yield unresolvable("NodeDeclaredFeatures", "node(s) didn't match Pod's required features");
  const pluginRejection = pluginRejections?.get(nodeInfo);
  if (pluginRejection) yield pluginRejection;
}

export function insufficientResources(
  info: PodInfo,
  nodeInfo: NodeInfo,
  cache: Cache,
): { reason: string; wanted: number; allocatable: number }[] {
  const { columns } = cache;
  const names = columns.resources;
  const found: { reason: string; wanted: number; allocatable: number }[] = [];
  const add = (name: string, wanted: number, allocatable: number, used: number) => {
    if (allocatable - used < wanted)
      found.push({
        reason: name === "pods" ? "Too many pods" : `Insufficient ${name}`,
        wanted,
        allocatable,
      });
  };
  // As upstream, "Too many pods" comes first.
  const slots = [...info.usage.slots].sort(
    (a, b) => Number(b[0] === RESOURCE_PODS) - Number(a[0] === RESOURCE_PODS) || a[0] - b[0],
  );
  for (const [slot, wanted] of slots)
    if (!(info.ignoredVerdictBits & (1 << slot)))
      add(
        names[slot]!,
        wanted,
        columns.allocatable(nodeInfo.row, slot),
        columns.used(nodeInfo.row, slot),
      );
  for (const [name, wanted] of slotlessRequests(info))
    add(name, wanted, nodeInfo.slotlessAllocatable.get(name) ?? 0, slotlessUsage(nodeInfo, name));
  return found;
}

/**
 * The pod's requests for resources that have no column in the kernel's node table, except resources
 * that the profile ignores.
 */
export const slotlessRequests = ({ usage, profile }: PodInfo) =>
  profile.enabledPlugins.filter.has("NodeResourcesFit")
    ? usage.slotlessRequests.filter(([name]) => !profile.ignoresResource(name))
    : [];

/**
 * Sums the requests of the node's pods for a resource that has no column in the kernel's node
 * table.
 */
export function slotlessUsage(nodeInfo: NodeInfo, name: string): number {
  let used = 0;
  for (const pod of nodeInfo.pods.values())
    for (const [other, amount] of pod.usage.slotlessRequests) if (other === name) used += amount;
  return used;
}

/** "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) were unschedulable." */
export function fitErrorMessage(nodes: number, reasons: ReadonlyMap<string, number>): string {
  const texts = [...reasons].map(([reason, n]) => `${n} ${reason}`).sort();
  return `0/${nodes} nodes are available: ${texts.join(", ")}.`;
}

/**
 * Summarizes the per-node verdicts of the scheduling kernel's last run. That run must have
 * evaluated only this pod.
 */
export function diagnose(info: PodInfo, cache: Cache, rules: RejectionSources = {}): Diagnosis {
  const unschedulablePlugins = new Set<string>();
  const counts = new Map<string, number>();
  const preemptionCandidates: NodeInfo[] = [];
  const preFilterFailure = (plugin: Plugin, message: string): Diagnosis => ({
    nodeCount: cache.size,
    unschedulablePlugins: new Set([plugin]),
    message: `0/${cache.size} nodes are available: ${message}.`,
    preemptionCandidates,
    failedPreFilter: true,
  });
  const named = info.profile.enabledPlugins.filter.has("NodeAffinity")
    ? requiredNodeNames(info.pod.spec)
    : undefined;
  if (named?.size === 0 && cache.size > 0)
    return preFilterFailure("NodeAffinity", "pod affinity terms conflict");
  const preFilterReason = rules.volumes?.preFilterReason;
  if (preFilterReason !== undefined && cache.size > 0)
    return preFilterFailure("VolumeBinding", preFilterReason);
  for (const nodeInfo of cache.nodes()) {
    if (cache.columns.verdict(nodeInfo.row) & VERDICT_ABSENT) continue;
    // Filters do not run on the nodes that a pod's affinity excludes by name.
    const found =
      named && !named.has(nodeInfo.name)
        ? excludedByName
        : firstRejection(info, nodeInfo, cache, rules);
    if (!found) continue;
    unschedulablePlugins.add(found.plugin);
    for (const reason of found.reasons) counts.set(reason, (counts.get(reason) ?? 0) + 1);
    if (found.resolvable) preemptionCandidates.push(nodeInfo);
  }
  if (cache.size === 0)
    return {
      nodeCount: 0,
      unschedulablePlugins,
      message: "no nodes available to schedule pods",
      preemptionCandidates,
    };
  return {
    nodeCount: cache.size,
    unschedulablePlugins,
    message: fitErrorMessage(cache.size, counts),
    preemptionCandidates,
  };
}
