// Finds, measures and kills sets of processes through /proc, where no cgroup holds them together.
import { readdirSync, statSync } from "node:fs";
import { type ProcessId, signalProcess } from "../process.ts";
import { allPids, ifReadable, procStat } from "../process-table.ts";
import { retry } from "../time/wait.ts";
import { type CgroupUsage, memoryOfProcesses } from "./cgroup.ts";

export interface ProcessRow extends ProcessId {
  parent: number;
  session: number;
  /** The fields of /proc/PID/stat from the state on. */
  stat: readonly string[];
}

export function processTable(): ProcessRow[] {
  return allPids().flatMap((pid) => {
    const stat = ifReadable(() => procStat(pid));
    if (stat === undefined) return [];
    return [{ pid, parent: Number(stat[1]), session: Number(stat[3]), start: stat[19]!, stat }];
  });
}

/** The matching processes and their descendants, parents before their children. */
export function withDescendants(
  table: readonly ProcessRow[],
  matches: (row: ProcessRow) => boolean,
): ProcessRow[] {
  const matching = table.filter(matches);
  const pids = new Set(matching.map(({ pid }) => pid));
  const children = Map.groupBy(table, ({ parent }) => parent);
  const members = new Set(matching.filter(({ parent }) => !pids.has(parent)));
  for (const { pid } of members) for (const child of children.get(pid) ?? []) members.add(child);
  return [...members];
}

/**
 * Identifies the namespace that a file refers to. The kernel reuses the value once no process and
 * no mount holds the namespace.
 */
export function namespaceAt(path: string): string | undefined {
  const stats = ifReadable(() => statSync(path, { bigint: true }));
  return stats && `${stats.dev}:${stats.ino}`;
}

/** Undefined if the process has exited, or may not be inspected. */
export function namespaceOf(pid: number, kind: "cgroup" | "user"): string | undefined {
  const ofMainThread = namespaceAt(`/proc/${pid}/ns/${kind}`);
  if (ofMainThread !== undefined) return ofMainThread;
  // The other threads go on after the main thread has exited.
  const thread = ifReadable(() => readdirSync(`/proc/${pid}/task`))?.at(-1);
  return thread && namespaceAt(`/proc/${pid}/task/${thread}/ns/${kind}`);
}

/**
 * Sends SIGKILL to the processes that `find` returns, except this one, until none is left. Rejects
 * after `timeout` ms.
 * @param owner names the set in that error
 */
export async function killProcesses(
  find: () => readonly ProcessId[],
  owner: string,
  timeout: number,
): Promise<void> {
  const kill = (): void => {
    const alive = find().filter((id) => id.pid !== process.pid && signalProcess(id, "SIGKILL"));
    if (alive.length > 0)
      throw new Error(
        `${alive.length} of the processes of ${owner} did not exit, such as ${alive[0]!.pid}`,
      );
  };
  await retry(kill, { interval: 5, timeout });
}

/** USER_HZ is 100 on every supported architecture. */
const NANOSECONDS_PER_TICK = 10_000_000n;

/** Indexes into `ProcessRow.stat`. Each list has the process's own and its reaped children's. */
const statFields = { cpu: [11, 12, 13, 14], minorFaults: [7, 8], majorFaults: [9, 10] } as const;

/**
 * What the processes use. Unlike a cgroup's, the counters lose a process that one outside the set
 * has reaped, and the memory has no page cache.
 */
export function usageOfProcesses(rows: readonly ProcessRow[]): CgroupUsage {
  const sum = (fields: readonly number[]): bigint =>
    rows
      .flatMap(({ stat }) => fields.map((field) => BigInt(stat[field] ?? 0)))
      .reduce((total, value) => total + value, 0n);
  return {
    ...memoryOfProcesses(rows.map(({ pid }) => pid)),
    cpu: sum(statFields.cpu) * NANOSECONDS_PER_TICK,
    pageFaults: sum(statFields.minorFaults) + sum(statFields.majorFaults),
    majorPageFaults: sum(statFields.majorFaults),
    processes: BigInt(rows.length),
    cache: 0n,
    swap: 0n,
  };
}
