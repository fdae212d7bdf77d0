// GET /stats/summary (k8s.io/kubelet/pkg/apis/stats/v1alpha1).

import { existsSync, statfsSync } from "node:fs";
import { availableParallelism, uptime } from "node:os";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { readText } from "../../platform/files.ts";
import { cgroupPids } from "../../platform/linux/cgroup.ts";
import { type DiskUsage, sumOfUsage } from "../../platform/linux/disk-usage.ts";
import type { FilesystemUsage } from "../../rpc/gen/cri/runtime_pb.ts";
import { containerCgroup, podCgroup, podsCgroup } from "../model/cgroup-names.ts";
import { maxPids } from "../node/machine.ts";
import type { PodContext } from "../pod/context.ts";
import type { VolumeUsage } from "../volumes/usage.ts";
import type { CpuTimes, RateOf } from "./cpu-rates.ts";
import { nodeNetwork, podNetwork } from "./network.ts";
import { type Pressure, pressureOf } from "./pressure.ts";
import { podStorage } from "./storage.ts";
import {
  type ContainerUsage,
  containerUsages,
  kubeletProcessUsage,
  nodeUsage,
  podUsage,
  readCgroupUsage,
  swapLimitOf,
  type Usage,
} from "./usage.ts";

const iso = (ms: number) => new Date(ms).toISOString();

/** The CPU time of everything that a summary has a rate for. */
export function cpuTimes({ node, pleg }: PodContext, pods: readonly coreV1.Pod[]): CpuTimes {
  const times = new Map([
    ["node", nodeUsage().cpu],
    ["kubelet", kubeletProcessUsage().cpu],
  ]);
  const paths = pods.flatMap((pod) => {
    const path = podCgroup(node, pod);
    const running = pleg.get(pod.metadata.uid!).containers.filter((c) => c.state === "running");
    return [path, ...running.map(({ id }) => containerCgroup(path, id))];
  });
  for (const path of [
    podsCgroup(node),
    ...(node.runtimeCgroups ? [node.runtimeCgroups] : []),
    ...paths,
  ]) {
    const usage = readCgroupUsage(path);
    if (usage) times.set(path, usage.cpu);
  }
  return times;
}

/**
 * @param reported the PSI values from the CRI stats. They take precedence, because the runtime may
 *   use a different cgroup path.
 */
const pressure = ({ node }: PodContext, cgroup: string, reported?: Pressure): Pressure =>
  node.gates.enabled("KubeletPSI") ? (reported ?? pressureOf(cgroup)) : {};

function usageStats(usage: Usage, rate: number | undefined, psi: Pressure = {}) {
  const time = iso(usage.time);
  return {
    cpu: {
      time,
      ...(rate === undefined ? {} : { usageNanoCores: rate }),
      usageCoreNanoSeconds: Math.round(usage.cpu * 1e9),
      psi: psi.cpu,
    },
    memory: {
      time,
      availableBytes: usage.available,
      usageBytes: usage.memory,
      workingSetBytes: usage.workingSet,
      rssBytes: usage.rss,
      pageFaults: usage.pageFaults,
      majorPageFaults: usage.majorPageFaults,
      psi: psi.memory,
    },
    ...(psi.io ? { io: { time, psi: psi.io } } : {}),
    ...(usage.swap === undefined
      ? {}
      : { swap: { time, swapAvailableBytes: usage.swapAvailable, swapUsageBytes: usage.swap } }),
  };
}

const used = ({ bytes, inodes }: DiskUsage) => ({ usedBytes: bytes, inodesUsed: inodes });

const capacityOf = ({ free, capacity }: Pick<VolumeUsage, "free" | "capacity">) => ({
  availableBytes: free.bytes,
  capacityBytes: capacity.bytes,
  inodesFree: free.inodes,
  inodes: capacity.inodes,
});

function diskOf(path: string) {
  const { blocks, bfree, bavail, bsize, files, ffree } = statfsSync(path);
  return {
    time: iso(Date.now()),
    ...capacityOf({
      free: { bytes: bavail * bsize, inodes: ffree },
      capacity: { bytes: blocks * bsize, inodes: files },
    }),
    // The blocks that are reserved for root are neither available nor used.
    ...used({ bytes: (blocks - bfree) * bsize, inodes: files - ffree }),
  };
}

/** The runtime may be in another mount namespace, and its disk is then unknown. */
const runtimeDiskOf = (path: string) =>
  existsSync(path) ? diskOf(path) : { time: iso(Date.now()) };

/** A disk of the runtime, with what the runtime uses of it. */
const runtimeFsOf = ({ fsId, usedBytes, inodesUsed }: FilesystemUsage) => ({
  ...runtimeDiskOf(fsId?.mountpoint ?? ""),
  ...used({ bytes: Number(usedBytes?.value ?? 0n), inodes: Number(inodesUsed?.value ?? 0n) }),
});

/** The parts of a pod's stats that need no walk of its directories. */
function podUsageStats(
  context: PodContext,
  pod: coreV1.Pod,
  containers: readonly ContainerUsage[],
  rateOf: RateOf,
) {
  const { uid, name, namespace } = pod.metadata;
  const usage = podUsage(context, pod, containers);
  const cgroup = podCgroup(context.node, pod);
  const createdAt = context.pleg.get(uid!).sandboxes[0]?.createdAt;
  const reported = containers.flatMap(({ nanoCores }) => nanoCores ?? []);
  const rate =
    rateOf(cgroup, createdAt && Date.now() - createdAt) ??
    (reported.length > 0 ? reported.reduce((sum, each) => sum + each) : undefined);
  return {
    podRef: { name, namespace, uid },
    startTime: createdAt ? iso(createdAt) : pod.status?.startTime,
    containers: containers.map((c) => {
      const path = containerCgroup(cgroup, c.id);
      const containerRate = rateOf(path, Date.now() - c.startedAt) ?? c.nanoCores;
      const swapAvailable = Math.max(0, swapLimitOf(context, pod, c) - (c.swap ?? 0));
      return {
        name: c.container,
        startTime: iso(c.createdAt),
        ...usageStats({ ...c, swapAvailable }, containerRate, pressure(context, path, c.pressure)),
      };
    }),
    ...(usage && usageStats(usage, rate, pressure(context, cgroup))),
  };
}

