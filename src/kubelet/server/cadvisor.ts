// GET /metrics/cadvisor: cAdvisor's names and labels, which Prometheus' dashboards and alerts are
// written for.

import { availableParallelism } from "node:os";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { cgroupPids, cgroupThrottling, oomKills } from "../../platform/linux/cgroup.ts";
import { type Labels, metricFamily, type Sample } from "../../platform/metrics.ts";
import { containerResources } from "../../pod/resources.ts";
import { containerCgroup, podCgroup, podsCgroup } from "../model/cgroup-names.ts";
import type { PodContext } from "../pod/context.ts";
import { cgroupDisks, type Disk, nodeDisks } from "../stats/disk-io.ts";
import {
  type InterfaceCounters,
  type InterfaceStats,
  interfacesOf,
  podNetwork,
} from "../stats/network.ts";
import { type Pressure, pressureOf } from "../stats/pressure.ts";
import {
  type ContainerUsage,
  containerUsages,
  nodeUsage,
  readCgroupUsage,
  type Usage,
} from "../stats/usage.ts";

/** The stats of one cgroup: the root, kubepods, a pod's or a container's. */
interface CgroupStats {
  labels: Labels;
  usage: Usage & Partial<Pick<ContainerUsage, "rootfs" | "startedAt" | "pressure">>;
  limits?: ReturnType<typeof containerResources>;
  /** Only for cgroups with a CPU quota. */
  throttling?: ReturnType<typeof cgroupThrottling>;
  oomKills?: number;
  disks?: readonly Disk[];
  network?: { labels: Labels; links: readonly Link[] };
}

type Link = InterfaceStats & Partial<InterfaceCounters>;

/**
 * A placeholder image label. cAdvisor reports pod network metrics on the pause container, which
 * queries select with `image!=""`.
 */
const SANDBOX_IMAGE = "pod-sandbox";

type MetricDefinition<T> = [
  name: string,
  type: "gauge" | "counter",
  help: string,
  read: (of: T) => number | bigint | undefined,
  more?: Labels,
];

const cgroupMetrics: MetricDefinition<CgroupStats>[] = [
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
    "container_fs_usage_bytes",
    "gauge",
    "Number of bytes used by the container's writable layer.",
    (g) => g.usage.rootfs?.bytes,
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
    (g) => g.limits?.cpuPeriod,
  ],
  [
    "container_spec_cpu_quota",
    "gauge",
    "CPU quota of the container.",
    (g) => g.limits?.cpuQuota || undefined,
  ],
  ["container_spec_cpu_shares", "gauge", "CPU share of the container.", (g) => g.limits?.cpuShares],
  [
    "container_spec_memory_limit_bytes",
    "gauge",
    "Memory limit for the container; 0 for none.",
    (g) => g.limits?.memoryLimitInBytes,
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

const networkMetrics: MetricDefinition<Link>[] = [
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

const diskMetrics: MetricDefinition<Disk>[] = [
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
];

const pressureMetrics = (["cpu", "memory", "io"] as const).flatMap((resource) =>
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

/**
 * Queries distinguish containers from aggregates by an empty `container` or `image`, so every
 * series has every label.
 */
const labelsOf = (id: string, extraLabels: Labels = {}): Labels => ({
  container: "",
  id,
  image: "",
  name: "",
  namespace: "",
  pod: "",
  ...extraLabels,
});

function containerGroup(
  context: PodContext,
  pod: coreV1.Pod,
  reportedUsage: ContainerUsage,
  disks: readonly Disk[],
): CgroupStats {
  const { id: name, container, image, namespace } = reportedUsage;
  // Falls back to CRI stats if the runtime names its cgroups differently.
  const path = containerCgroup(podCgroup(context.node, pod), name);
  const cgroupUsage = readCgroupUsage(path);
  const spec = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])].find(
    (c) => c.name === container,
  );
  const limits = spec && containerResources(pod, spec, context.node.memory, context.node.cpuPeriod);
  return {
    labels: labelsOf(path, { container, image, name, namespace, pod: reportedUsage.pod }),
    usage: { ...reportedUsage, ...cgroupUsage },
    limits,
    throttling: cgroupUsage && limits?.cpuQuota ? cgroupThrottling(path) : undefined,
    oomKills: cgroupUsage && Number(oomKills(path)),
    disks: cgroupDisks(path, disks),
  };
}

