// Whether cost follows size: each workload at N and at 10 N. `--quick` uses a tenth of both.
// It needs root. N runs first, so it includes more of the JIT's warm-up.
//
// A library row starts a new cluster for each size. It counts the CPU time of the main thread,
// which includes the client, and samples the heap. A row with an asterisk counts the CPU time and
// anonymous memory of all processes of `kubun up` and of the command. Writes are revisions of the
// store. A stall is the main thread's CPU time while a 5 ms timer, or a request, waits.
import { RunningCluster } from "./growth/executable.ts";
import { executableSeries } from "./growth/executable-workloads.ts";
import { measureInLibrary } from "./growth/library.ts";
import type { Cost } from "./growth/meter.ts";
import { objectWorkloads } from "./growth/object-workloads.ts";
import { podWorkloads } from "./growth/pod-workloads.ts";
import { type BenchOptions, NO_PEER, type Row, spread } from "./report.ts";

const figures: [key: keyof Cost, label: string, unit: string, aim: string][] = [
  ["cpu", "CPU time", "ms", "at most 12 times as much at 10 N"],
  ["writes", "writes", "", ""],
  ["memory", "peak added memory", "MiB", ""],
  ["stall", "longest stall", "ms", "100"],
  ["idle", "CPU time of the next minute", "ms", ""],
];

const rowsOf = (name: string, size: number, cost: Cost): Row[] =>
  figures
    .filter(([key]) => key in cost)
    .map(([key, label, unit, aim]) => ({
      name: "growth",
      metric: `${name} (${size}): ${label}`,
      unit,
      ours: spread([cost[key]!]),
      ...NO_PEER,
      aim,
    }));

export default async function growth({ quick, only }: BenchOptions): Promise<Row[]> {
  const rows: Row[] = [];
  const scaled = (size: number): number => (quick ? Math.ceil(size / 10) : size);
  const report = (name: string, size: number, small: Cost, large: Cost): void => {
    rows.push(...rowsOf(name, size, small), ...rowsOf(name, 10 * size, large));
    const values = [size, small.cpu, ...figures.map(([key]) => large[key])];
    console.error(`| ${name} | ${values.map((value) => value?.toFixed(0)).join(" | ")} |`);
  };
  console.error("| Work | N | CPU at N | CPU at 10 N | Writes | MiB | Stall | Idle |");
  for (const workload of [...objectWorkloads, ...podWorkloads]) {
    if (!only.test(workload.name)) continue;
    const size = scaled(workload.size);
    const small = await measureInLibrary(workload, size);
    report(workload.name, size, small, await measureInLibrary(workload, 10 * size));
  }
  for (const { flags, workloads } of executableSeries) {
    if (!workloads.some(({ name }) => only.test(name))) continue;
    const selected = workloads.filter(({ name }, i) => i === 0 || only.test(name));
    const measureAll = async (factor: number): Promise<Cost[]> => {
      await using cluster = new RunningCluster();
      await cluster.start(flags);
      const costs: Cost[] = [];
      for (const workload of selected)
        costs.push(await cluster.measure(workload, factor * scaled(workload.size)));
      return costs;
    };
    const small = await measureAll(1);
    const large = await measureAll(10);
    for (const [i, { name, size }] of selected.entries())
      report(`${name}*`, scaled(size), small[i]!, large[i]!);
  }
  return rows;
}
