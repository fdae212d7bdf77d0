import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { cgroupPageSize, hugePagesResource } from "../../pod/huge-pages.ts";
import { memoryControls, type NodeMemory, podMemoryHigh, swapLimit } from "./memory.ts";

const GIB = 2 ** 30;
const files = { 1: ["memory.memsw.limit_in_bytes"], 2: ["memory.swap.max", "memory.oom.group"] };
const node = (version: 1 | 2, more: Partial<NodeMemory> = {}): NodeMemory => ({
  memory: 8 * GIB,
  swap: 2 * GIB,
  hugePages: {},
  singleProcessOOMKill: false,
  hasCgroupFile: (name) => files[version].includes(name),
  ...more,
});

function sized(
  resources: coreV1.ResourceRequirements,
  spec: Partial<coreV1.PodSpec> = {},
): [coreV1.Pod, coreV1.Container] {
  const container = { name: "c", resources };
  return [{ metadata: {}, spec: { containers: [container], ...spec } }, container];
}

const burstable = { requests: { memory: "2Gi" }, limits: { memory: "4Gi" } };

test("only Burstable containers get swap, in proportion to their memory request", () => {
  expect(swapLimit(...sized(burstable), node(2))).toBe(GIB / 2);
  expect(swapLimit(...sized({ requests: { memory: "2Gi" } }), node(2))).toBe(GIB / 2);
  const without = [
    swapLimit(...sized({}), node(2)),
    swapLimit(...sized({ requests: { cpu: "1" } }), node(2)),
    swapLimit(...sized({ requests: { memory: "2Gi" }, limits: { memory: "2048Mi" } }), node(2)),
    swapLimit(...sized(burstable, { priority: 2_000_000_000 }), node(2)),
    swapLimit(...sized(burstable), node(2, { swap: 0 })),
    swapLimit(...sized(burstable), node(1)),
  ];
  expect(without).toEqual([0, 0, 0, 0, 0, 0]);
});

test("only the cgroup files that the kernel has are set", () => {
  const controlsOn = (of: NodeMemory) => memoryControls(...sized(burstable), 100n, of);
  expect(controlsOn(node(1))).toEqual({
    unified: {},
    memorySwapLimitInBytes: 100n,
    hugepageLimits: [],
  });
  expect(controlsOn(node(2, { swap: 0 })).unified).toEqual({
    "memory.swap.max": "0",
    "memory.oom.group": "1",
  });
  expect(controlsOn(node(2, { singleProcessOOMKill: true })).unified).toEqual({
    "memory.swap.max": String(GIB / 2),
  });
  expect(controlsOn(node(2, { hasCgroupFile: () => false }))).toEqual({
    unified: {},
    memorySwapLimitInBytes: 0n,
    hugepageLimits: [],
  });
});

test("a container has the huge pages that it or its pod asks for, and none of other sizes", () => {
  const hugePages = { "hugepages-2Mi": GIB, "hugepages-1Gi": GIB, "hugepages-64Ki": 0 };
  const limits = { "hugepages-2Mi": "4Mi" };
  for (const requested of [sized({ limits }), sized({}, { resources: { limits } })])
    expect(memoryControls(...requested, 0n, node(2, { hugePages })).hugepageLimits).toEqual([
      { pageSize: "2MB", limit: 4n << 20n },
      { pageSize: "1GB", limit: 0n },
    ]);
  expect([2 ** 16, 2 ** 25, 2 ** 34].map(hugePagesResource).map(cgroupPageSize)).toEqual([
    "64KB",
    "32MB",
    "16GB",
  ]);
});

test("memory.high throttles a BestEffort container, but no Guaranteed one (kubernetes#138139)", () => {
  const throttling = node(2, {
    hasCgroupFile: () => true,
    memoryThrottling: { factor: 0.5, allocatable: 8 * GIB },
  });
  expect(memoryControls(...sized({}), 0n, throttling).unified["memory.high"]).toBe(String(4 * GIB));
  expect(
    memoryControls(...sized({ requests: { memory: "1Gi" } }), BigInt(GIB), throttling).unified[
      "memory.high"
    ],
  ).toBe("max");
});

test("pod-level memory throttles the pod, and no container without a limit (kubernetes#140262)", () => {
  const throttling = node(2, {
    hasCgroupFile: () => true,
    memoryThrottling: { factor: 0.5, allocatable: 8 * GIB },
  });
  const [plain, container] = sized({});
  const withPodLevel = (request: string, limit: string) => ({
    ...plain,
    spec: {
      ...plain.spec,
      resources: { requests: { memory: request }, limits: { memory: limit } },
    },
  });
  const pod = withPodLevel("1Gi", "3Gi");
  expect(podMemoryHigh(pod, 0.5)).toBe(2 * GIB);
  expect(memoryControls(pod, container, BigInt(3 * GIB), throttling).unified["memory.high"]).toBe(
    "max",
  );
  expect(podMemoryHigh(withPodLevel("3Gi", "3Gi"), 0.5)).toBe(Number.POSITIVE_INFINITY);
  expect(podMemoryHigh(sized({ limits: { memory: "1Gi" } })[0], 0.5)).toBeUndefined();
});

test.each<
  [string, coreV1.ResourceRequirements, coreV1.ResourceRequirements | undefined, number, string]
>([
  ["between its request and its limit", burstable, undefined, 4 * GIB, String(3 * GIB)],
  [
    "between its request and the node's memory",
    { requests: { memory: "2Gi" } },
    undefined,
    0,
    String(5 * GIB),
  ],
  [
    "at a whole page",
    { limits: { memory: String(2 * GIB + 2) } },
    undefined,
    2 * GIB + 2,
    String(GIB),
  ],
  [
    "by its own limit in a pod with a limit",
    burstable,
    { limits: { memory: "6Gi" } },
    4 * GIB,
    String(3 * GIB),
  ],
  [
    "by the node's memory in a pod without a memory limit",
    {},
    { limits: { cpu: "1" } },
    0,
    String(4 * GIB),
  ],
  [
    "only with its pod if just that has a memory limit",
    { limits: { cpu: "1" } },
    { limits: { memory: "6Gi" } },
    6 * GIB,
    "max",
  ],
])("a container is throttled %s", (_, own, resources, limit, expected) => {
  const throttling = node(2, {
    hasCgroupFile: () => true,
    memoryThrottling: { factor: 0.5, allocatable: 8 * GIB },
  });
  const { unified } = memoryControls(...sized(own, { resources }), BigInt(limit), throttling);
  expect(unified["memory.high"]).toBe(expected);
});

test.each<[string, coreV1.ResourceRequirements, coreV1.ResourceRequirements, number | undefined]>([
  ["only a limit", {}, { limits: { memory: "4Gi" } }, 3 * GIB],
  [
    "only a request, and its container's limit",
    burstable,
    { requests: { memory: "2Gi" } },
    3.5 * GIB,
  ],
  ["no limit", {}, { requests: { memory: "2Gi" } }, undefined],
])("the memory.high of a pod whose pod-level resources have %s", (_, own, resources, expected) => {
  expect(podMemoryHigh(sized(own, { resources })[0], 0.75)).toBe(expected);
});
