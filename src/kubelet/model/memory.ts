// Memory controls besides the limit: swap (KEP-2400), huge pages and group OOM kills. Pure.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { toBytes } from "../../api/quantity.ts";
import { podQos } from "../../api/rules/qos.ts";
import { type HugePages, hugePageLimits } from "../../pod/huge-pages.ts";
import { isCritical } from "../../pod/labels.ts";
import { PAGE_SIZE } from "../../pod/resources.ts";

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

/** Bytes above which the kernel throttles a container; undefined for none. */
function memoryHigh(
  { resources }: coreV1.Container,
  limit: number,
  { memoryThrottling }: NodeMemory,
): number | undefined {
  if (!memoryThrottling) return undefined;
  const request = toBytes(resources?.requests?.memory ?? "0");
  const high =
    Math.floor(
      (request + ((limit || memoryThrottling.allocatable) - request) * memoryThrottling.factor) /
        PAGE_SIZE,
    ) * PAGE_SIZE;
  return high > request ? high : undefined;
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
    unified["memory.high"] = String(memoryHigh(container, Number(limit), node) ?? "max");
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
