// Selects a node and the lower-priority victims to evict so that a pending pod fits (upstream's
// DefaultPreemption).
import { VERDICT_MASK_SHIFT } from "../../wasm/scheduler/layout.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as policyV1 from "../api/gen/policy/v1.ts";
import { labelMatcher } from "../api/rules/label-matcher.ts";
import type { Cache } from "./cache.ts";
import { conflictMask } from "./cycle.ts";
import { fitErrorMessage, insufficientResources, REASON_NODE_PORTS } from "./diagnosis.ts";
import type { NodeInfo } from "./node-info.ts";
import { isResize, type PodFootprint, type PodInfo } from "./pod-info.ts";
import { MASK_PORTS } from "./verdicts.ts";

/** Returns the pods that would exceed a PodDisruptionBudget if all were preempted in this order. */
function filterPodsWithPdbViolation(
  pods: readonly PodFootprint[],
  budgets: readonly policyV1.PodDisruptionBudget[],
): Set<PodFootprint> {
  const found = new Set<PodFootprint>();
  const disruptionsAllowed = new Map(budgets.map((b) => [b, b.status?.disruptionsAllowed ?? 0]));
  for (const info of pods) {
    const { namespace, name = "", labels } = info.pod.metadata;
    for (const [budget, allowed] of disruptionsAllowed) {
      if (budget.metadata.namespace !== namespace || !labelMatcher(budget.spec.selector)(labels))
        continue;
      // This pod's eviction is already counted.
      if (budget.status?.disruptedPods?.[name]) continue;
      disruptionsAllowed.set(budget, allowed - 1);
      if (allowed <= 0) found.add(info);
    }
  }
  return found;
}

export interface Candidate {
  nodeInfo: NodeInfo;
  /** The pods to preempt, the most important first. */
  victims: PodFootprint[];
  /** The number of victims whose eviction violates a PodDisruptionBudget. */
  numPdbViolations: number;
}

/**
 * Runs the filters other than resources and ports on the node's current pods. Returns a reason if
 * one rejects it.
 */
export type OtherFilters = (nodeInfo: NodeInfo) => string | undefined;

/** More important first: higher priority, then longer running. */
export function byImportance(a: PodFootprint, b: PodFootprint): number {
  if (a.priority !== b.priority) return b.priority - a.priority;
  return startOf(a).localeCompare(startOf(b));
}
/** A pod that has not started loses no work, so it counts as the youngest. */
const startOf = ({ pod }: PodFootprint): string =>
  pod.status?.startTime ?? `9999 ${pod.metadata.creationTimestamp}`;

/** Whether the pod fits alongside the pods that the cache currently has on the node. */
function fits(
  info: PodInfo,
  nodeInfo: NodeInfo,
  cache: Cache,
  otherFilters: OtherFilters,
): boolean {
  const { columns } = cache;
  return (
    info.usage.slots.every(
      ([slot, wanted]) =>
        info.ignoredVerdictBits & (1 << slot) ||
        columns.allocatable(nodeInfo.row, slot) - columns.used(nodeInfo.row, slot) >= wanted,
    ) &&
    (conflictMask(info, nodeInfo) & ~(info.ignoredVerdictBits >>> VERDICT_MASK_SHIFT)) === 0 &&
    !otherFilters(nodeInfo)
  );
}

/** The filters' reasons why the pod does not fit. */
function filterReasons(
  info: PodInfo,
  nodeInfo: NodeInfo,
  cache: Cache,
  otherFilters: OtherFilters,
): string[] {
  if (conflictMask(info, nodeInfo) & MASK_PORTS) return [REASON_NODE_PORTS];
  const insufficient = insufficientResources(info, nodeInfo, cache).map((s) => s.reason);
  const rejectionReason = insufficient.length > 0 ? undefined : otherFilters(nodeInfo);
  return rejectionReason ? [rejectionReason] : insufficient;
}

/**
 * Returns the fewest and least important victims, or the reasons why preempting all lower-priority
 * pods would not help.
 */
function selectVictimsOnNode(
  info: PodInfo,
  nodeInfo: NodeInfo,
  cache: Cache,
  budgets: readonly policyV1.PodDisruptionBudget[],
  otherFilters: OtherFilters,
): Candidate | string[] {
  const potentialVictims = [...nodeInfo.pods.values()]
    .filter((p) => p.priority < info.priority)
    .sort(byImportance);
  if (potentialVictims.length === 0)
    return [`No preemption victims found for ${isResize(info) ? "pod resize" : "incoming pod"}`];
  const removed = new Set<PodFootprint>();
  const removePod = (pod: PodFootprint) => {
    cache.simulatePod(pod, nodeInfo, -1);
    removed.add(pod);
  };
  const addPod = (pod: PodFootprint) => {
    cache.simulatePod(pod, nodeInfo, 1);
    removed.delete(pod);
  };
  try {
    for (const pod of potentialVictims) removePod(pod);
    if (!fits(info, nodeInfo, cache, otherFilters))
      return filterReasons(info, nodeInfo, cache, otherFilters);
    const violating = filterPodsWithPdbViolation(potentialVictims, budgets);
    // Reprieve as many pods as possible, starting with those that a PDB protects.
    for (const pod of [...violating, ...potentialVictims.filter((p) => !violating.has(p))]) {
      addPod(pod);
      if (!fits(info, nodeInfo, cache, otherFilters)) removePod(pod);
    }
    const victims = potentialVictims.filter((p) => removed.has(p));
    return { nodeInfo, victims, numPdbViolations: victims.filter((p) => violating.has(p)).length };
  } finally {
    for (const pod of [...removed]) addPod(pod);
  }
}

