// Preemption by priority: which pods would have to leave which node so that a
// pod fits (upstream's DefaultPreemption).
import { VERDICT_MASK_SHIFT } from "../../wasm/scheduler/layout.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as policyV1 from "../api/gen/policy/v1.ts";
import { protectedOf } from "./budgets.ts";
import type { Cache } from "./cache.ts";
import { crowded } from "./cycle.ts";
import { lacking, PORTS_TAKEN, unavailable } from "./diagnosis.ts";
import type { NodeInfo } from "./node-info.ts";
import { isResize, type PodInfo } from "./pod-info.ts";
import { MASK_PORTS } from "./verdicts.ts";

export interface Candidate {
  at: NodeInfo;
  /** The most important first. */
  victims: PodInfo[];
  /** How many of them a PodDisruptionBudget protects. */
  violations: number;
}

/** Why a node won't do because of who else is there, as it is at the moment. */
export type Others = (at: NodeInfo) => string | undefined;

/** More important first: higher priority, then longer running. */
function importance(a: PodInfo, b: PodInfo): number {
  if (a.priority !== b.priority) return b.priority - a.priority;
  return startOf(a).localeCompare(startOf(b));
}
const startOf = (info: PodInfo) => info.pod.status?.startTime ?? info.pod.metadata.creationTimestamp ?? "9999";

/** Whether the pod fits on the node as it is. */
function fits(info: PodInfo, at: NodeInfo, cache: Cache, others: Others): boolean {
  const { columns } = cache;
  return (
    info.usage.slots.every(
      ([slot, wanted]) => info.ignored & (1 << slot) || columns.allocatable(at.row, slot) - columns.used(at.row, slot) >= wanted,
    ) &&
    (crowded(info, at) & ~(info.ignored >>> VERDICT_MASK_SHIFT)) === 0 &&
    !others(at)
  );
}

/** Why it does not fit even now, as its filters say it. */
function obstacles(info: PodInfo, at: NodeInfo, cache: Cache, others: Others): string[] {
  if (crowded(info, at) & MASK_PORTS) return [PORTS_TAKEN];
  const short = lacking(info, at, cache).map((s) => s.reason);
  const refused = short.length > 0 ? undefined : others(at);
  return refused ? [refused] : short;
}

/** The fewest and least important pods that have to leave, or why it does not help that all of lower priority do. */
function victimsOn(
  info: PodInfo,
  at: NodeInfo,
  cache: Cache,
  budgets: readonly policyV1.PodDisruptionBudget[],
  others: Others,
): Candidate | string[] {
  const lower = [...at.pods.values()].filter((p) => p.priority < info.priority).sort(importance);
  if (lower.length === 0) return [`No preemption victims found for ${isResize(info) ? "pod resize" : "incoming pod"}`];
  const gone = new Set<PodInfo>();
  const leave = (pod: PodInfo) => {
    cache.suppose(pod, at, -1);
    gone.add(pod);
  };
  const stay = (pod: PodInfo) => {
    cache.suppose(pod, at, 1);
    gone.delete(pod);
  };
  try {
    for (const pod of lower) leave(pod);
    if (!fits(info, at, cache, others)) return obstacles(info, at, cache, others);
    const spared = protectedOf(lower, budgets);
    // Who is asked first has the best chance to stay.
    for (const pod of [...spared, ...lower.filter((p) => !spared.has(p))]) {
      stay(pod);
      if (!fits(info, at, cache, others)) leave(pod);
    }
    const victims = lower.filter((p) => gone.has(p));
    return { at, victims, violations: victims.filter((p) => spared.has(p)).length };
  } finally {
    for (const pod of [...gone]) stay(pod);
  }
}

const highest = (c: Candidate) => c.victims[0]?.priority ?? Number.NEGATIVE_INFINITY;
const total = (c: Candidate) => c.victims.reduce((sum, v) => sum + v.priority + 2 ** 31, 0);
/** The latest start among the most important victims' earliest: later is better. */
const earliestStart = (c: Candidate) =>
  c.victims
    .filter((v) => v.priority === highest(c))
    .map(startOf)
    .sort()[0] ?? "";

