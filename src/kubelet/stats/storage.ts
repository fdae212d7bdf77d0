// A pod's disk usage.

import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { readdirOrEmpty } from "../../platform/files.ts";
import { type DiskUsage, diskUsage, sumOfUsage } from "../../platform/linux/disk-usage.ts";
import { podLogDirectory } from "../pod/config.ts";
import type { PodContext } from "../pod/context.ts";
import type { VolumeUsage } from "../volumes/usage.ts";

type StorageContext = Pick<PodContext, "node" | "volumes">;

export interface PodStorage {
  /** By the volume's name. */
  volumes: Map<string, VolumeUsage & { claim?: string }>;
  /** By the container's name. */
  logs: Map<string, DiskUsage>;
  /**
   * Local ephemeral volumes, logs and kubelet-managed files. The runtime reports writable layers
   * separately.
   */
  ephemeral: DiskUsage;
}

/**
 * Whether a volume is stored on the node's disk and deleted with its pod (upstream's
 * IsLocalEphemeralVolume).
 */
export const isLocalEphemeral = ({ emptyDir, configMap, downwardAPI }: coreV1.Volume): boolean =>
  Boolean((emptyDir && !emptyDir.medium) || configMap || downwardAPI);

export async function podStorage(
  { node, volumes: manager }: StorageContext,
  pod: coreV1.Pod,
): Promise<PodStorage> {
  const logDir = podLogDirectory(node.podLogsDir, pod);
  const dir = manager.podDir(pod.metadata.uid!);
  const [volumes, logs, own] = await Promise.all([
    manager.usage(pod),
    readdirOrEmpty(logDir).then((found) =>
      Promise.all(found.map(async (name) => [name, await diskUsage(join(logDir, name))] as const)),
    ),
    Promise.all(["etc-hosts", "containers"].map((name) => diskUsage(join(dir, name)))),
  ]);
  const local = (pod.spec.volumes ?? [])
    .filter(isLocalEphemeral)
    .flatMap(({ name }) => volumes.get(name)?.used ?? []);
  return {
    volumes,
    logs: new Map(logs),
    ephemeral: sumOfUsage([...local, ...logs.map(([, used]) => used), ...own]),
  };
}
