// What every benchmark reports, and how it is printed.

/** Minimum, median and maximum of several runs. */
export interface Spread {
  min: number;
  median: number;
  max: number;
}

export interface Row {
  /** The benchmark: "boot". */
  name: string;
  /** What was measured: "ready". */
  metric: string;
  unit: string;
  ours: Spread;
  /** The program compared with in the same run, and its version; null where there is none. */
  peer: string | null;
  peerValue: number | null;
  /** How many times better ours is than the peer; null without a peer. */
  ratio: number | null;
  /** The project's target, as text. */
  aim: string;
}

/** The fields of a row that is compared with no other program. */
export const NO_PEER = { peer: null, peerValue: null, ratio: null } as const;

export interface BenchOptions {
  /** End within a minute. */
  quick: boolean;
  /** Matches the names of the workloads to run, in benchmarks that name theirs. */
  only: RegExp;
  /** Replaces the number of rounds of `api` and `gateway`, unless it is 0. */
  rounds?: number;
  /** An earlier commit or executable to compare with, or "". */
  baseline: string;
}

export type Benchmark = (options: BenchOptions) => Promise<Row[]>;

/** Runs the groups of a benchmark whose names match `--only`, in order. */
export async function runGroups(
  groups: Readonly<Record<string, Benchmark>>,
  options: BenchOptions,
): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [name, run] of Object.entries(groups))
    if (options.only.test(name)) rows.push(...(await run(options)));
  return rows;
}

export function spread(values: number[]): Spread {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const median =
    sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2;
  return { min: sorted[0]!, median, max: sorted.at(-1)! };
}

/** @param part from 0 to 1 */
export const quantile = (values: readonly number[], part: number): number =>
  [...values].sort((a, b) => a - b)[
    Math.min(values.length - 1, Math.floor(part * values.length))
  ] ?? Number.NaN;

const figure = (n: number) => (n >= 100 ? n.toFixed(0) : n >= 10 ? n.toFixed(1) : n.toFixed(3));

export function table(rows: Row[]): string {
  const cells = [
    ["BENCHMARK", "METRIC", "UNIT", "MIN", "MEDIAN", "MAX", "PEER", "PEER VALUE", "RATIO", "AIM"],
    ...rows.map((r) => [
      r.name,
      r.metric,
      r.unit,
      figure(r.ours.min),
      figure(r.ours.median),
      figure(r.ours.max),
      r.peer ?? "-",
      r.peerValue === null ? "-" : figure(r.peerValue),
      r.ratio === null ? "-" : `${r.ratio.toFixed(2)}×`,
      r.aim,
    ]),
  ];
  const widths = cells[0]!.map((_, i) => Math.max(...cells.map((c) => c[i]!.length)));
  return cells
    .map((c) =>
      c
        .map((x, i) => x.padEnd(widths[i]!))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
