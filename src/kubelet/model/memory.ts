// Memory controls besides the limit: swap (KEP-2400), huge pages and group OOM kills. Pure.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { toBytes } from "../../api/quantity.ts";
import { podQos } from "../../api/rules/qos.ts";
import { type HugePages, hugePageLimits } from "../../pod/huge-pages.ts";
import { isCritical } from "../../pod/labels.ts";
import { PAGE } from "../../pod/resources.ts";

export interface NodeMemory {
  /** Bytes. */
  memory: number;
  /** Bytes that pods may share; 0 where the node gives them none. */
  swap: number;
  hugePages: HugePages;
  singleProcessOOMKill: boolean;
  /** For memory.high (KEP-2570): where between request and limit it is, and the bytes that count as the limit without one. */
  memoryThrottling?: { factor: number; allocatable: number } | undefined;
  /** Whether cgroups of containers have such a file, which depends on their version and on how the kernel was built. */
  hasCgroupFile(name: string): boolean;
}

/** Returns a Burstable container's swap limit in bytes, in proportion to its memory request. */
export function swapLimit(pod: coreV1.Pod, { resources }: coreV1.Container, node: NodeMemory): number {
  if (node.swap === 0 || isCritical(pod) || podQos(pod) !== "Burstable" || !node.hasCgroupFile("memory.swap.max")) return 0;
  const [request, limit] = [toBytes(resources?.requests?.memory ?? "0"), toBytes(resources?.limits?.memory ?? "0")];
  return request === limit || request > node.memory ? 0 : Math.floor((request / node.memory) * node.swap);
}

/** Bytes above which the kernel throttles a container; undefined for none. */
function memoryHigh({ resources }: coreV1.Container, limit: number, { memoryThrottling }: NodeMemory): number | undefined {
  if (!memoryThrottling) return undefined;
  const request = toBytes(resources?.requests?.memory ?? "0");
  const high = Math.floor((request + ((limit || memoryThrottling.allocatable) - request) * memoryThrottling.factor) / PAGE) * PAGE;
  return high > request ? high : undefined;
}

/** @param limit the container's memory limit in bytes; 0 for none */
export function memoryControls(pod: coreV1.Pod, container: coreV1.Container, limit: bigint, node: NodeMemory) {
  const unified: Record<string, string> = {};
  if (node.hasCgroupFile("memory.swap.max")) unified["memory.swap.max"] = String(swapLimit(pod, container, node));
  if (!node.singleProcessOOMKill && node.hasCgroupFile("memory.oom.group")) unified["memory.oom.group"] = "1";
  if (node.memoryThrottling && node.hasCgroupFile("memory.high"))
    unified["memory.high"] = String(memoryHigh(container, Number(limit), node) ?? "max");
  const limitOf = (resource: string) => toBytes(container.resources?.limits?.[resource] ?? pod.spec.resources?.limits?.[resource] ?? "0");
  return {
    unified,
    // cgroup v1 has one limit for memory and swap together.
    memorySwapLimitInBytes: node.hasCgroupFile("memory.memsw.limit_in_bytes") ? limit : 0n,
    hugepageLimits: hugePageLimits(node.hugePages, limitOf).map(([pageSize, bytes]) => ({ pageSize, limit: BigInt(bytes) })),
  };
}
