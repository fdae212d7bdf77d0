// The metrics of ListPodSandboxMetrics (KEP-2371): cAdvisor's names, read from
// the same numbers as the stats.
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  type ContainerStatsSchema,
  type MetricDescriptorSchema,
  type MetricSchema,
  MetricType,
  type PodSandboxMetricsSchema,
  type PodSandboxStatsSchema,
} from "../../rpc/gen/cri/runtime_pb.ts";

type PodStats = MessageInitShape<typeof PodSandboxStatsSchema>;
type ContainerStats = MessageInitShape<typeof ContainerStatsSchema>;
type Metric = MessageInitShape<typeof MetricSchema>;
type Value = { value?: bigint } | undefined;

interface Family<S> {
  name: string;
  help: string;
  type: MetricType;
  /** Returns undefined if the stats have no value for this metric. */
  read(stats: S): Value;
}

const SECOND = 1_000_000_000n;
const { COUNTER, GAUGE } = MetricType;

const usage: Family<Pick<ContainerStats, "cpu" | "memory">>[] = [
  {
    name: "container_cpu_usage_seconds_total",
    help: "Cumulative cpu time consumed in seconds.",
    type: COUNTER,
    read: ({ cpu }) =>
      cpu?.usageCoreNanoSeconds && { value: (cpu.usageCoreNanoSeconds.value ?? 0n) / SECOND },
  },
  {
    name: "container_memory_usage_bytes",
    help: "Current memory usage in bytes.",
    type: GAUGE,
    read: ({ memory }) => memory?.usageBytes,
  },
  {
    name: "container_memory_working_set_bytes",
    help: "Current working set in bytes.",
    type: GAUGE,
    read: ({ memory }) => memory?.workingSetBytes,
  },
  {
    name: "container_memory_rss",
    help: "Size of RSS in bytes.",
    type: GAUGE,
    read: ({ memory }) => memory?.rssBytes,
  },
];

const disk: Family<ContainerStats>[] = [
  {
    name: "container_fs_usage_bytes",
    help: "Number of bytes that are consumed by the container on its file system.",
    type: GAUGE,
    read: ({ writableLayer }) => writableLayer?.usedBytes,
  },
];

type Interface = NonNullable<
  NonNullable<NonNullable<PodStats["linux"]>["network"]>["defaultInterface"]
>;

const network: Family<Interface>[] = [
  {
    name: "container_network_receive_bytes_total",
    help: "Cumulative count of bytes received.",
    type: COUNTER,
    read: ({ rxBytes }) => rxBytes,
  },
  {
    name: "container_network_transmit_bytes_total",
    help: "Cumulative count of bytes transmitted.",
    type: COUNTER,
    read: ({ txBytes }) => txBytes,
  },
  {
    name: "container_network_receive_errors_total",
    help: "Cumulative count of errors while receiving.",
    type: COUNTER,
    read: ({ rxErrors }) => rxErrors,
  },
  {
    name: "container_network_transmit_errors_total",
    help: "Cumulative count of errors while transmitting.",
    type: COUNTER,
    read: ({ txErrors }) => txErrors,
  },
];

const processes: Family<NonNullable<PodStats["linux"]>>[] = [
  {
    name: "container_processes",
    help: "Number of processes running.",
    type: GAUGE,
    read: ({ process }) => process?.processCount,
  },
];

const labels = ["id", "name"];

export const metricDescriptors: MessageInitShape<typeof MetricDescriptorSchema>[] = [
  ...[...usage, ...disk, ...processes].map(({ name, help }) => ({ name, help, labelKeys: labels })),
  ...network.map(({ name, help }) => ({ name, help, labelKeys: [...labels, "interface"] })),
];

function values<S>(
  families: readonly Family<S>[],
  stats: S,
  labelValues: string[],
  timestamp: bigint,
): Metric[] {
  return families.flatMap(({ name, type, read }) => {
    const value = read(stats);
    return value
      ? [{ name, metricType: type, labelValues, timestamp, value: { value: value.value ?? 0n } }]
      : [];
  });
}

export function podMetrics(
  id: string,
  stats: PodStats,
): MessageInitShape<typeof PodSandboxMetricsSchema> {
  const now = BigInt(Date.now()) * 1_000_000n;
  const linux = stats.linux ?? {};
  const podLabels = [id, stats.attributes?.metadata?.name ?? ""];
  return {
    podSandboxId: id,
    metrics: [
      ...values(usage, linux, podLabels, now),
      ...values(processes, linux, podLabels, now),
      ...(linux.network?.interfaces ?? []).flatMap((link) =>
        values(network, link, [...podLabels, link.name ?? ""], now),
      ),
    ],
    containerMetrics: (linux.containers ?? []).map((container) => {
      const containerLabels = [
        container.attributes?.id ?? "",
        container.attributes?.metadata?.name ?? "",
      ];
      return {
        containerId: containerLabels[0]!,
        metrics: [
          ...values(usage, container, containerLabels, now),
          ...values(disk, container, containerLabels, now),
        ],
      };
    }),
  };
}
