// cAdvisor's metric families, and the statistics that each of them reads.
import type { cgroupThrottling } from "../../platform/linux/cgroup.ts";
import type { Labels } from "../../platform/metrics.ts";
import type { CgroupDetails } from "../stats/cgroup-details.ts";
import type { Disk } from "../stats/disk-io.ts";
import type { FileSystem } from "../stats/file-systems.ts";
import type { InterfaceCounters, InterfaceStats } from "../stats/network.ts";
import type { Pressure } from "../stats/pressure.ts";
import type { ProcessStats } from "../stats/processes.ts";
import type { ContainerUsage, Usage } from "../stats/usage.ts";

/** The stats of one cgroup: the root, kubepods, a QoS class's, a pod's or a container's. */
export interface CgroupStats {
  labels: Labels;
  usage: Usage & Partial<Pick<ContainerUsage, "startedAt" | "pressure">>;
  details: CgroupDetails;
  processes?: ProcessStats;
  fileSystems?: readonly FileSystem[];
  /** Only for cgroups with a CPU quota. */
  throttling?: ReturnType<typeof cgroupThrottling>;
  oomKills?: number;
  disks?: readonly Disk[];
  network?: { labels: Labels; links: readonly Link[] };
}

type Link = InterfaceStats & Partial<InterfaceCounters>;

export type MetricDefinition<T> = [
  name: string,
  type: "gauge" | "counter",
  help: string,
  read: (of: T) => number | bigint | undefined,
  more?: Labels,
];

