// GET /metrics/cadvisor: cAdvisor's names and labels, which Prometheus' dashboards and alerts are
// written for. Everything is read at the scrape.

import { uptime } from "node:os";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import {
  cgroupFile,
  cgroupPids,
  cgroups,
  cgroupThrottling,
  oomKills,
} from "../../platform/linux/cgroup.ts";
import { type MountInfo, mountTable } from "../../platform/linux/mount-table.ts";
import { type Labels, metricFamily, type Sample } from "../../platform/metrics.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { containerResources } from "../../pod/resources.ts";
import { containerCgroup, podCgroup, podsCgroup, qosCgroup } from "../model/cgroup-names.ts";
import type { PodContext } from "../pod/context.ts";
import { cgroupDetails } from "../stats/cgroup-details.ts";
import { cgroupDisks, type Disk, nodeDisks } from "../stats/disk-io.ts";
import { fileSystemAt, nodeFileSystems } from "../stats/file-systems.ts";
import { interfacesOf, podNetwork } from "../stats/network.ts";
import { pressureOf } from "../stats/pressure.ts";
import { processStats } from "../stats/processes.ts";
import {
  type ContainerUsage,
  containerUsages,
  nodeCpuTimes,
  nodeUsage,
  readCgroupUsage,
} from "../stats/usage.ts";
import {
  blockIoMetrics,
  type CgroupStats,
  cgroupMetrics,
  diskMetrics,
  fileSystemMetrics,
  type MetricDefinition,
  networkMetrics,
  pageFaultMetrics,
  pressureMetrics,
  taskMetrics,
} from "./cadvisor-families.ts";
import { machineMetrics } from "./machine-metrics.ts";

/**
 * A placeholder image label. cAdvisor reports pod network metrics on the pause container, which
 * queries select with `image!=""`.
 */
const SANDBOX_IMAGE = "pod-sandbox";

/** What a scrape reads once for all cgroups. */
interface Scrape {
  context: PodContext;
  disks: readonly Disk[];
  mounts: readonly MountInfo[];
}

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

/** Reads a cgroup's files. Returns undefined if it does not exist. */
async function readGroup(
  { disks }: Scrape,
  path: string,
  labels?: Labels,
): Promise<CgroupStats | undefined> {
  // A node has hundreds of cgroups, with 30 files each.
  await nextTurn();
  const usage = path === "/" ? nodeUsage() : readCgroupUsage(path);
  if (!usage) return undefined;
  const details = cgroupDetails(cgroups().version, (controller, file) =>
    cgroupFile(controller, path, file),
  );
  return {
    labels: labelsOf(path, labels),
    usage,
    details,
    throttling: details.cpuQuota ? cgroupThrottling(path) : undefined,
    oomKills: Number(oomKills(path)),
    disks: path === "/" ? disks : cgroupDisks(path, disks),
    processes: await processStats(path),
  };
}

async function rootGroup(scrape: Scrape): Promise<CgroupStats> {
  const group = (await readGroup(scrape, "/"))!;
  return {
    ...group,
    usage: { ...group.usage, startedAt: Date.now() - uptime() * 1000 },
    // In a cgroup namespace, the root's own times would not add up to the machine's usage.
    details: { ...group.details, ...nodeCpuTimes() },
    fileSystems: nodeFileSystems(scrape.context.node.rootDir, scrape.mounts),
    network: { labels: group.labels, links: interfacesOf("self") },
  };
}