function better(a: Candidate, b: Candidate): boolean {
  if (a.violations !== b.violations) return a.violations < b.violations;
  if (highest(a) !== highest(b)) return highest(a) < highest(b);
  if (total(a) !== total(b)) return total(a) < total(b);
  if (a.victims.length !== b.victims.length) return a.victims.length < b.victims.length;
  return earliestStart(a) > earliestStart(b);
}

/** Preempted by a scheduler, and on its way out. */
const leaves = ({ metadata, status }: coreV1.Pod) =>
  !!metadata.deletionTimestamp &&
  !!status?.conditions?.some((c) => c.type === "DisruptionTarget" && c.status === "True" && c.reason === "PreemptionByScheduler");

/** Why the pod may not preempt others now, in upstream's words. What it is nominated to stays its place. */
export function ineligible(info: PodInfo, candidates: readonly NodeInfo[]): string | undefined {
  const { spec, status } = info.pod;
  if (spec.preemptionPolicy === "Never") return `preemption: not eligible due to preemptionPolicy=Never.`;
  const [name, which] = isResize(info) ? [spec.nodeName, "assigned"] : [status?.nominatedNodeName, "nominated"];
  for (const pod of candidates.find((at) => at.name === name)?.pods.values() ?? [])
    if (pod.priority < info.priority && leaves(pod.pod)) return `preemption: not eligible due to a terminating pod on the ${which} node.`;
  return undefined;
}

/**
 * Nodes where preemption would make room, or why there is none, in upstream's words. Of many nodes only as many are
 * looked for as the profile says, from a random one on.
 */
export function preemptions(
  info: PodInfo,
  nodes: readonly NodeInfo[],
  cache: Cache,
  budgets: readonly policyV1.PodDisruptionBudget[],
  others: Others,
  random: () => number,
): Candidate[] | string {
  const reasons = new Map<string, number>();
  const found: Candidate[] = [];
  const { percentage, absolute } = info.profile.candidates;
  const enough = Math.max(absolute, Math.floor((nodes.length * percentage) / 100));
  const from = nodes.length > enough ? Math.floor(random() * nodes.length) : 0;
  for (let i = 0; i < nodes.length && found.length < enough; i++) {
    const candidate = victimsOn(info, nodes[(from + i) % nodes.length]!, cache, budgets, others);
    if (Array.isArray(candidate)) for (const reason of candidate) reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
    else found.push(candidate);
  }
  if (found.length > 0) return found;
  const [all, purpose] = isResize(info) ? [1, "pod resize"] : [cache.size, "scheduling"];
  if (nodes.length < all) reasons.set(`Preemption is not helpful for ${purpose}`, all - nodes.length);
  return `preemption: ${unavailable(all, reasons)}`;
}

/** Where it costs least. */
export const cheapest = (candidates: readonly Candidate[]): Candidate => candidates.reduce((best, c) => (better(c, best) ? c : best));

/** Preemptions that have begun, until the cache shows every victim on its way out. */
export class Preemptions {
  readonly #byPod = new Map<string, Candidate>();

  begin(info: PodInfo, candidate: Candidate): void {
    this.#byPod.set(info.key, candidate);
  }

  end(key: string): void {
    this.#byPod.delete(key);
  }

  /** Until then the pod would choose among victims that are as good as gone, and might take others as well. */
  isUnderWay(key: string): boolean {
    const candidate = this.#byPod.get(key);
    const stays = candidate?.victims.some((v) => {
      const present = candidate.at.pods.get(v.key)?.pod.metadata;
      return present && present.uid === v.pod.metadata.uid && !present.deletionTimestamp;
    });
    if (!stays) this.end(key);
    return !!stays;
  }
}
