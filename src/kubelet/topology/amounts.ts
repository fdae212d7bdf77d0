// Arithmetic on per-NUMA-node resource amounts. Pure.
import type { NumaAmounts } from "./machine.ts";

export const totalOnNodes = (
  amounts: NumaAmounts,
  resource: string,
  nodes: readonly number[],
): number => nodes.reduce((sum, node) => sum + (amounts[resource]?.[node] ?? 0), 0);

/** @param sign -1 subtracts `b` */
export function addAmounts(a: NumaAmounts, b: NumaAmounts, sign: 1 | -1 = 1): NumaAmounts {
  const sum: Record<string, Record<number, number>> = structuredClone(a);
  for (const [resource, byNode] of Object.entries(b))
    for (const [node, n] of Object.entries(byNode))
      sum[resource] = {
        ...sum[resource],
        [node]: Math.max(0, (sum[resource]?.[Number(node)] ?? 0) + sign * n),
      };
  return sum;
}

/** Takes up to `wanted` of a resource from the nodes, in order. */
export function takeFromNodes(
  amounts: NumaAmounts,
  resource: string,
  wanted: number,
  nodes: readonly number[],
): NumaAmounts {
  const byNode: Record<number, number> = {};
  let missing = wanted;
  for (const node of nodes) {
    const n = Math.min(missing, amounts[resource]?.[node] ?? 0);
    if (n > 0) byNode[node] = n;
    missing -= n;
  }
  return missing === wanted ? {} : { [resource]: byNode };
}

/** Returns all non-empty subsets, smallest first. */
export const subsetsOf = (nodes: readonly number[]): number[][] =>
  Array.from({ length: 2 ** nodes.length - 1 }, (_, i) =>
    nodes.filter((_, bit) => ((i + 1) >> bit) & 1),
  ).sort((a, b) => a.length - b.length);
