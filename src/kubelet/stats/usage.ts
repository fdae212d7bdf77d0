// CPU and memory usage of the node, pods and containers.

import { readFileSync } from "node:fs";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { allContainers } from "../../api/rules/pods.ts";
import { readText } from "../../platform/files.ts";
import { cgroupUsage } from "../../platform/linux/cgroup.ts";
import type { DiskUsage } from "../../platform/linux/disk-usage.ts";
import { POD_UID_LABEL } from "../../pod/labels.ts";
import type { PsiData, PsiStats } from "../../rpc/gen/cri/runtime_pb.ts";
import { isUnimplemented, nanosToMillis } from "../cri/client.ts";
import { podCgroup } from "../model/cgroup-names.ts";
import { swapLimit } from "../model/memory.ts";
import type { PodContext } from "../pod/context.ts";
import type { Pressure, Stalls } from "./pressure.ts";

export interface Usage {
  /** Seconds of CPU time. */
  cpu: number;
  /** The memory usage, in bytes. */
  memory: number;
  workingSet: number;
  rss: number;
  /** The limit minus the working set; absent without a limit. */
  available?: number;
  /** Absent if the runtime does not report it. */
  swap?: number;
  /** The swap space that is left to use. Known for the node and for containers. */
  swapAvailable?: number;
  /** The page cache. Known only when read from a cgroup. */
  cache?: number;
  pageFaults: number;
  majorPageFaults: number;
  processes?: number;
  /** Milliseconds since the epoch. */
  time: number;
}

export interface ContainerUsage extends Usage {
  podUid: string;
  pod: string;
  namespace: string;
  container: string;
  id: string;
  image: string;
  createdAt: number;
  startedAt: number;
  /** Usage of the writable layer. */
  rootfs?: DiskUsage;
  /** A path in the file system of the writable layer. */
  rootfsPath?: string;
  /** The CPU rate that the runtime reports, over a window of its own. */
  nanoCores?: number;
  /** Pressure stall information, if the runtime reports it. */
  pressure?: Pressure;
}

/** Converts the CRI's PSI data, including its total from nanoseconds to microseconds. */
const stallOf = (data: PsiData | undefined) => ({
  total: Number((data?.Total ?? 0n) / 1000n),
  avg10: data?.Avg10 ?? 0,
  avg60: data?.Avg60 ?? 0,
  avg300: data?.Avg300 ?? 0,
});

const stallsOf = (psi: PsiStats | undefined): Stalls | undefined =>
  psi && { full: stallOf(psi.Full), some: stallOf(psi.Some) };

/** Returns the CRI stats of running containers, for one pod or all. */
export async function containerUsages(
  context: PodContext,
  podUid?: string,
): Promise<ContainerUsage[]> {
  const filter =
    podUid === undefined ? {} : { filter: { labelSelector: { [POD_UID_LABEL]: podUid } } };
  const { stats } = await context.cri.runtime.listContainerStats(filter).catch((error: unknown) => {
    if (isUnimplemented(error)) return { stats: [] };
    throw error;
  });
  const usages: ContainerUsage[] = [];
  for (const s of stats) {
    const uid = s.attributes?.labels[POD_UID_LABEL];
    if (!uid) continue;
    const rt = context.pleg.get(uid);
    const found = rt.containers.find((c) => c.id === s.attributes!.id);
    if (found?.state !== "running") continue;
    usages.push({
      podUid: uid,
      pod: rt.name,
      namespace: rt.namespace,
      container: found.name,
      id: found.id,
      image: found.image,
      swap: s.swap?.swapUsageBytes && Number(s.swap.swapUsageBytes.value),
      createdAt: found.createdAt,
      startedAt: found.startedAt,
      rootfsPath: s.writableLayer?.fsId?.mountpoint,
      nanoCores: s.cpu?.usageNanoCores && Number(s.cpu.usageNanoCores.value),
      cpu: Number(s.cpu?.usageCoreNanoSeconds?.value ?? 0n) / 1e9,
      memory: Number(s.memory?.usageBytes?.value ?? s.memory?.workingSetBytes?.value ?? 0n),
      workingSet: Number(s.memory?.workingSetBytes?.value ?? 0n),
      rss: Number(s.memory?.rssBytes?.value ?? 0n),
      // containerd reports 0 if there is no limit.
      available: Number(s.memory?.availableBytes?.value ?? 0n) || undefined,
      pageFaults: Number(s.memory?.pageFaults?.value ?? 0n),
      majorPageFaults: Number(s.memory?.majorPageFaults?.value ?? 0n),
      time: nanosToMillis(s.cpu?.timestamp ?? 0n) || Date.now(),
      ...(s.cpu?.psi
        ? {
            pressure: {
              cpu: stallsOf(s.cpu.psi),
              memory: stallsOf(s.memory?.psi),
              io: stallsOf(s.io?.psi),
            },
          }
        : {}),
      ...(s.writableLayer?.usedBytes
        ? {
            rootfs: {
              bytes: Number(s.writableLayer.usedBytes.value),
              inodes: Number(s.writableLayer.inodesUsed?.value ?? 0n),
            },
          }
        : {}),
    });
  }
  return usages;
}