export const cgroupMetrics: MetricDefinition<CgroupStats>[] = [
  [
    "container_cpu_usage_seconds_total",
    "counter",
    "Cumulative cpu time consumed in seconds.",
    (g) => g.usage.cpu,
    { cpu: "total" },
  ],
  [
    "container_cpu_cfs_periods_total",
    "counter",
    "Number of elapsed enforcement period intervals.",
    (g) => g.throttling?.periods,
  ],
  [
    "container_cpu_cfs_throttled_periods_total",
    "counter",
    "Number of throttled period intervals.",
    (g) => g.throttling?.throttled,
  ],
  [
    "container_cpu_cfs_throttled_seconds_total",
    "counter",
    "Total time in seconds that the container has been throttled.",
    (g) => g.throttling?.seconds,
  ],
  [
    "container_memory_usage_bytes",
    "gauge",
    "Current memory usage in bytes, including all memory regardless of when it was accessed.",
    (g) => g.usage.memory,
  ],
  [
    "container_memory_working_set_bytes",
    "gauge",
    "Current working set in bytes.",
    (g) => g.usage.workingSet,
  ],
  ["container_memory_rss", "gauge", "Size of RSS in bytes.", (g) => g.usage.rss],
  [
    "container_memory_cache",
    "gauge",
    "Number of bytes of page cache memory.",
    (g) => g.usage.cache,
  ],
  ["container_memory_swap", "gauge", "Container swap usage in bytes.", (g) => g.usage.swap],
  [
    "container_oom_events_total",
    "counter",
    "Count of processes of the container that were OOM-killed.",
    (g) => g.oomKills,
  ],
  [
    "container_cpu_user_seconds_total",
    "counter",
    "CPU time in seconds that was spent in user mode.",
    (g) => g.details.userSeconds,
  ],
  [
    "container_cpu_system_seconds_total",
    "counter",
    "CPU time in seconds that was spent in the kernel.",
    (g) => g.details.systemSeconds,
  ],
  [
    "container_memory_kernel_usage",
    "gauge",
    "Bytes of kernel memory.",
    (g) => g.details.kernelMemory,
  ],
  [
    "container_memory_mapped_file",
    "gauge",
    "Bytes of memory-mapped files.",
    (g) => g.details.mappedFile,
  ],
  [
    "container_memory_total_active_file_bytes",
    "gauge",
    "Bytes of page cache on the active list.",
    (g) => g.details.activeFile,
  ],
  [
    "container_memory_total_inactive_file_bytes",
    "gauge",
    "Bytes of page cache on the inactive list.",
    (g) => g.details.inactiveFile,
  ],
  [
    "container_memory_max_usage_bytes",
    "gauge",
    "Highest memory usage so far, in bytes.",
    (g) => g.details.peakMemory,
  ],
  [
    "container_memory_failcnt",
    "counter",
    "Times that the memory usage has reached the limit.",
    (g) => g.details.memoryFailures,
  ],
  [
    "container_spec_memory_swap_limit_bytes",
    "gauge",
    "Swap limit, which includes memory on cgroup v1; 0 for none.",
    (g) => g.details.swapLimit,
  ],
  [
    "container_spec_memory_reservation_limit_bytes",
    "gauge",
    "Memory that is protected from reclaim; 0 for none.",
    (g) => g.details.memoryReservation,
  ],
  [
    "container_threads_max",
    "gauge",
    "Limit of the number of threads; 0 for none.",
    (g) => g.details.threadLimit,
  ],
  ["container_processes", "gauge", "Number of processes.", (g) => g.processes?.count],
  [
    "container_file_descriptors",
    "gauge",
    "Number of open file descriptors.",
    (g) => g.processes?.fileDescriptors,
  ],
  ["container_sockets", "gauge", "Number of open sockets.", (g) => g.processes?.sockets],
  [
    "container_ulimits_soft",
    "gauge",
    "Soft limit of open files of the container's first process.",
    (g) => (g.labels.container ? g.processes?.maxOpenFiles : undefined),
    { ulimit: "max_open_files" },
  ],
  [
    "container_threads",
    "gauge",
    "Number of threads running inside the container.",
    (g) => g.usage.processes,
  ],
  [
    "container_spec_cpu_period",
    "gauge",
    "CPU period of the container.",
    (g) => g.details.cpuPeriod,
  ],
  [
    "container_spec_cpu_quota",
    "gauge",
    "CPU quota of the container.",
    (g) => g.details.cpuQuota || undefined,
  ],
  ["container_spec_cpu_shares", "gauge", "CPU share of the container.", (g) => g.details.cpuShares],
  [
    "container_spec_memory_limit_bytes",
    "gauge",
    "Memory limit for the container; 0 for none.",
    (g) => g.details.memoryLimit,
  ],
  [
    "container_start_time_seconds",
    "gauge",
    "Start time of the container since unix epoch in seconds",
    (g) => seconds(g.usage.startedAt),
  ],
  [
    "container_last_seen",
    "gauge",
    "Last time a container was seen by the exporter.",
    (g) => seconds(g.usage.time),
  ],
];

/** The items of these families are the values of their series. */
export const pageFaultMetrics: MetricDefinition<number>[] = [
  ["container_memory_failures_total", "counter", "Page faults, by type.", (faults) => faults],
];

export const taskMetrics: MetricDefinition<number>[] = [
  ["container_tasks_state", "gauge", "Number of threads in each state.", (threads) => threads],
];

export const blockIoMetrics: MetricDefinition<number>[] = [
  [
    "container_blkio_device_usage_total",
    "counter",
    "Bytes transferred, by block device and operation.",
    (bytes) => bytes,
  ],
];

export const fileSystemMetrics: MetricDefinition<FileSystem>[] = [
  [
    "container_fs_usage_bytes",
    "gauge",
    "Bytes in use: by a container's writable layer, or in a file system of the node.",
    (fs) => fs.usedBytes,
  ],
  ["container_fs_limit_bytes", "gauge", "Size of the file system in bytes.", (fs) => fs.limitBytes],
  ["container_fs_inodes_total", "gauge", "Number of inodes of the file system.", (fs) => fs.inodes],
  [
    "container_fs_inodes_free",
    "gauge",
    "Number of free inodes of the file system.",
    (fs) => fs.inodesFree,
  ],
];