async function podStats(
  context: PodContext,
  pod: coreV1.Pod,
  containers: readonly ContainerUsage[],
  rateOf: RateOf,
) {
  const [storage, net] = await Promise.all([podStorage(context, pod), podNetwork(context, pod)]);
  const stats = podUsageStats(context, pod, containers, rateOf);
  // The pids controller would count threads too.
  const processes = cgroupPids(podCgroup(context.node, pod)).length || undefined;
  const time = iso(Date.now());
  const disk = diskOf(context.node.rootDir);
  const fsStats = {
    time,
    availableBytes: disk.availableBytes,
    capacityBytes: disk.capacityBytes,
    inodesFree: disk.inodesFree,
    inodes: disk.inodes,
  };
  return {
    ...stats,
    containers: containers.map((c, i) => {
      const logs = storage.logs.get(c.container);
      const layerDisk = c.rootfsPath ? runtimeDiskOf(c.rootfsPath) : fsStats;
      return {
        ...stats.containers[i],
        ...(c.rootfs ? { rootfs: { ...layerDisk, ...used(c.rootfs) } } : {}),
        ...(logs ? { logs: { ...fsStats, ...used(logs) } } : {}),
      };
    }),
    ...(processes === undefined ? {} : { process_stats: { process_count: processes } }),
    ...(net ? { network: net } : {}),
    volume: Array.from(storage.volumes, ([volume, { claim, ...found }]) => ({
      time,
      ...capacityOf(found),
      ...used(found.used),
      name: volume,
      ...(claim ? { pvcRef: { name: claim, namespace: pod.metadata.namespace } } : {}),
    })),
    "ephemeral-storage": {
      ...fsStats,
      ...used(sumOfUsage([storage.ephemeral, ...containers.flatMap((c) => c.rootfs ?? [])])),
    },
  };
}

function systemContainers(context: PodContext, rateOf: RateOf) {
  const cgroup = podsCgroup(context.node);
  const startTime = iso(performance.timeOrigin);
  const kubelet = usageStats(kubeletProcessUsage(), rateOf("kubelet"));
  const usage = readCgroupUsage(cgroup);
  // Without reservations, the cgroup has no limit of its own.
  const available = usage && (usage.available ?? context.node.memory - usage.workingSet);
  const pods =
    usage && usageStats({ ...usage, available }, rateOf(cgroup), pressure(context, cgroup));
  const { runtimeCgroups: path = "" } = context.node;
  const ofRuntime = path === "" ? undefined : readCgroupUsage(path);
  const runtime = ofRuntime && usageStats(ofRuntime, rateOf(path), pressure(context, path));
  return [
    { name: "kubelet", startTime, ...kubelet },
    ...(runtime ? [{ name: "runtime", startTime, ...runtime }] : []),
    ...(pods ? [{ name: "pods", startTime, ...pods }] : []),
  ];
}

/** The node's stats that `only_cpu_and_memory` leaves out. */
async function otherNodeStats(context: PodContext) {
  const images = await context.cri.image.imageFsInfo({});
  const imageFs = images.imageFilesystems[0];
  const containerFs = images.containerFilesystems[0] ?? imageFs;
  return {
    network: nodeNetwork(),
    fs: diskOf(context.node.rootDir),
    runtime: {
      imageFs: imageFs && runtimeFsOf(imageFs),
      containerFs: containerFs ? runtimeFsOf(containerFs) : diskOf(context.node.rootDir),
    },
    rlimit: rlimitStats(),
    cpus: availableParallelism(),
  };
}

export interface SummaryRequest {
  nodeName: string;
  pods: readonly coreV1.Pod[];
  rateOf: RateOf;
  onlyCpuAndMemory: boolean;
}

export async function summary(
  context: PodContext,
  { nodeName, pods, rateOf, onlyCpuAndMemory }: SummaryRequest,
): Promise<unknown> {
  const [containers, others] = await Promise.all([
    containerUsages(context),
    onlyCpuAndMemory ? {} : otherNodeStats(context),
  ]);
  const hasRunningContainer = ({ metadata }: coreV1.Pod): boolean =>
    context.pleg.get(metadata.uid!).containers.some(({ state }) => state === "running");
  const statsOf = onlyCpuAndMemory ? podUsageStats : podStats;
  return {
    node: {
      nodeName,
      startTime: iso(Date.now() - uptime() * 1000),
      systemContainers: systemContainers(context, rateOf),
      ...usageStats(nodeUsage(), rateOf("node"), pressure(context, "/")),
      ...others,
    },
    pods: await Promise.all(
      pods.filter(hasRunningContainer).map((pod) => {
        const own = containers.filter((c) => c.podUid === pod.metadata.uid);
        return statsOf(context, pod, own, rateOf);
      }),
    ),
  };
}

/** Returns the machine's PID limit and process count. */
export function rlimitStats(): { time: string; maxpid: number; curproc: number } {
  const running = /\/(\d+)/.exec(readText("/proc/loadavg") ?? "")?.[1] ?? 0;
  return { time: iso(Date.now()), maxpid: maxPids(), curproc: Number(running) };
}
