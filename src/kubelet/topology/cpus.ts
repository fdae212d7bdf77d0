// Selects exclusive CPUs for the static policy. Pure.
import type { Cpu } from "./machine.ts";

const groups = (cpus: readonly Cpu[], by: "core" | "node") => [
  ...Map.groupBy(cpus, (cpu) => cpu[by]).values(),
];

/** Returns the smallest group with at least `count` CPUs, or else the largest. */
function bestFit(all: Cpu[][], count: number): Cpu[] {
  const needed = Math.min(count, Math.max(...all.map((group) => group.length)));
  return all.sort((a, b) => a.length - b.length).find((group) => group.length >= needed)!;
}

/**
 * Takes `count` free CPUs from as few NUMA nodes and cores as possible. Throws if there are too
 * few.
 */
export function takeByTopology(free: readonly Cpu[], count: number): number[] {
  if (count > free.length)
    throw new Error(
      `not enough cpus available to satisfy request: requested=${count}, available=${free.length}`,
    );
  const taken: number[] = [];
  const untaken = (cpus: readonly Cpu[]) => cpus.filter((cpu) => !taken.includes(cpu.id));
  let node: Cpu[] = [];
  while (taken.length < count) {
    const missing = count - taken.length;
    if (untaken(node).length === 0) node = bestFit(groups(untaken(free), "node"), missing);
    for (const cpu of bestFit(groups(untaken(node), "core"), missing).slice(0, missing))
      taken.push(cpu.id);
  }
  return taken;
}

/** Returns the CPUs of cores that are entirely free. */
export function fullCoreCpus(free: readonly Cpu[], all: readonly Cpu[]): Cpu[] {
  const partlyUsedCores = new Set(all.filter((cpu) => !free.includes(cpu)).map((cpu) => cpu.core));
  return free.filter((cpu) => !partlyUsedCores.has(cpu.core));
}

export const threadsPerCore = (all: readonly Cpu[]): number =>
  Math.max(...groups(all, "core").map((core) => core.length));