async function containerGroup(
  scrape: Scrape,
  pod: coreV1.Pod,
  reported: ContainerUsage,
): Promise<CgroupStats> {
  const { node } = scrape.context;
  const { id: name, container, image, namespace, rootfs, rootfsPath } = reported;
  const path = containerCgroup(podCgroup(node, pod), name);
  const labels = labelsOf(path, { container, image, name, namespace, pod: reported.pod });
  // Falls back to CRI stats and the spec if the runtime names its cgroups differently.
  const group = await readGroup(scrape, path, labels);
  const spec = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])].find(
    (c) => c.name === container,
  );
  const limits = spec && containerResources(pod, spec, node.memory, node.cpuPeriod);
  const details = group?.details ?? {
    cpuPeriod: limits && Number(limits.cpuPeriod),
    cpuQuota: limits && Number(limits.cpuQuota),
    memoryLimit: limits && Number(limits.memoryLimitInBytes),
  };
  const fileSystem = rootfsPath ? fileSystemAt(rootfsPath, scrape.mounts) : undefined;
  return {
    ...group,
    labels,
    usage: { ...reported, ...group?.usage },
    // The weight of cgroup v2 gives only a rounded number of shares.
    details: { ...details, ...(limits && { cpuShares: Number(limits.cpuShares) }) },
    fileSystems: rootfs && [{ device: "", ...fileSystem, usedBytes: rootfs.bytes }],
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

async function podGroup(scrape: Scrape, pod: coreV1.Pod): Promise<CgroupStats | undefined> {
  const { context } = scrape;
  const { namespace = "", name = "", uid } = pod.metadata;
  const group = await readGroup(scrape, podCgroup(context.node, pod), { namespace, pod: name });
  if (!group) return undefined;
  const startedAt = context.pleg.get(uid!).sandboxes[0]?.createdAt;
  const network = await networkOf(context, pod, group.labels);
  return { ...group, usage: { ...group.usage, startedAt }, network };
}

async function allGroups(context: PodContext, pods: readonly coreV1.Pod[]): Promise<CgroupStats[]> {
  const { node } = context;
  const containers = Map.groupBy(await containerUsages(context), ({ podUid }) => podUid);
  const scrape = { context, disks: nodeDisks(), mounts: mountTable() };
  const groups: (CgroupStats | undefined)[] = [await rootGroup(scrape)];
  for (const path of [
    podsCgroup(node),
    qosCgroup(node, "Burstable"),
    qosCgroup(node, "BestEffort"),
  ])
    groups.push(await readGroup(scrape, path));
  for (const pod of pods) {
    groups.push(await podGroup(scrape, pod));
    for (const reported of containers.get(pod.metadata.uid!) ?? [])
      groups.push(await containerGroup(scrape, pod, reported));
  }
  return groups.filter((group) => group !== undefined);
}

/** The items of one cgroup, each with the labels that it adds to the cgroup's. */
type ItemsOf<T> = (group: CgroupStats) => readonly (readonly [Labels, T])[];

/** One metric for each row, with a sample for each item that has a value. */
function families<T>(
  rows: readonly MetricDefinition<T>[],
  groups: readonly CgroupStats[],
  itemsOf: ItemsOf<T>,
): string[] {
  const items = groups.flatMap((group) =>
    itemsOf(group).map(([labels, item]) => ({
      labels: { ...group.labels, ...labels },
      item,
      time: group.usage.time,
    })),
  );
  return rows.map(([name, type, help, read, extraLabels]) => {
    const samples = items.flatMap(({ labels, item, time }): Sample[] => {
      const value = read(item);
      return value === undefined ? [] : [[{ ...labels, ...extraLabels }, Number(value), time]];
    });
    return metricFamily(name, help, type, samples);
  });
}

/** cAdvisor reports the same counts for both scopes. */
const pageFaultsOf: ItemsOf<number> = ({ usage }) =>
  ["container", "hierarchy"].flatMap((scope) => [
    [{ failure_type: "pgfault", scope }, usage.pageFaults],
    [{ failure_type: "pgmajfault", scope }, usage.majorPageFaults],
  ]);

const tasksOf: ItemsOf<number> = ({ processes }) =>
  Object.entries(processes?.tasks ?? {}).map(([state, threads]) => [{ state }, threads]);

const blockIoOf: ItemsOf<number> = ({ disks = [] }) =>
  disks.flatMap(({ id, device, readBytes, writtenBytes }) => {
    const [major = "", minor = ""] = id.split(":");
    return [
      [{ device, major, minor, operation: "Read" }, readBytes],
      [{ device, major, minor, operation: "Write" }, writtenBytes],
    ];
  });

const byDevice = <T extends { device: string }>(items: readonly T[] = []): [Labels, T][] =>
  items.map((item) => [{ device: item.device }, item]);

export async function cadvisorMetrics(
  context: PodContext,
  pods: readonly coreV1.Pod[],
): Promise<string> {
  const groups = await allGroups(context, pods);
  const withPressure = context.node.gates.enabled("KubeletPSI") ? groups : [];
  return [
    ...families(cgroupMetrics, groups, (group) => [[{}, group]]),
    ...families(pageFaultMetrics, groups, pageFaultsOf),
    ...families(taskMetrics, groups, tasksOf),
    ...families(pressureMetrics, withPressure, ({ usage, labels }) => [
      [{}, usage.pressure ?? pressureOf(labels.id!)],
    ]),
    ...families(networkMetrics, groups, ({ network }) =>
      (network?.links ?? []).map((link) => [{ ...network!.labels, interface: link.name }, link]),
    ),
    ...families(diskMetrics, groups, ({ disks }) => byDevice(disks)),
    ...families(blockIoMetrics, groups, blockIoOf),
    ...families(fileSystemMetrics, groups, ({ fileSystems }) => byDevice(fileSystems)),
    metricFamily(
      "container_scrape_error",
      "Always 0: a scrape that cannot read the containers fails.",
      "gauge",
      [[{}, 0]],
    ),
    machineMetrics(context.node.gates.version),
  ].join("");
}