const highestPriority = (c: Candidate) => c.victims[0]?.priority ?? Number.NEGATIVE_INFINITY;
const sumPriorities = (c: Candidate) => c.victims.reduce((sum, v) => sum + v.priority + 2 ** 31, 0);
/** The earliest start time among the victims of highest priority. Later is better. */
const earliestStart = (c: Candidate) =>
  c.victims
    .filter((v) => v.priority === highestPriority(c))
    .map(startOf)
    .sort()[0] ?? "";

function isBetterCandidate(a: Candidate, b: Candidate): boolean {
  if (a.numPdbViolations !== b.numPdbViolations) return a.numPdbViolations < b.numPdbViolations;
  if (highestPriority(a) !== highestPriority(b)) return highestPriority(a) < highestPriority(b);
  if (sumPriorities(a) !== sumPriorities(b)) return sumPriorities(a) < sumPriorities(b);
  if (a.victims.length !== b.victims.length) return a.victims.length < b.victims.length;
  return earliestStart(a) > earliestStart(b);
}

const isTerminatingByPreemption = ({ metadata, status }: coreV1.Pod) =>
  !!metadata.deletionTimestamp &&
  !!status?.conditions?.some(
    (c) =>
      c.type === "DisruptionTarget" && c.status === "True" && c.reason === "PreemptionByScheduler",
  );

export const hasPotentialVictims = (info: PodInfo, nodes: readonly NodeInfo[]): boolean =>
  info.pod.spec.preemptionPolicy !== "Never" &&
  nodes.some(({ pods }) => pods.values().some(({ priority }) => priority < info.priority));

/** Returns upstream's reason if the pod may not preempt now. It then keeps its nomination. */
export function ineligibleToPreempt(
  info: PodInfo,
  candidates: readonly NodeInfo[],
): string | undefined {
  const { spec, status } = info.pod;
  if (spec.preemptionPolicy === "Never")
    return `preemption: not eligible due to preemptionPolicy=Never.`;
  const [name, which] = isResize(info)
    ? [spec.nodeName, "assigned"]
    : [status?.nominatedNodeName, "nominated"];
  for (const pod of candidates.find((nodeInfo) => nodeInfo.name === name)?.pods.values() ?? [])
    if (pod.priority < info.priority && isTerminatingByPreemption(pod.pod))
      return `preemption: not eligible due to a terminating pod on the ${which} node.`;
  return undefined;
}

/**
 * Returns the nodes on which preemption helps, or upstream's reason if there are none. The search
 * starts at a random node, and stops at the profile's number of candidates if one of them violates
 * no PodDisruptionBudget.
 */
export function findCandidates(
  info: PodInfo,
  nodes: readonly NodeInfo[],
  cache: Cache,
  budgets: readonly policyV1.PodDisruptionBudget[],
  otherFilters: OtherFilters,
  random: () => number,
): Candidate[] | string {
  const reasons = new Map<string, number>();
  const found: Candidate[] = [];
  const { percentage, absolute } = info.profile.minCandidateNodes;
  const numCandidates = Math.max(absolute, Math.floor((nodes.length * percentage) / 100));
  const from = nodes.length > numCandidates ? Math.floor(random() * nodes.length) : 0;
  let sparesBudgets = false;
  for (let i = 0; i < nodes.length && !(sparesBudgets && found.length >= numCandidates); i++) {
    const candidate = selectVictimsOnNode(
      info,
      nodes[(from + i) % nodes.length]!,
      cache,
      budgets,
      otherFilters,
    );
    if (Array.isArray(candidate))
      for (const reason of candidate) reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
    else {
      found.push(candidate);
      sparesBudgets ||= candidate.numPdbViolations === 0;
    }
  }
  if (found.length > 0) return found;
  const [nodeCount, purpose] = isResize(info) ? [1, "pod resize"] : [cache.size, "scheduling"];
  if (nodes.length < nodeCount)
    reasons.set(`Preemption is not helpful for ${purpose}`, nodeCount - nodes.length);
  return `preemption: ${fitErrorMessage(nodeCount, reasons)}`;
}

export const pickOneNodeForPreemption = (candidates: readonly Candidate[]): Candidate =>
  candidates.reduce((best, c) => (isBetterCandidate(c, best) ? c : best));

/** Tracks preemptions until the cache shows all their victims as terminating. */
export class Preemptions {
  readonly #byPod = new Map<string, Candidate>();

  begin(info: PodInfo, candidate: Candidate): void {
    this.#byPod.set(info.key, candidate);
  }

  end(key: string): void {
    this.#byPod.delete(key);
  }

  /**
   * Whether a victim is not terminating yet. Another attempt during that time could choose
   * additional victims.
   */
  isInProgress(key: string): boolean {
    const candidate = this.#byPod.get(key);
    const hasRunningVictim = candidate?.victims.some((v) => {
      const present = candidate.nodeInfo.pods.get(v.key)?.pod.metadata;
      return present && present.uid === v.pod.metadata.uid && !present.deletionTimestamp;
    });
    if (!hasRunningVictim) this.end(key);
    return !!hasRunningVictim;
  }
}
