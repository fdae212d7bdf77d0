// Resource scores for profiles that the kernel's defaults do not cover (NodeResourcesFit's
// scoringStrategy, NodeResourcesBalancedAllocation's resources).
import type { Columns } from "./columns.ts";
import type { FitScoring } from "./framework/profile.ts";
import type { PodInfo } from "./pod-info.ts";

/**
 * A resource's amounts on a node, including `podRequest`. Undefined if the resource is not scored
 * there.
 */
type Amounts = (
  row: number,
) => { requested: number; podRequest: number; capacity: number } | undefined;

/** With `useNonzero`, containers without CPU or memory requests count with default requests. */
function amountsOf(name: string, info: PodInfo, columns: Columns, useNonzero: boolean): Amounts {
  const slot = columns.slot(name);
  if (slot === undefined) return () => undefined;
  const isNonzero = useNonzero && slot < 2;
  const podRequest = isNonzero
    ? [info.usage.nonzeroCpu, info.usage.nonzeroMemory][slot]!
    : (info.usage.slots.find(([s]) => s === slot)?.[1] ?? 0);
  // Skip extended resources that the pod does not request.
  if (podRequest === 0 && !["cpu", "memory", "ephemeral-storage"].includes(name))
    return () => undefined;
  return (row) => {
    const capacity = columns.allocatable(row, slot);
    return capacity === 0
      ? undefined
      : {
          capacity,
          podRequest,
          requested:
            podRequest +
            (isNonzero ? columns.nonzeroRequested(row, slot) : columns.used(row, slot)),
        };
  };
}

type Curve = FitScoring["shape"];

/**
 * Evaluates a piecewise linear function at `x`. Outside the curve's range, returns the score of the
 * nearest end point.
 */
function brokenLinear(curve: Curve, x: number): number {
  const next = curve.findIndex(([utilization]) => x <= utilization);
  if (next <= 0) return curve.at(next)![1];
  const [[x0, y0], [x1, y1]] = [curve[next - 1]!, curve[next]!];
  return y0 + Math.trunc(((y1 - y0) * (x - x0)) / (x1 - x0));
}

const scorers: Readonly<
  Record<FitScoring["type"], (requested: number, capacity: number, curve: Curve) => number>
> = {
  LeastAllocated: (requested, capacity) =>
    requested > capacity ? 0 : Math.floor(((capacity - requested) * 100) / capacity),
  MostAllocated: (requested, capacity) =>
    Math.floor((Math.min(requested, capacity) * 100) / capacity),
  RequestedToCapacityRatio: (requested, capacity, curve) =>
    brokenLinear(curve, requested > capacity ? 100 : Math.floor((requested * 100) / capacity)),
};

export function fitScore(
  { type, resources, shape }: FitScoring,
  info: PodInfo,
  columns: Columns,
): (row: number) => number {
  const parts = resources.map(({ name, weight }) => ({
    weight,
    of: amountsOf(name, info, columns, true),
  }));
  const byRatio = type === "RequestedToCapacityRatio";
  return (row) => {
    let sum = 0;
    let weights = 0;
    for (const { weight, of } of parts) {
      const amounts = of(row);
      if (!amounts) continue;
      const score = scorers[type](amounts.requested, amounts.capacity, shape);
      // A resource that scores 0 is left out of the average.
      if (byRatio && score <= 0) continue;
      sum += score * weight;
      weights += weight;
    }
    if (weights === 0) return 0;
    return byRatio ? Math.round(sum / weights) : Math.floor(sum / weights);
  };
}

/** Returns 100 if the same fraction of each resource is in use. */
function balance(parts: readonly number[]): number {
  if (parts.length < 2) return 100;
  const used = parts.map((part) => Math.min(1, part));
  const mean = used.reduce((a, b) => a + b, 0) / used.length;
  const deviation = Math.sqrt(
    used.reduce((sum, part) => sum + (part - mean) ** 2, 0) / used.length,
  );
  return Math.floor(
    (1 - (used.length === 2 ? Math.abs(used[0]! - used[1]!) / 2 : deviation)) * 100,
  );
}

/**
 * Before 1.36, scores the node's resource balance after adding the pod. Since 1.36, scores the
 * change in balance: no change is 75.
 */
export function balanceScore(
  resources: readonly string[],
  info: PodInfo,
  columns: Columns,
): (row: number) => number {
  const parts = resources.map((name) => amountsOf(name, info, columns, false));
  const slots = resources.map((name) => columns.slot(name));
  if (!info.usage.slots.some(([slot, amount]) => amount > 0 && slots.includes(slot)))
    return () => 0;
  return (row) => {
    const amounts = parts.flatMap((of) => of(row) ?? []);
    const after = balance(amounts.map(({ requested, capacity }) => requested / capacity));
    if (!info.profile.scoresBalanceChange) return after;
    return (
      50 +
      Math.trunc(
        (50 +
          after -
          balance(
            amounts.map(
              ({ requested, podRequest, capacity }) => (requested - podRequest) / capacity,
            ),
          )) /
          2,
      )
    );
  };
}

/**
 * VolumeBinding's score: maps each StorageClass's utilization to a score with `curve`, and averages
 * the scores.
 */
export function capacityScore(
  classes: readonly { requested: number; capacity: number }[],
  curve: Curve,
): number {
  const sum = classes.reduce(
    (total, { requested, capacity }) =>
      total +
      (capacity === 0
        ? brokenLinear(curve, 100)
        : scorers.RequestedToCapacityRatio(requested, capacity, curve)),
    0,
  );
  return classes.length === 0 ? 0 : Math.round(sum / classes.length);
}