/** The bytes of swap space that a container may use. */
export function swapLimitOf(
  { node }: PodContext,
  pod: coreV1.Pod | undefined,
  { container }: ContainerUsage,
): number {
  const spec = pod && allContainers(pod.spec).find(({ name }) => name === container);
  return spec ? swapLimit(pod, spec, node) : 0;
}

const CLOCK_TICKS = 100;

/** The CPU time of the whole machine. */
export function nodeCpuTimes(): { userSeconds: number; systemSeconds: number } {
  const [, user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = readFileSync(
    "/proc/stat",
    "utf8",
  )
    .split("\n")[0]!
    .split(/\s+/)
    .map(Number);
  return {
    userSeconds: (user + nice) / CLOCK_TICKS,
    systemSeconds: (system + irq + softirq) / CLOCK_TICKS,
  };
}

/** Returns the CPU and memory usage of the whole machine. */
export function nodeUsage(): Usage {
  const { userSeconds, systemSeconds } = nodeCpuTimes();
  const info = readFileSync("/proc/meminfo", "utf8");
  const kb = (name: string) =>
    Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(info)?.[1] ?? 0) * 1024;
  const counters = readText("/proc/vmstat") ?? "";
  const counted = (name: string) =>
    Number(new RegExp(`^${name} (\\d+)`, "m").exec(counters)?.[1] ?? 0);
  const memory = kb("MemTotal") - kb("MemFree");
  return {
    cpu: userSeconds + systemSeconds,
    memory,
    workingSet: Math.max(0, kb("MemTotal") - kb("MemAvailable")),
    rss: kb("AnonPages"),
    swap: kb("SwapTotal") - kb("SwapFree"),
    swapAvailable: kb("SwapFree"),
    cache: kb("Cached"),
    available: kb("MemAvailable"),
    pageFaults: counted("pgfault"),
    majorPageFaults: counted("pgmajfault"),
    time: Date.now(),
  };
}

/** The usage of the kubelet's process, including other components that run in it. */
export function kubeletProcessUsage(): Usage {
  const { userCPUTime, systemCPUTime, minorPageFault, majorPageFault } = process.resourceUsage();
  const rss = process.memoryUsage.rss();
  return {
    cpu: (userCPUTime + systemCPUTime) / 1e6,
    memory: rss,
    workingSet: rss,
    rss,
    pageFaults: minorPageFault + majorPageFault,
    majorPageFaults: majorPageFault,
    time: Date.now(),
  };
}

function sumOfUsages(usages: readonly Usage[]): Usage | undefined {
  if (usages.length === 0) return undefined;
  const sum = (field: keyof Usage): number =>
    usages.reduce((total, usage) => total + (usage[field] ?? 0), 0);
  return {
    cpu: sum("cpu"),
    memory: sum("memory"),
    workingSet: sum("workingSet"),
    rss: sum("rss"),
    pageFaults: sum("pageFaults"),
    majorPageFaults: sum("majorPageFaults"),
    time: Math.max(...usages.map(({ time }) => time)),
  };
}

/**
 * The usage of a pod's cgroup or, as upstream without one, the sum over its running containers.
 * @param containers may include those of other pods
 */
export const podUsage = (
  { node }: Pick<PodContext, "node">,
  pod: coreV1.Pod,
  containers: readonly ContainerUsage[],
): Usage | undefined =>
  readCgroupUsage(podCgroup(node, pod)) ??
  sumOfUsages(containers.filter(({ podUid }) => podUid === pod.metadata.uid));

/** Returns a cgroup's usage, or undefined if the cgroup does not exist. */
export function readCgroupUsage(path: string): Usage | undefined {
  const usage = cgroupUsage(path);
  if (!usage) return undefined;
  return {
    cpu: Number(usage.cpu) / 1e9,
    memory: Number(usage.memory),
    workingSet: Number(usage.workingSet),
    rss: Number(usage.rss),
    swap: Number(usage.swap),
    cache: Number(usage.cache),
    available:
      usage.memoryLimit === undefined
        ? undefined
        : Math.max(0, Number(usage.memoryLimit - usage.workingSet)),
    pageFaults: Number(usage.pageFaults),
    majorPageFaults: Number(usage.majorPageFaults),
    processes: Number(usage.processes),
    time: Date.now(),
  };
}