async function networkOf(
  context: PodContext,
  pod: coreV1.Pod,
  labels: Labels,
): Promise<CgroupStats["network"]> {
  const [sandbox] = context.pleg.get(pod.metadata.uid!).sandboxes;
  const reported = (await podNetwork(context, pod))?.interfaces;
  if (!reported || !sandbox) return undefined;
  // The CRI has no packet counters, so read them from /proc of one of the pod's processes.
  // The last PID is used because it is directly in a container's cgroup, not in a cgroup nested
  // inside the container.
  const pid = cgroupPids(podCgroup(context.node, pod)).at(-1);
  const counters = pid === undefined ? [] : interfacesOf(pid);
  const links = reported.map((link) => ({
    ...counters.find(({ name }) => name === link.name),
    ...link,
  }));
  return { labels: { ...labels, image: SANDBOX_IMAGE, name: sandbox.id }, links };
}

async function podGroups(
  context: PodContext,
  pod: coreV1.Pod,
  containers: readonly ContainerUsage[],
  disks: readonly Disk[],
): Promise<CgroupStats[]> {
  const path = podCgroup(context.node, pod);
  const usage = readCgroupUsage(path);
  const labels = labelsOf(path, {
    namespace: pod.metadata.namespace ?? "",
    pod: pod.metadata.name ?? "",
  });
  const podGroup = usage && {
    labels,
    usage,
    oomKills: Number(oomKills(path)),
    disks: cgroupDisks(path, disks),
  };
  const podLevel = podGroup
    ? [{ ...podGroup, network: await networkOf(context, pod, labels) }]
    : [];
  return [
    ...podLevel,
    ...containers.map((reportedUsage) => containerGroup(context, pod, reportedUsage, disks)),
  ];
}

/** One metric for each row, with a sample for each item that has a value. */
function families<T>(
  rows: readonly MetricDefinition<T>[],
  items: readonly (readonly [Labels, T, CgroupStats])[],
): string[] {
  return rows.map(([name, type, help, read, extraLabels]) => {
    const samples = items.flatMap(([labels, item, { usage }]): Sample[] => {
      const value = read(item);
      return value === undefined
        ? []
        : [[{ ...labels, ...extraLabels }, Number(value), usage.time]];
    });
    return metricFamily(name, help, type, samples);
  });
}

export async function cadvisorMetrics(
  context: PodContext,
  pods: readonly coreV1.Pod[],
): Promise<string> {
  const containers = Map.groupBy(
    await containerUsages(context),
    (reportedUsage) => reportedUsage.podUid,
  );
  const podsPath = podsCgroup(context.node);
  const usage = readCgroupUsage(podsPath);
  const disks = nodeDisks();
  const groups: CgroupStats[] = [
    {
      labels: labelsOf("/"),
      usage: nodeUsage(),
      disks,
      network: { labels: labelsOf("/"), links: interfacesOf("self") },
    },
    ...(usage ? [{ labels: labelsOf(podsPath), usage }] : []),
    ...(
      await Promise.all(
        pods.map((pod) => podGroups(context, pod, containers.get(pod.metadata.uid!) ?? [], disks)),
      )
    ).flat(),
  ];
  const cgroupItems = groups.map((g) => [g.labels, g, g] as const);
  const links = groups.flatMap((g) =>
    (g.network?.links ?? []).map(
      (link) => [{ ...g.network!.labels, interface: link.name }, link, g] as const,
    ),
  );
  const devices = groups.flatMap((g) =>
    (g.disks ?? []).map((disk) => [{ ...g.labels, device: disk.device }, disk, g] as const),
  );
  const pressures = context.node.gates.enabled("KubeletPSI")
    ? groups.map((g) => [g.labels, g.usage.pressure ?? pressureOf(g.labels.id!), g] as const)
    : [];
  return [
    ...families(cgroupMetrics, cgroupItems),
    ...families(pressureMetrics, pressures),
    ...families(networkMetrics, links),
    ...families(diskMetrics, devices),
    metricFamily("machine_cpu_cores", "Number of logical CPU cores.", "gauge", [
      [{}, availableParallelism()],
    ]),
    metricFamily("machine_memory_bytes", "Amount of memory installed on the machine.", "gauge", [
      [{}, context.node.memory],
    ]),
  ].join("");
}
