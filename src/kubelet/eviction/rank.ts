// Ranks pods for eviction and formats eviction messages (upstream's
// pkg/kubelet/eviction/helpers.go). Pure.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { canonicalQuantity } from "../../api/quantity.ts";
import { podRequests, resourceAmount } from "../../api/rules/resources.ts";
import type { DiskUsage } from "../../platform/linux/disk-usage.ts";
import {
  formatAmount,
  type Observations,
  resolveThresholdValue,
  type Signal,
  signals,
  type Threshold,
} from "../model/thresholds.ts";

/** A pod's resource usage. Unknown values are undefined. */
export interface PodUsage {
  pod: coreV1.Pod;
  /** The pod's working set, in bytes. */
  memory?: number;
  processes?: number;
  /** Usage of the file system that is under pressure. */
  disk?: DiskUsage;
  containers: readonly ContainerStats[];
}

export interface ContainerStats {
  name: string;
  /** The container's working set, in bytes. */
  memory?: number;
  /** The size of the container's writable layer and logs, in bytes. */
  storage?: number;
}

type Resource = (typeof signals)[Signal]["resource"];

const usedOf: Record<Resource, (usage: PodUsage) => number | undefined> = {
  memory: ({ memory }) => memory,
  "ephemeral-storage": ({ disk }) => disk?.bytes,
  inodes: ({ disk }) => disk?.inodes,
  pids: ({ processes }) => processes,
};

/**
 * Sorts pods by whether usage exceeds requests, then by lowest priority, then by the size of the
 * excess.
 */
export function rankForEviction(usages: readonly PodUsage[], signal: Signal): PodUsage[] {
  const { resource } = signals[signal];
  const excessByPod = new Map(
    usages.map((usage) => {
      const used = usedOf[resource](usage);
      const requested = podRequests(usage.pod.spec).get(resource) ?? 0;
      // A pod without stats counts as exceeding its requests the most.
      return [
        usage,
        {
          // Nothing requests PIDs, so the priority decides.
          exceeds: resource !== "pids" && (used === undefined || used > requested),
          beyond: used === undefined ? Infinity : used - requested,
        },
      ];
    }),
  );
  const priority = ({ pod }: PodUsage) => pod.spec.priority ?? 0;
  return usages.toSorted((a, b) => {
    const [x, y] = [excessByPod.get(a)!, excessByPod.get(b)!];
    return (
      Number(y.exceeds) - Number(x.exceeds) ||
      priority(a) - priority(b) ||
      (x.beyond === y.beyond ? 0 : y.beyond - x.beyond)
    );
  });
}

export interface EvictionMessage {
  message: string;
  annotations: Record<string, string>;
}

export function evictionMessage(
  { pod, containers, memory }: PodUsage,
  threshold: Threshold,
  observations: Observations,
): EvictionMessage {
  const { resource } = signals[threshold.signal];
  const observation = observations[threshold.signal];
  const parts = [`The node was low on resource: ${resource}. `];
  const annotations: Record<string, string> = {};
  if (observation) {
    const quantity =
      typeof threshold.value === "string"
        ? threshold.value
        : formatAmount(resource, resolveThresholdValue(threshold.value, observation.capacity));
    parts.push(
      `Threshold quantity: ${quantity}, available: ${formatAmount(resource, observation.available)}. `,
    );
  }
  const addUsageMessage = (what: string, used: string, request: string) =>
    parts.push(
      `${what} was using ${used}, request is ${request}, has larger consumption of ${resource}. `,
    );
  const podRequest = resource === "memory" ? pod.spec.resources?.requests?.memory : undefined;
  if (podRequest !== undefined && memory !== undefined) {
    const used = formatAmount(resource, memory);
    addUsageMessage(`Pod ${pod.metadata.name}`, used, canonicalQuantity(podRequest));
    Object.assign(annotations, { offending_pod: pod.metadata.name, offending_pod_usage: used });
  }
  const offending: [name: string, used: string][] = [];
  for (const { name, ...usage } of containers) {
    const spec = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])].find(
      (c) => c.name === name,
    );
    const used =
      resource === "memory"
        ? usage.memory
        : resource === "ephemeral-storage"
          ? usage.storage
          : undefined;
    if (!spec || used === undefined) continue;
    const request = spec.resources?.requests?.[resource] ?? "0";
    if (used <= resourceAmount(resource, request)) continue;
    offending.push([name, formatAmount(resource, used)]);
    addUsageMessage(`Container ${name}`, formatAmount(resource, used), canonicalQuantity(request));
  }
  annotations.offending_containers = offending.map(([name]) => name).join(",");
  annotations.offending_containers_usage = offending.map(([, used]) => used).join(",");
  annotations.starved_resource = resource;
  return { message: parts.join(""), annotations };
}
