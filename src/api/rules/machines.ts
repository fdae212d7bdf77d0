// Sums CPU and memory across nodes. Each kubelet reports the capacity and usage of its whole
// machine, so a machine that runs several nodes, as with `kubun up --nodes`, must be counted only
// once.
import type * as core from "../gen/core/v1.ts";
import { toNumber } from "../quantity.ts";

export interface Usage {
  /** Cores. */
  cpu: number;
  /** Bytes. */
  memory: number;
}

export const usageOf = (resources: Readonly<Record<string, string>> | undefined): Usage => ({
  cpu: toNumber(resources?.cpu ?? "0"),
  memory: toNumber(resources?.memory ?? "0"),
});

export const totalOf = (all: readonly Usage[]): Usage =>
  all.reduce((sum, { cpu, memory }) => ({ cpu: sum.cpu + cpu, memory: sum.memory + memory }), {
    cpu: 0,
    memory: 0,
  });

export interface Machine {
  nodes: readonly core.Node[];
  used: Usage;
  capacity: Usage;
}

/**
 * Groups nodes by the kernel that they run on. Its boot ID is unique, unlike the machine ID,
 * which copies of a disk image share. Machines without metrics are left out.
 */
export function machinesOf(
  nodes: readonly core.Node[],
  usage: (node: core.Node) => Usage | undefined,
): Machine[] {
  const groups = Map.groupBy(nodes, (node) => node.status?.nodeInfo?.bootID || node);
  return [...groups.values()].flatMap((group) => {
    const measured = group.find(usage);
    return measured
      ? [{ nodes: group, used: usage(measured)!, capacity: usageOf(measured.status?.capacity) }]
      : [];
  });
}
