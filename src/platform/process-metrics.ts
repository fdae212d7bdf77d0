// The process_* metrics of Prometheus' client libraries.
// Components that share a process report the same values.

import { readdirSync } from "node:fs";
import { metricFamily } from "./metrics.ts";
import { procFile } from "./process-table.ts";
import { isLinux } from "./system.ts";

/** A number in a file of /proc/self. Linux only. */
export const processField = (file: string, name: string): string | undefined =>
  new RegExp(`^${name}\\s+(\\d+)`, "m").exec(procFile("self", file) ?? "")?.[1];

/** Linux only. */
export const openFdCount = (): number => readdirSync("/proc/self/fd").length;
/** A soft limit by its name in /proc/self/limits; -1 if it is unlimited or unknown. Linux only. */
export const softLimit = (name: string): number => Number(processField("limits", name) ?? -1);

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

type Row = readonly [name: string, type: "gauge" | "counter", help: string, read: () => number];

const startTime: Row = [
  "process_start_time_seconds",
  "gauge",
  "Start time of the process since unix epoch in seconds.",
  () => performance.timeOrigin / 1000,
];

const portable: readonly Row[] = [
  [
    "process_cpu_seconds_total",
    "counter",
    "Total user and system CPU time spent in seconds.",
    cpuSeconds,
  ],
  [
    "process_resident_memory_bytes",
    "gauge",
    "Resident memory size in bytes.",
    () => process.memoryUsage.rss(),
  ],
  startTime,
];

const onLinux: readonly Row[] = [
  ["process_open_fds", "gauge", "Number of open file descriptors.", openFdCount],
  [
    "process_max_fds",
    "gauge",
    "Maximum number of open file descriptors.",
    () => softLimit("Max open files"),
  ],
  [
    "process_virtual_memory_bytes",
    "gauge",
    "Virtual memory size in bytes.",
    () => Number(processField("status", "VmSize:") ?? 0) * 1024,
  ],
  [
    "process_virtual_memory_max_bytes",
    "gauge",
    "Maximum amount of virtual memory available in bytes.",
    () => softLimit("Max address space"),
  ],
];

const text = ([name, type, help, read]: Row): string =>
  metricFamily(name, help, type, [[{}, read()]]);

export const startTimeMetric = (): string => text(startTime);

export const processMetrics = (): string =>
  [...portable, ...(isLinux ? onLinux : [])].map(text).join("");
