// GET /metrics/cadvisor: cAdvisor's names and labels, which Prometheus' dashboards and alerts are written for.
import { availableParallelism } from "node:os";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { cgroupThrottling, oomKills } from "../../platform/linux/cgroup.ts";
import { containerCgroup, podCgroup, podsCgroup } from "../model/cgroup-names.ts";
import { containerResources } from "../model/resources.ts";
import type { PodContext } from "../pod/context.ts";
import { type Interface, nodeNetwork, podNetwork } from "../stats/network.ts";
import { type ContainerUsage, containerUsages, groupUsage, nodeUsage, type Usage } from "../stats/usage.ts";
import { family, type Labels, type Sample } from "./family.ts";

/** The machine, all pods, a pod or a container. */
interface Group {
  labels: Labels;
  usage: Usage & Partial<Pick<ContainerUsage, "rootfs" | "startedAt">>;
  limits?: ReturnType<typeof containerResources>;
  /** Of those with a quota. */
  throttling?: ReturnType<typeof cgroupThrottling>;
  oomKills?: number;
  links?: readonly Interface[];
}

type Row<T> = [name: string, type: "gauge" | "counter", help: string, read: (of: T) => number | bigint | undefined];

const ofGroups: Row<Group>[] = [
  ["container_cpu_usage_seconds_total", "counter", "Cumulative cpu time consumed in seconds.", (g) => g.usage.cpu],
  ["container_cpu_cfs_periods_total", "counter", "Number of elapsed enforcement period intervals.", (g) => g.throttling?.periods],
  ["container_cpu_cfs_throttled_periods_total", "counter", "Number of throttled period intervals.", (g) => g.throttling?.throttled],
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
  ["container_memory_working_set_bytes", "gauge", "Current working set in bytes.", (g) => g.usage.workingSet],
  ["container_memory_rss", "gauge", "Size of RSS in bytes.", (g) => g.usage.rss],
  ["container_memory_cache", "gauge", "Number of bytes of page cache memory.", (g) => g.usage.cache],
  ["container_memory_swap", "gauge", "Container swap usage in bytes.", (g) => g.usage.swap],
  ["container_oom_events_total", "counter", "Count of processes of the container that were OOM-killed.", (g) => g.oomKills],
  ["container_fs_usage_bytes", "gauge", "Number of bytes used by the container's writable layer.", (g) => g.usage.rootfs?.bytes],
  ["container_threads", "gauge", "Number of threads running inside the container.", (g) => g.usage.processes],
  ["container_spec_cpu_period", "gauge", "CPU period of the container.", (g) => g.limits?.cpuPeriod],
  ["container_spec_cpu_quota", "gauge", "CPU quota of the container.", (g) => g.limits?.cpuQuota || undefined],
  ["container_spec_cpu_shares", "gauge", "CPU share of the container.", (g) => g.limits?.cpuShares],
  ["container_spec_memory_limit_bytes", "gauge", "Memory limit for the container; 0 for none.", (g) => g.limits?.memoryLimitInBytes],
  ["container_start_time_seconds", "gauge", "Start time of the container since unix epoch in seconds", (g) => seconds(g.usage.startedAt)],
  ["container_last_seen", "gauge", "Last time a container was seen by the exporter.", (g) => seconds(g.usage.time)],
];

const ofLinks: Row<Interface>[] = [
  ["container_network_receive_bytes_total", "counter", "Cumulative count of bytes received.", (link) => link.rxBytes],
  ["container_network_receive_errors_total", "counter", "Cumulative count of errors while receiving.", (link) => link.rxErrors],
  ["container_network_transmit_bytes_total", "counter", "Cumulative count of bytes transmitted.", (link) => link.txBytes],
  ["container_network_transmit_errors_total", "counter", "Cumulative count of errors while transmitting.", (link) => link.txErrors],
];

const seconds = (ms: number | undefined) => ms && Math.floor(ms / 1000);

/** Queries tell containers from the sums above them by an empty `container` or `image`, so all have every label. */
const labelsOf = (id: string, more: Labels = {}): Labels => ({ container: "", id, image: "", name: "", namespace: "", pod: "", ...more });

function ofContainer(context: PodContext, pod: coreV1.Pod, told: ContainerUsage): Group {
  const { id: name, container, image, namespace } = told;
  // Where a runtime calls its cgroups otherwise, there is what it tells.
  const path = containerCgroup(podCgroup(context.node, pod), name);
  const own = groupUsage(path);
  const spec = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])].find((c) => c.name === container);
  const limits = spec && containerResources(pod, spec, context.node.memory);
  return {
    labels: labelsOf(path, { container, image, name, namespace, pod: told.pod }),
    usage: { ...told, ...own },
    limits,
    throttling: own && limits?.cpuQuota ? cgroupThrottling(path) : undefined,
    oomKills: own && Number(oomKills(path)),
  };
}

async function ofPod(context: PodContext, pod: coreV1.Pod, containers: readonly ContainerUsage[]): Promise<Group[]> {
  const path = podCgroup(context.node, pod);
  const usage = groupUsage(path);
  const labels = labelsOf(path, { namespace: pod.metadata.namespace ?? "", pod: pod.metadata.name ?? "" });
  const whole = usage ? [{ labels, usage, oomKills: Number(oomKills(path)), links: (await podNetwork(context, pod))?.interfaces }] : [];
  return [...whole, ...containers.map((told) => ofContainer(context, pod, told))];
}

const sample = (labels: Labels, value: number | bigint | undefined, time: number): Sample[] =>
  value === undefined ? [] : [[labels, Number(value), time]];

export async function cadvisorMetrics(context: PodContext, pods: readonly coreV1.Pod[]): Promise<string> {
  const containers = Map.groupBy(await containerUsages(context), (told) => told.podUid);
  const all = podsCgroup(context.node);
  const usage = groupUsage(all);
  const groups: Group[] = [
    { labels: labelsOf("/"), usage: nodeUsage(), links: nodeNetwork().interfaces },
    ...(usage ? [{ labels: labelsOf(all), usage }] : []),
    ...(await Promise.all(pods.map((pod) => ofPod(context, pod, containers.get(pod.metadata.uid!) ?? [])))).flat(),
  ];
  const links = groups.flatMap((group) => (group.links ?? []).map((link) => ({ group, link })));
  return [
    ...ofGroups.map(([name, type, help, read]) =>
      family(
        name,
        help,
        type,
        groups.flatMap((g) => sample(g.labels, read(g), g.usage.time)),
      ),
    ),
    ...ofLinks.map(([name, type, help, read]) =>
      family(
        name,
        help,
        type,
        links.flatMap(({ group, link }) => sample({ ...group.labels, interface: link.name }, read(link), group.usage.time)),
      ),
    ),
    family("machine_cpu_cores", "Number of logical CPU cores.", "gauge", [[{}, availableParallelism()]]),
    family("machine_memory_bytes", "Amount of memory installed on the machine.", "gauge", [[{}, context.node.memory]]),
  ].join("");
}