export const networkMetrics: MetricDefinition<Link>[] = [
  [
    "container_network_receive_bytes_total",
    "counter",
    "Cumulative count of bytes received.",
    (link) => link.rxBytes,
  ],
  [
    "container_network_receive_errors_total",
    "counter",
    "Cumulative count of errors while receiving.",
    (link) => link.rxErrors,
  ],
  [
    "container_network_transmit_bytes_total",
    "counter",
    "Cumulative count of bytes transmitted.",
    (link) => link.txBytes,
  ],
  [
    "container_network_transmit_errors_total",
    "counter",
    "Cumulative count of errors while transmitting.",
    (link) => link.txErrors,
  ],
  [
    "container_network_receive_packets_total",
    "counter",
    "Cumulative count of packets received.",
    (link) => link.rxPackets,
  ],
  [
    "container_network_receive_packets_dropped_total",
    "counter",
    "Cumulative count of received packets dropped.",
    (link) => link.rxDropped,
  ],
  [
    "container_network_transmit_packets_total",
    "counter",
    "Cumulative count of packets transmitted.",
    (link) => link.txPackets,
  ],
  [
    "container_network_transmit_packets_dropped_total",
    "counter",
    "Cumulative count of outgoing packets dropped.",
    (link) => link.txDropped,
  ],
];

export const diskMetrics: MetricDefinition<Disk>[] = [
  [
    "container_fs_reads_total",
    "counter",
    "Cumulative count of reads from a block device.",
    (disk) => disk.reads,
  ],
  [
    "container_fs_reads_bytes_total",
    "counter",
    "Cumulative count of bytes read from a block device.",
    (disk) => disk.readBytes,
  ],
  [
    "container_fs_writes_total",
    "counter",
    "Cumulative count of writes to a block device.",
    (disk) => disk.writes,
  ],
  [
    "container_fs_writes_bytes_total",
    "counter",
    "Cumulative count of bytes written to a block device.",
    (disk) => disk.writtenBytes,
  ],
  [
    "container_fs_sector_reads_total",
    "counter",
    "Sectors read from a block device of the node.",
    (disk) => disk.activity?.sectorsRead,
  ],
  [
    "container_fs_sector_writes_total",
    "counter",
    "Sectors written to a block device of the node.",
    (disk) => disk.activity?.sectorsWritten,
  ],
  [
    "container_fs_reads_merged_total",
    "counter",
    "Reads that were merged with a neighbor.",
    (disk) => disk.activity?.readsMerged,
  ],
  [
    "container_fs_writes_merged_total",
    "counter",
    "Writes that were merged with a neighbor.",
    (disk) => disk.activity?.writesMerged,
  ],
  [
    "container_fs_read_seconds_total",
    "counter",
    "Seconds that all reads took together.",
    (disk) => disk.activity?.readSeconds,
  ],
  [
    "container_fs_write_seconds_total",
    "counter",
    "Seconds that all writes took together.",
    (disk) => disk.activity?.writeSeconds,
  ],
  [
    "container_fs_io_current",
    "gauge",
    "Number of requests in progress.",
    (disk) => disk.activity?.inProgress,
  ],
  [
    "container_fs_io_time_seconds_total",
    "counter",
    "Seconds in which the block device was busy.",
    (disk) => disk.activity?.ioSeconds,
  ],
  [
    "container_fs_io_time_weighted_seconds_total",
    "counter",
    "Busy seconds, multiplied by the number of requests in progress.",
    (disk) => disk.activity?.weightedIoSeconds,
  ],
];

export const pressureMetrics = (["cpu", "memory", "io"] as const).flatMap((resource) =>
  (
    [
      ["stalled", "full", "no task"],
      ["waiting", "some", "some tasks"],
    ] as const
  ).map(
    ([name, kind, who]): MetricDefinition<Pressure> => [
      `container_pressure_${resource}_${name}_seconds_total`,
      "counter",
      `Total time in seconds in which ${who} of the container could ${kind === "some" ? "not " : ""}make progress for lack of ${resource}.`,
      (pressure) => pressure[resource] && pressure[resource][kind].total / 1e6,
    ],
  ),
);

const seconds = (ms: number | undefined) => ms && Math.floor(ms / 1000);
