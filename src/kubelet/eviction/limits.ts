// Checks pods against their ephemeral storage limits, regardless of disk pressure (upstream's
// localStorageEviction). Pure.
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { canonicalQuantity, formatQuantity, toBytes, valueOfQuantity } from "../../api/quantity.ts";
import { longRunningContainers } from "../../api/rules/pods.ts";
import { containerLimits } from "../../api/rules/resources.ts";

const RESOURCE = "ephemeral-storage";

/** A pod's disk usage, in bytes. */
export interface StorageUsage {
  /** By the volume's name. */
  volumes: ReadonlyMap<string, number>;
  /** Writable layer plus logs, by container name. */
  containers: ReadonlyMap<string, number>;
  /** All ephemeral storage of the pod. */
  total: number;
}

const containerLimit = ({ resources }: coreV1.Container): string =>
  resources?.limits?.[RESOURCE] ?? "0";

/** Whether the pod's disk usage needs to be measured. */
export const hasStorageLimits = ({ spec }: coreV1.Pod): boolean =>
  (spec.volumes ?? []).some((v) => v.emptyDir?.sizeLimit !== undefined) ||
  [...spec.containers, ...(spec.initContainers ?? [])].some((c) => containerLimit(c) !== "0");

export interface ExceededLimit {
  /** The metric label for the limit. */
  signal: "emptydirfs.limit" | "ephemeralpodfs.limit" | "ephemeralcontainerfs.limit";
  message: string;
}

/** Returns the limit that the pod exceeds, if any. */
export function exceededStorageLimit(
  { spec }: coreV1.Pod,
  usage: StorageUsage,
  gates: FeatureGates,
): ExceededLimit | undefined {
  for (const { name, emptyDir } of spec.volumes ?? []) {
    // The kernel enforces the size limit of a tmpfs, and a volume that is being shrunk may
    // temporarily exceed its new limit.
    if (
      emptyDir?.medium === "Memory" &&
      gates.enabled("InPlacePodVerticalScalingMemoryBackedVolumes")
    )
      continue;
    const limit = emptyDir?.sizeLimit;
    if (
      limit !== undefined &&
      toBytes(limit) > 0 &&
      (usage.volumes.get(name) ?? 0) > toBytes(limit)
    )
      return {
        signal: "emptydirfs.limit",
        message: `Usage of EmptyDir volume ${JSON.stringify(name)} exceeds the limit ${JSON.stringify(canonicalQuantity(limit))}. `,
      };
  }
  const podLimit = containerLimits(spec).get(RESOURCE);
  if (podLimit !== undefined && usage.total > valueOfQuantity(podLimit))
    return {
      signal: "ephemeralpodfs.limit",
      message: `Pod ephemeral local storage usage exceeds the total limit of containers ${formatQuantity(podLimit)}. `,
    };
  for (const container of longRunningContainers(spec)) {
    const limit = containerLimit(container);
    if (toBytes(limit) > 0 && (usage.containers.get(container.name) ?? 0) > toBytes(limit))
      return {
        signal: "ephemeralcontainerfs.limit",
        message: `Container ${container.name} exceeded its local ephemeral storage limit ${JSON.stringify(canonicalQuantity(limit))}. `,
      };
  }
  return undefined;
}
