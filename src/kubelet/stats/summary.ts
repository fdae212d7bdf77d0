// GET /stats/summary (k8s.io/kubelet/pkg/apis/stats/v1alpha1).

import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { type DiskUsage, sumOfUsage } from "../../platform/linux/disk-usage.ts";
import { containerCgroup, podCgroup, podsCgroup } from "../model/cgroup-names.ts";
import { fileSystemCapacity } from "../node/machine.ts";
import type { PodContext } from "../pod/context.ts";
import type { VolumeUsage } from "../volumes/usage.ts";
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
  type Usage,
} from "./usage.ts";

const iso = (ms: number) => new Date(ms).toISOString();

/** The previous CPU samples, for computing rates. */
let previousSamples = new Map<string, Usage>();

function cpuRate(key: string, usage: Usage, samples: Map<string, Usage>): number | undefined {
  const before = previousSamples.get(key);
  samples.set(key, before && usage.time - before.time < 1000 ? before : usage);
  if (!before || usage.time <= before.time) return undefined;
  return Math.round(((usage.cpu - before.cpu) * 1e9) / ((usage.time - before.time) / 1000));
}

/**
 * @param reported the PSI values from the CRI stats. They take precedence, because the runtime may
 *   use a different cgroup path.
 */
const pressure = ({ node }: PodContext, cgroup: string, reported?: Pressure): Pressure =>
  node.gates.enabled("KubeletPSI") ? (reported ?? pressureOf(cgroup)) : {};

function usageStats(key: string, usage: Usage, samples: Map<string, Usage>, psi: Pressure = {}) {
  const rate = cpuRate(key, usage, samples);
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
    ...(usage.swap === undefined ? {} : { swap: { time, swapUsageBytes: usage.swap } }),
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
  const { total, available, inodes, inodesFree } = fileSystemCapacity(path);
  return {
    time: iso(Date.now()),
    ...capacityOf({
      free: { bytes: available, inodes: inodesFree },
      capacity: { bytes: total, inodes },
    }),
    ...used({ bytes: total - available, inodes: inodes - inodesFree }),
  };
}

async function podStats(
  context: PodContext,
  pod: coreV1.Pod,
  containers: readonly ContainerUsage[],
  samples: Map<string, Usage>,
) {
  const { uid, name, namespace } = pod.metadata;
  const [storage, net] = await Promise.all([podStorage(context, pod), podNetwork(context, pod)]);
  const usage = podUsage(context, pod);
  const cgroup = podCgroup(context.node, pod);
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
    podRef: { name, namespace, uid },
    startTime: pod.status?.startTime,
    containers: containers.map((c) => {
      const logs = storage.logs.get(c.container);
      return {
        name: c.container,
        startTime: iso(c.startedAt),
        ...usageStats(
          `${uid}/${c.container}/${c.startedAt}`,
          c,
          samples,
          pressure(context, containerCgroup(cgroup, c.id), c.pressure),
        ),
        ...(c.rootfs ? { rootfs: { ...fsStats, ...used(c.rootfs) } } : {}),
        ...(logs ? { logs: { ...fsStats, ...used(logs) } } : {}),
      };
    }),
    ...(usage
      ? {
          ...usageStats(uid!, usage, samples, pressure(context, cgroup)),
          process_stats: { process_count: usage.processes },
        }
      : {}),
    ...(net ? { network: net } : {}),
    volume: Array.from(storage.volumes, ([volume, { claim, ...found }]) => ({
      time,
      ...capacityOf(found),
      ...used(found.used),
      name: volume,
      ...(claim ? { pvcRef: { name: claim, namespace } } : {}),
    })),
    "ephemeral-storage": {
      ...fsStats,
      ...used(sumOfUsage([storage.ephemeral, ...containers.flatMap((c) => c.rootfs ?? [])])),
    },
  };
}

function systemContainers(context: PodContext, samples: Map<string, Usage>) {
  const cgroup = podsCgroup(context.node);
  const parts = { kubelet: kubeletProcessUsage(), pods: readCgroupUsage(cgroup) };
  const startTime = iso(performance.timeOrigin);
  return Object.entries(parts).flatMap(([name, usage]) =>
    usage
      ? [
          {
            name,
            startTime,
            ...usageStats(name, usage, samples, name === "pods" ? pressure(context, cgroup) : {}),
          },
        ]
      : [],
  );
}

export async function summary(
  context: PodContext,
  pods: readonly coreV1.Pod[],
  nodeName: string,
): Promise<unknown> {
  const [containers, images] = await Promise.all([
    containerUsages(context),
    context.cri.image.imageFsInfo({}),
  ]);
  const samples = new Map<string, Usage>();
  const imageFs = images.imageFilesystems[0];
  const stats = {
    node: {
      nodeName,
      startTime: iso(
        Date.now() - Number(readFileSync("/proc/uptime", "utf8").split(" ")[0]) * 1000,
      ),
      systemContainers: systemContainers(context, samples),
      ...usageStats("node", nodeUsage(), samples, pressure(context, "/")),
      network: nodeNetwork(),
      fs: diskOf(context.node.rootDir),
      runtime: {
        ...(imageFs?.fsId
          ? {
              imageFs: {
                ...diskOf(imageFs.fsId.mountpoint),
                ...used({
                  bytes: Number(imageFs.usedBytes?.value ?? 0n),
                  inodes: Number(imageFs.inodesUsed?.value ?? 0n),
                }),
              },
            }
          : {}),
        containerFs: diskOf(
          images.containerFilesystems[0]?.fsId?.mountpoint ||
            imageFs?.fsId?.mountpoint ||
            context.node.rootDir,
        ),
      },
      rlimit: rlimitStats(),
      cpus: availableParallelism(),
    },
    pods: await Promise.all(
      pods.map((pod) => {
        const own = containers.filter((c) => c.podUid === pod.metadata.uid);
        return podStats(context, pod, own, samples);
      }),
    ),
  };
  previousSamples = samples;
  return stats;
}

/** Returns the machine's PID limit and process count. */
export function rlimitStats(): { time: string; maxpid: number; curproc: number } {
  const limits = ["pid_max", "threads-max"].map((name) =>
    Number(readFileSync(`/proc/sys/kernel/${name}`, "utf8")),
  );
  const running = readFileSync("/proc/loadavg", "utf8").split(" ")[3]!.split("/")[1];
  return { time: iso(Date.now()), maxpid: Math.min(...limits), curproc: Number(running) };
}
