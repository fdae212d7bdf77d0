// The processes that are directly in a cgroup, from /proc. As in cAdvisor, those of its children do
// not count.
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { cgroupFile, cgroups } from "../../platform/linux/cgroup.ts";
import { ifReadable, procStat } from "../../platform/process-table.ts";
import { Slices } from "../../platform/time/slices.ts";

export interface ProcessStats {
  count: number;
  fileDescriptors: number;
  sockets: number;
  /** The soft limit of the oldest process, or -1 for none. */
  maxOpenFiles: number | undefined;
  /** The number of threads in each state. */
  tasks: Record<"running" | "sleeping" | "stopped" | "uninterruptible", number>;
}

/** By the letter in /proc/PID/stat. */
const taskStates: Readonly<Record<string, keyof ProcessStats["tasks"]>> = {
  R: "running",
  S: "sleeping",
  I: "sleeping",
  T: "stopped",
  t: "stopped",
  D: "uninterruptible",
};

/** Processes of another PID namespace are listed as 0. */
const idsIn = (path: string, file: string): number[] =>
  cgroupFile("cpu", path, file).split("\n").map(Number).filter(Boolean);

function maxOpenFilesOf(pids: readonly number[]): number | undefined {
  const startOf = (pid: number): number => Number(procStat(pid)?.[19] ?? Number.MAX_VALUE);
  const [oldest] = pids
    .map((pid) => ({ pid, start: startOf(pid) }))
    .sort((a, b) => a.start - b.start);
  const limits = oldest && ifReadable(() => readFileSync(`/proc/${oldest.pid}/limits`, "utf8"));
  const soft = /^Max open files +(\w+)/m.exec(limits ?? "")?.[1];
  if (soft === undefined) return undefined;
  return soft === "unlimited" ? -1 : Number(soft);
}

export async function processStats(path: string): Promise<ProcessStats> {
  const pids = idsIn(path, "cgroup.procs");
  const stats: ProcessStats = {
    count: pids.length,
    fileDescriptors: 0,
    sockets: 0,
    maxOpenFiles: maxOpenFilesOf(pids),
    tasks: { running: 0, sleeping: 0, stopped: 0, uninterruptible: 0 },
  };
  // A server can have 100,000 sockets.
  const slices = new Slices();
  for (const pid of pids)
    for (const fd of ifReadable(() => readdirSync(`/proc/${pid}/fd`)) ?? []) {
      if (slices.isOver) await slices.pause();
      stats.fileDescriptors++;
      if (ifReadable(() => readlinkSync(`/proc/${pid}/fd/${fd}`))?.startsWith("socket:"))
        stats.sockets++;
    }
  for (const id of idsIn(path, cgroups().version === 2 ? "cgroup.threads" : "tasks")) {
    if (slices.isOver) await slices.pause();
    // /proc/ID/stat would add up the times of all threads of the process, for each of them.
    const stat = ifReadable(() => readFileSync(`/proc/${id}/task/${id}/stat`, "utf8"));
    const state = stat && taskStates[stat[stat.lastIndexOf(")") + 2]!];
    if (state) stats.tasks[state]++;
  }
  return stats;
}
