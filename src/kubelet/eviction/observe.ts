// Collects the node and pod usage for eviction decisions.
import { readFileSync, statSync } from "node:fs";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { cgroupUsage } from "../../platform/linux/cgroup.ts";
import { type DiskUsage, sumOfUsage } from "../../platform/linux/disk-usage.ts";
import { podsCgroup } from "../model/cgroup-names.ts";
import type { Observation, Observations, Signal } from "../model/thresholds.ts";
import { fileSystemCapacity } from "../node/machine.ts";
import type { PodContext } from "../pod/context.ts";
import { type PodStorage, podStorage } from "../stats/storage.ts";
import { rlimitStats } from "../stats/summary.ts";
import { type ContainerUsage, containerUsages, podUsage } from "../stats/usage.ts";
import type { StorageUsage } from "./limits.ts";
import type { ContainerStats, PodUsage } from "./rank.ts";

/**
 * Returns the mount point of the image file system, or the kubelet's root if the runtime reports
 * none.
 */
export async function imageFsPath({
  cri,
  node,
}: Pick<PodContext, "cri" | "node">): Promise<string> {
  const { imageFilesystems } = await cri.image.imageFsInfo({});
  return imageFilesystems[0]?.fsId?.mountpoint || node.rootDir;
}

function memory(): Observation {
  const info = readFileSync("/proc/meminfo", "utf8");
  const kb = (name: string) =>
    Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(info)?.[1] ?? 0) * 1024;
  return { available: kb("MemAvailable"), capacity: kb("MemTotal") };
}

/** @param memoryForPods bytes of memory that all pods together may use */
export function memoryObservations(
  { node }: Pick<PodContext, "node">,
  memoryForPods: number,
): Observations {
  const pods = cgroupUsage(podsCgroup(node));
  return {
    "memory.available": memory(),
    ...(pods
      ? {
          "allocatableMemory.available": {
            available: memoryForPods - Number(pods.workingSet),
            capacity: memoryForPods,
          },
        }
      : {}),
  };
}

export function makeSignalObservations(
  { node }: Pick<PodContext, "node">,
  imageFs: string,
  memoryForPods: number,
): Observations {
  const [nodefs, imagefs, pids] = [
    fileSystemCapacity(node.rootDir),
    fileSystemCapacity(imageFs),
    rlimitStats(),
  ];
  return {
    ...memoryObservations({ node }, memoryForPods),
    "nodefs.available": { available: nodefs.available, capacity: nodefs.total },
    // File systems such as Btrfs have no inode limit.
    ...(nodefs.inodes > 0
      ? { "nodefs.inodesFree": { available: nodefs.inodesFree, capacity: nodefs.inodes } }
      : {}),
    "imagefs.available": { available: imagefs.available, capacity: imagefs.total },
    ...(imagefs.inodes > 0
      ? { "imagefs.inodesFree": { available: imagefs.inodesFree, capacity: imagefs.inodes } }
      : {}),
    "pid.available": { available: pids.maxpid - pids.curproc, capacity: pids.maxpid },
  };
}

const zeroUsage: DiskUsage = { bytes: 0, inodes: 0 };

export const isSameDisk = (a: string, b: string): boolean => statSync(a).dev === statSync(b).dev;

/** Measures the disk usage of pods that have storage limits. */
export async function storageUsageOf(
  context: PodContext,
  imageFs: string,
  pods: readonly coreV1.Pod[],
): Promise<[pod: coreV1.Pod, StorageUsage][]> {
  const countsWritableLayers = isSameDisk(context.node.rootDir, imageFs);
  return Promise.all(
    pods.map(async (pod) => {
      const [storage, containers] = await Promise.all([
        podStorage(context, pod),
        containerUsages(context, pod.metadata.uid),
      ]);
      const layers = new Map(containers.map((c) => [c.container, c.rootfs ?? zeroUsage]));
      const names = new Set([...layers.keys(), ...storage.logs.keys()]);
      const containerBytes = (name: string) =>
        (storage.logs.get(name)?.bytes ?? 0) +
        (countsWritableLayers ? (layers.get(name)?.bytes ?? 0) : 0);
      const usage: StorageUsage = {
        volumes: new Map(Array.from(storage.volumes, ([name, { used }]) => [name, used.bytes])),
        containers: new Map(Array.from(names, (name) => [name, containerBytes(name)])),
        total: sumOfUsage([storage.ephemeral, ...layers.values()]).bytes,
      };
      return [pod, usage];
    }),
  );
}

/**
 * Sums the usage that counts for a signal. Writable layers are on imagefs, which may be the same
 * disk as nodefs.
 */
function diskOf(
  signal: Signal,
  storage: PodStorage,
  layers: readonly DiskUsage[],
  sameDisk: boolean,
): DiskUsage {
  const parts = [
    ...(sameDisk || signal.startsWith("nodefs") ? [storage.ephemeral] : []),
    ...(sameDisk || signal.startsWith("imagefs") ? layers : []),
  ];
  return sumOfUsage(parts);
}

/** Measures each pod's usage of a signal's resource. */
export async function podUsages(
  context: PodContext,
  imageFs: string,
  pods: readonly coreV1.Pod[],
  signal: Signal,
): Promise<PodUsage[]> {
  const containers = await containerUsages(context);
  const isDisk = signal.startsWith("nodefs") || signal.startsWith("imagefs");
  const sameDisk = isSameDisk(context.node.rootDir, imageFs);
  return Promise.all(
    pods.map(async (pod): Promise<PodUsage> => {
      const podContainers = containers.filter((c) => c.podUid === pod.metadata.uid);
      const usage = podUsage(context, pod, podContainers);
      const storage = isDisk ? await podStorage(context, pod) : undefined;
      const toStats = (c: ContainerUsage): ContainerStats => ({
        name: c.container,
        memory: c.workingSet,
        ...(storage
          ? { storage: (c.rootfs?.bytes ?? 0) + (storage.logs.get(c.container)?.bytes ?? 0) }
          : {}),
      });
      const layers = podContainers.flatMap((c) => c.rootfs ?? []);
      return {
        pod,
        memory: usage?.workingSet,
        processes: usage?.processes,
        ...(storage ? { disk: diskOf(signal, storage, layers, sameDisk) } : {}),
        containers: podContainers.map(toStats),
      };
    }),
  );
}
