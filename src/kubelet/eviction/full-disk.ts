// Finds the pod that fills the disk, for nodes that have no disk thresholds. Unlike those, this
// spares all other pods, because the disk may be a laptop's, and full of other files.
import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { podRequests } from "../../api/rules/resources.ts";
import { MIB } from "../../platform/byte-size.ts";
import { type DiskUsage, diskUsage, sumOfUsage } from "../../platform/linux/disk-usage.ts";
import { isCritical } from "../../pod/labels.ts";
import { formatAmount, type Observation, type Observations } from "../model/thresholds.ts";
import { podLogDirectory } from "../pod/config.ts";
import type { PodContext } from "../pod/context.ts";

/** A small disk has lower limits: this share of its capacity. */
const MAX_SHARE = 0.02;

/** The disk is full below `free`, and a pod uses much of it from `much` on. */
const limits = {
  bytes: { resource: "ephemeral-storage", free: 100 * MIB, much: 512 * MIB },
  inodes: { resource: "inodes", free: 1000, much: 100_000 },
} as const;

const diskSignals = {
  "nodefs.available": "bytes",
  "imagefs.available": "bytes",
  "nodefs.inodesFree": "inodes",
  "imagefs.inodesFree": "inodes",
} as const;

export interface Shortage extends Observation {
  signal: keyof typeof diskSignals;
}

export function findShortage(observations: Observations): Shortage | undefined {
  return (Object.keys(diskSignals) as Shortage["signal"][])
    .flatMap((signal) => (observations[signal] ? { signal, ...observations[signal] } : []))
    .find(
      ({ signal, available, capacity }) =>
        available < Math.min(limits[diskSignals[signal]].free, capacity * MAX_SHARE),
    );
}

/** The pod that uses most beyond its request, if that is much, and the message of its eviction. */
export function findHog(
  usages: readonly (readonly [coreV1.Pod, DiskUsage])[],
  { signal, available, capacity }: Shortage,
): { pod: coreV1.Pod; message: string } | undefined {
  const unit = diskSignals[signal];
  const { resource, much } = limits[unit];
  const [hog] = usages
    .filter(([pod]) => !isCritical(pod))
    .map(([pod, { [unit]: used }]) => ({
      pod,
      used,
      excess: used - (podRequests(pod.spec).get(resource) ?? 0),
    }))
    .filter(({ excess }) => excess >= Math.min(much, capacity * MAX_SHARE))
    .sort((a, b) => b.excess - a.excess);
  return (
    hog && {
      pod: hog.pod,
      message: `The node was low on resource: ${resource}. Available: ${formatAmount(resource, available)}. The pod was using ${formatAmount(resource, hog.used)}. `,
    }
  );
}

/**
 * Notices that a controller replaces an evicted pod with one that fills the disk again. Only the
 * taint of DiskPressure keeps the next replacement away.
 */
export class RepeatedEvictions {
  readonly #period: number;
  /** The time of the last eviction, by the UID of the pod's controller. */
  readonly #evictedAt = new Map<string, number>();
  #holdsBackUntil = 0;

  /** @param period in milliseconds: how long an eviction counts, and how long pods are held back */
  constructor(period: number) {
    this.#period = period;
  }

  record(pod: coreV1.Pod, now: number): void {
    for (const [uid, at] of this.#evictedAt)
      if (now - at >= this.#period) this.#evictedAt.delete(uid);
    const controller = pod.metadata.ownerReferences?.find((owner) => owner.controller);
    if (controller === undefined) return;
    if (this.#evictedAt.has(controller.uid)) this.#holdsBackUntil = now + this.#period;
    this.#evictedAt.set(controller.uid, now);
  }

  isHoldingBack(now: number): boolean {
    return now < this.#holdsBackUntil;
  }
}

/**
 * What removing a pod's containers and emptyDir volumes would free. Unlike upstream's statistics, it
 * includes exited containers, because a program often exits when it finds the disk full.
 * @param parts where the short file system has only some of them
 */
export async function reclaimableUsage(
  { cri, node, pleg, volumes }: Pick<PodContext, "cri" | "node" | "pleg" | "volumes">,
  pod: coreV1.Pod,
  parts: { layers: boolean; files: boolean },
): Promise<DiskUsage> {
  const uid = pod.metadata.uid!;
  const layerOf = async (containerId: string): Promise<DiskUsage> => {
    // The container may have been removed meanwhile.
    const response = await cri.runtime.containerStats({ containerId }).catch(() => undefined);
    const { usedBytes, inodesUsed } = response?.stats?.writableLayer ?? {};
    return { bytes: Number(usedBytes?.value ?? 0), inodes: Number(inodesUsed?.value ?? 0) };
  };
  const emptyDirs = join(volumes.podDir(uid), "volumes/kubernetes.io~empty-dir");
  return sumOfUsage(
    await Promise.all([
      ...(parts.layers ? pleg.get(uid).containers.map(({ id }) => layerOf(id)) : []),
      ...(parts.files ? [podLogDirectory(node.podLogsDir, pod), emptyDirs].map(diskUsage) : []),
    ]),
  );
}
