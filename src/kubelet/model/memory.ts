// Memory controls besides the limit: swap (KEP-2400), huge pages and group OOM kills. Pure.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { toBytes } from "../../api/quantity.ts";
import { podQos } from "../../api/rules/qos.ts";
import { type HugePages, hugePageLimits } from "../../pod/huge-pages.ts";
import { isCritical } from "../../pod/labels.ts";
import { PAGE_SIZE, podTotals } from "../../pod/resources.ts";

export interface NodeMemory {
  /** The node's memory, in bytes. */
  memory: number;
  /** The swap available to pods, in bytes; 0 if they may not swap. */
  swap: number;
  hugePages: HugePages;
  singleProcessOOMKill: boolean;
  /**
   * The inputs of memory.high (KEP-2570). `factor` places it between request and limit, and
   * `allocatable` replaces a missing limit.
   */
  memoryThrottling?: { factor: number; allocatable: number } | undefined;
  /**
   * Whether container cgroups have this file, which depends on the cgroup version and the kernel's
   * configuration.
   */
  hasCgroupFile(name: string): boolean;
}

/** Returns a Burstable container's swap limit in bytes, in proportion to its memory request. */
export function swapLimit(
  pod: coreV1.Pod,
  { resources }: coreV1.Container,
  node: NodeMemory,
): number {
  if (
    node.swap === 0 ||
    isCritical(pod) ||
    podQos(pod) !== "Burstable" ||
    !node.hasCgroupFile("memory.swap.max")
  )
    return 0;
  const [request, limit] = [
    toBytes(resources?.requests?.memory ?? "0"),
    toBytes(resources?.limits?.memory ?? "0"),
  ];
  return request === limit || request > node.memory
    ? 0
    : Math.floor((request / node.memory) * node.swap);
}

/** Bytes above which the kernel throttles a cgroup; Infinity for none. */
function memoryHigh(request: number, limit: number, factor: number): number {
  const high = Math.floor((request + (limit - request) * factor) / PAGE_SIZE) * PAGE_SIZE;
  return high > request ? high : Number.POSITIVE_INFINITY;
}

/** The memory.high of a pod's cgroup. Only a pod with pod-level resources and a limit has one. */
export function podMemoryHigh({ spec }: coreV1.Pod, factor: number): number | undefined {
  const { memoryRequest, memoryLimit } = podTotals(spec);
  const { requests, limits } = spec.resources ?? {};
  return (requests || limits) && memoryLimit
    ? memoryHigh(memoryRequest, memoryLimit, factor)
    : undefined;
}

/** A container without a limit of its own is throttled with its pod, if that has a limit. */
function containerMemoryHigh(
  pod: coreV1.Pod,
  { resources }: coreV1.Container,
  limit: number,
  { factor, allocatable }: NonNullable<NodeMemory["memoryThrottling"]>,
): string {
  const isLimited = (given?: coreV1.ResourceRequirements) =>
    toBytes(given?.limits?.memory ?? "0") > 0;
  if (isLimited(pod.spec.resources) && !isLimited(resources)) return "max";
  const request = toBytes(resources?.requests?.memory ?? "0");
  const high = memoryHigh(request, limit || allocatable, factor);
  return Number.isFinite(high) ? String(high) : "max";
}

/** @param limit the container's memory limit in bytes; 0 for none */
export function memoryControls(
  pod: coreV1.Pod,
  container: coreV1.Container,
  limit: bigint,
  node: NodeMemory,
) {
  const unified: Record<string, string> = {};
  if (node.hasCgroupFile("memory.swap.max"))
    unified["memory.swap.max"] = String(swapLimit(pod, container, node));
  if (!node.singleProcessOOMKill && node.hasCgroupFile("memory.oom.group"))
    unified["memory.oom.group"] = "1";
  if (node.memoryThrottling && node.hasCgroupFile("memory.high"))
    unified["memory.high"] = containerMemoryHigh(
      pod,
      container,
      Number(limit),
      node.memoryThrottling,
    );
  const limitOf = (resource: string) =>
    toBytes(
      container.resources?.limits?.[resource] ?? pod.spec.resources?.limits?.[resource] ?? "0",
    );
  return {
    unified,
    // cgroup v1 has one limit for memory and swap together.
    memorySwapLimitInBytes: node.hasCgroupFile("memory.memsw.limit_in_bytes") ? limit : 0n,
    hugepageLimits: hugePageLimits(node.hugePages, limitOf).map(([pageSize, bytes]) => ({
      pageSize,
      limit: BigInt(bytes),
    })),
  };
}
