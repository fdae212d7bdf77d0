// Selects a node and the lower-priority victims to evict so that a pending pod fits (upstream's
// DefaultPreemption).
import { VERDICT_MASK_SHIFT } from "../../wasm/scheduler/layout.ts";
import type * as policyV1 from "../api/gen/policy/v1.ts";
import type { Cache } from "./cache.ts";
import { conflictMask } from "./cycle.ts";
import { fitErrorMessage, insufficientResources, REASON_NODE_PORTS } from "./diagnosis.ts";
import type { NodeInfo } from "./node-info.ts";
import { isResize, type PodFootprint, type PodInfo } from "./pod-info.ts";
import { MASK_PORTS } from "./verdicts.ts";
import {
  type Eviction,
  isTerminatingByPreemption,
  startOf,
  type VictimsOf,
  WithoutVictims,
} from "./victims.ts";

export interface Candidate extends Eviction {
  nodeInfo: NodeInfo;
}

/** What decides which pods may be evicted, and in which order. */
export interface VictimRules {
  budgets: readonly policyV1.PodDisruptionBudget[];
  victimsOf: VictimsOf;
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

/** Whether the pod fits alongside the pods that the cache currently has on the node. */
export function fits(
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
  { budgets, victimsOf }: VictimRules,
  otherFilters: OtherFilters,
): Candidate | string[] {
  const potentialVictims = victimsOf([nodeInfo], info.priority);
  if (potentialVictims.length === 0)
    return [`No preemption victims found for ${isResize(info) ? "pod resize" : "incoming pod"}`];
  using without = new WithoutVictims(cache, potentialVictims);
  const hasRoom = (): boolean => fits(info, nodeInfo, cache, otherFilters);
  if (!hasRoom()) return filterReasons(info, nodeInfo, cache, otherFilters);
  const { victims, numPdbViolations } = without.reprieve(budgets, hasRoom);
  return { nodeInfo, victims, numPdbViolations };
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
  rules: VictimRules,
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
      rules,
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
  readonly #cache: Cache;
  /** The victims, by the key of the pod or group that preempts them. */
  readonly #victims = new Map<string, readonly PodFootprint[]>();

  constructor(cache: Cache) {
    this.#cache = cache;
  }

  begin(key: string, victims: readonly PodFootprint[]): void {
    this.#victims.set(key, victims);
  }

  end(key: string): void {
    this.#victims.delete(key);
  }

  /**
   * Whether a victim is not terminating yet. Another attempt during that time could choose
   * additional victims.
   */
  isInProgress(key: string): boolean {
    const hasRunningVictim = this.#victims.get(key)?.some((v) => {
      const present = this.#cache.placement(v.key)?.info.pod.metadata;
      return present && present.uid === v.pod.metadata.uid && !present.deletionTimestamp;
    });
    if (!hasRunningVictim) this.end(key);
    return !!hasRunningVictim;
  }
}
