// Scores by what is in use on a node, where a profile asks for other than what the
// kernel works out (NodeResourcesFit's scoringStrategy, NodeResourcesBalancedAllocation's resources).
import type { Columns } from "./columns.ts";
import type { FitScoring } from "./framework/profile.ts";
import type { PodInfo } from "./pod-info.ts";

/** How full a node would be, or undefined for a resource that does not count there. */
type Amounts = (row: number) => { requested: number; own: number; capacity: number } | undefined;

/** `scored`: containers without requests of cpu and memory count as if they had some. */
function amountsOf(name: string, info: PodInfo, columns: Columns, scored: boolean): Amounts {
  const slot = columns.slot(name);
  if (slot === undefined) return () => undefined;
  const floor = scored && slot < 2;
  const own = floor ? [info.usage.nonzeroCpu, info.usage.nonzeroMemory][slot]! : (info.usage.slots.find(([s]) => s === slot)?.[1] ?? 0);
  // What not every pod asks for says nothing about one that does not.
  if (own === 0 && !["cpu", "memory", "ephemeral-storage"].includes(name)) return () => undefined;
  return (row) => {
    const capacity = columns.allocatable(row, slot);
    return capacity === 0 ? undefined : { capacity, own, requested: own + (floor ? columns.nonzero(row, slot) : columns.used(row, slot)) };
  };
}

type Curve = FitScoring["shape"];

/** The value of a line through these points; before the first and after the last it is level. */
function along(curve: Curve, x: number): number {
  const next = curve.findIndex(([utilization]) => x <= utilization);
  if (next <= 0) return curve.at(next)![1];
  const [[x0, y0], [x1, y1]] = [curve[next - 1]!, curve[next]!];
  return y0 + Math.trunc(((y1 - y0) * (x - x0)) / (x1 - x0));
}

const scorers: Readonly<Record<FitScoring["type"], (requested: number, capacity: number, curve: Curve) => number>> = {
  LeastAllocated: (requested, capacity) => (requested > capacity ? 0 : Math.floor(((capacity - requested) * 100) / capacity)),
  MostAllocated: (requested, capacity) => Math.floor((Math.min(requested, capacity) * 100) / capacity),
  RequestedToCapacityRatio: (requested, capacity, curve) =>
    along(curve, requested > capacity ? 100 : Math.floor((requested * 100) / capacity)),
};

export function fitScore({ type, resources, shape }: FitScoring, info: PodInfo, columns: Columns): (row: number) => number {
  const parts = resources.map(({ name, weight }) => ({ weight, of: amountsOf(name, info, columns, true) }));
  const byRatio = type === "RequestedToCapacityRatio";
  return (row) => {
    let sum = 0;
    let weights = 0;
    for (const { weight, of } of parts) {
      const amounts = of(row);
      if (!amounts) continue;
      const score = scorers[type](amounts.requested, amounts.capacity, shape);
      // A resource that a curve gives nothing does not take part.
      if (byRatio && score <= 0) continue;
      sum += score * weight;
      weights += weight;
    }
    if (weights === 0) return 0;
    return byRatio ? Math.round(sum / weights) : Math.floor(sum / weights);
  };
}

/** 100 where the same part of each resource is in use. */
function balance(parts: readonly number[]): number {
  if (parts.length < 2) return 100;
  const used = parts.map((part) => Math.min(1, part));
  const mean = used.reduce((a, b) => a + b, 0) / used.length;
  const deviation = Math.sqrt(used.reduce((sum, part) => sum + (part - mean) ** 2, 0) / used.length);
  return Math.floor((1 - (used.length === 2 ? Math.abs(used[0]! - used[1]!) / 2 : deviation)) * 100);
}

/** Before 1.36 the node's balance with the pod; since then how much the pod changes it, where 75 is no change. */
export function balanceScore(resources: readonly string[], info: PodInfo, columns: Columns): (row: number) => number {
  const parts = resources.map((name) => amountsOf(name, info, columns, false));
  const slots = resources.map((name) => columns.slot(name));
  if (!info.usage.slots.some(([slot, amount]) => amount > 0 && slots.includes(slot))) return () => 0;
  return (row) => {
    const amounts = parts.flatMap((of) => of(row) ?? []);
    const after = balance(amounts.map(({ requested, capacity }) => requested / capacity));
    if (!info.profile.scoresBalanceChange) return after;
    return 50 + Math.trunc((50 + after - balance(amounts.map(({ requested, own, capacity }) => (requested - own) / capacity))) / 2);
  };
}

/** VolumeBinding's score: the mean, over storage classes, of what the curve gives for their utilization. */
export function capacityScore(classes: readonly { requested: number; capacity: number }[], curve: Curve): number {
  const sum = classes.reduce(
    (total, { requested, capacity }) =>
      total + (capacity === 0 ? along(curve, 100) : scorers.RequestedToCapacityRatio(requested, capacity, curve)),
    0,
  );
  return classes.length === 0 ? 0 : Math.round(sum / classes.length);
}
