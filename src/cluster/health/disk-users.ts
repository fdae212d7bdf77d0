// Finds what takes the space of a full disk, and what frees it.

import { existsSync, readdirSync, statfsSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { NodeDiskUsers } from "../../kubelet/eviction/disk-users.ts";
import { formatBytes } from "../../platform/byte-size.ts";
import { diskUsage } from "../../platform/linux/disk-usage.ts";
import { sum } from "../../platform/sum.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import {
  type NodeHome,
  nodeHomes,
  nodeName,
  volumeNameOf,
  volumesDirOf,
} from "../model/node-layout.ts";
import type { Problem } from "../model/problems.ts";
import { remedy } from "../model/remedy.ts";

/** Milliseconds that `status` waits for the measurement. */
const TIMEOUT = 5000;
const NAMED_USERS = 3;

export interface DiskUser {
  what: string;
  bytes: number;
  /** Absent if the problem's own remedy applies. */
  remedy?: string;
}

async function podsAndImages(api: ApiTransport, node: string): Promise<DiskUser[]> {
  const path = `/api/v1/nodes/${node}/proxy/stats/disk`;
  // The kubelet may be down, as a result of the full disk.
  const users = (await api.raw(path).catch(() => undefined)) as NodeDiskUsers | undefined;
  if (!users) return [];
  return [
    { what: `the images of node ${node}`, bytes: users.imageBytes },
    ...users.pods.map(({ namespace, name, bytes }) => ({
      what: `the pod ${namespace}/${name}`,
      bytes,
      remedy: `run ${remedy(`kubectl delete pod -n ${namespace} ${name}`)}, and stop whatever creates it again`,
    })),
  ];
}

function volumesOf(home: NodeHome, volumes: readonly core.PersistentVolume[]): Promise<DiskUser[]> {
  const parent = volumesDirOf(home);
  const claims = new Map(volumes.map(({ metadata, spec }) => [metadata.name, spec.claimRef]));
  const users = (existsSync(parent) ? readdirSync(parent) : []).map(async (directory) => {
    const path = join(parent, directory);
    const claim = claims.get(volumeNameOf(directory));
    const { bytes } = await diskUsage(path);
    if (!claim) return { what: path, bytes };
    const deletion = remedy(`kubectl delete pvc -n ${claim.namespace} ${claim.name}`);
    return {
      what: `the PVC ${claim.namespace}/${claim.name}`,
      bytes,
      remedy: `delete files in ${path}; or, to delete all its data, delete its pods and run ${deletion}`,
    };
  });
  return Promise.all(users);
}

export interface DiskSources {
  api: ApiTransport;
  dir: DataDir;
  cluster: ClusterFile;
}

async function measure(
  { api, dir, cluster }: DiskSources,
  volumes: readonly core.PersistentVolume[],
): Promise<DiskUser[]> {
  const [own, registry, ...ofNodes] = await Promise.all([
    diskUsage(dir.path),
    diskUsage(dir.file("registry")),
    ...nodeHomes(dir, cluster).flatMap((home) => [
      podsAndImages(api, nodeName(cluster, home.index)),
      volumesOf(home, volumes),
    ]),
  ]);
  const named: DiskUser[] = [
    ...ofNodes.flat(),
    {
      what: "the registry",
      bytes: registry.bytes,
      remedy: "delete images from the registry, for example with skopeo delete",
    },
  ];
  const { blocks, bfree, bsize } = statfsSync(dir.path);
  return [
    ...named,
    { what: "the cluster's other files", bytes: own.bytes - sum(named.map(({ bytes }) => bytes)) },
    { what: "files outside the data directory", bytes: (blocks - bfree) * bsize - own.bytes },
  ];
}

/** Names the largest users, and gives the remedy for the first. */
export function withLargestUsers(full: Problem, users: readonly DiskUser[]): Problem {
  const largest = users
    .filter(({ bytes }) => bytes > 0)
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, NAMED_USERS);
  if (largest.length === 0) return full;
  const list = largest.map(({ what, bytes }) => `${what} (${formatBytes(bytes)})`).join(", ");
  return {
    ...full,
    message: `${full.message}; most is used by ${list}`,
    remedy: largest[0]!.remedy ?? full.remedy,
  };
}

/** The console polls the status, and a measurement can outlast many polls. */
let measurement: Promise<DiskUser[]> | undefined;

/** Returns the problem unchanged if the disk cannot be measured in time. */
export async function explainFullDisk(
  full: Problem,
  sources: DiskSources,
  volumes: readonly core.PersistentVolume[],
): Promise<Problem> {
  measurement ??= measure(sources, volumes)
    .catch(() => [])
    .finally(() => {
      measurement = undefined;
    });
  return withLargestUsers(full, (await waitAtMost(measurement, TIMEOUT)) ?? []);
}
