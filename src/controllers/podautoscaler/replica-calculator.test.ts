import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { makePod } from "../../pod/testing.ts";
import {
  calculateReplicas,
  metricUsageRatio,
  perPodMetricReplicas,
  requestsOf,
  resourceUtilizationRatio,
  usageRatioReplicaCount,
} from "./replica-calculator.ts";

const tolerances = { down: 0.1, up: 0.1 };

test("a pod-level request excludes the overhead (kubernetes#142154)", () => {
  const pod = makePod({ resources: { requests: { cpu: "1" } }, overhead: { cpu: "250m" } });
  expect(requestsOf([pod], "cpu").get("p")).toBe(1000);
});

test("a huge utilization fits into the status (kubernetes#142192)", () => {
  const ratio = resourceUtilizationRatio(50, new Map([["p", 1]]));
  expect(ratio(new Map([["p", 1e15]])).utilization).toBe(2 ** 31 - 1);
});

test("a huge metric scales up (kubernetes#126979, #141397)", () => {
  expect(perPodMetricReplicas(1, 1e18, 1, tolerances).replicas).toBe(2 ** 31 - 1);
});

test("an average over no replicas is finite (kubernetes#140958)", () => {
  expect(perPodMetricReplicas(0, 30, 10, tolerances)).toEqual({ replicas: 3, average: 30 });
});

const NOW = 1_000_000;
const ago = (seconds: number) => new Date(NOW - seconds * 1000).toISOString();
const running = (age: number, status: "True" | "False", since: number): core.PodStatus => ({
  phase: "Running",
  startTime: ago(age),
  conditions: [{ type: "Ready", status, lastTransitionTime: ago(since) }],
});
const settled = running(900, "True", 890);

/** The target is 100, and a pod without a sample is assumed to use 200 before a scale-down. */
function replicasFor(
  current: number,
  usages: (number | null)[],
  last = settled,
  isCpu = true,
): number {
  return calculateReplicas({
    current,
    isCpu,
    tolerances,
    pods: usages.map((_, i) => ({
      ...makePod({}, { name: `p${i}` }),
      status: i === usages.length - 1 ? last : settled,
    })),
    samples: new Map(
      usages.flatMap((value, i) =>
        value === null ? [] : [[`p${i}`, { value, timestamp: NOW, window: 60_000 }]],
      ),
    ),
    ratio: metricUsageRatio(100),
    fallbackValue: () => 200,
    timing: { now: NOW, cpuInitializationPeriod: 300_000, initialReadinessDelay: 30_000 },
  }).replicas;
}

test.each<[number, (number | null)[], number]>([
  [5, [110], 5],
  [5, [90], 5],
  [2, [500, null], 5],
  [5, [0, 0, 0, 0, null], 2],
  [2, [210, null], 2],
  [3, [150, null, null], 3],
  [2, [50, null], 2],
  [2, [100, null], 2],
  [1, [0, 0, 0, null], 1],
  [9, [500, null], 9],
])("%d replicas with the usages %j become %d", (current, usages, expected) => {
  expect(replicasFor(current, usages)).toBe(expected);
});

test.each<[string, boolean, core.PodStatus]>([
  ["has failed", false, { ...settled, phase: "Failed" }],
  ["is pending", false, { ...settled, phase: "Pending" }],
  ["has no conditions", false, { ...settled, conditions: [] }],
  ["has no start time", false, { ...settled, startTime: undefined }],
  ["is new and unready", false, running(200, "False", 100)],
  ["became ready within the sample", false, running(200, "True", 59)],
  ["became ready before the sample", true, running(200, "True", 60)],
  ["was never ready", false, running(300, "False", 271)],
  ["was ready once", true, running(300, "False", 270)],
])("the CPU usage of a pod that %s counts: %p", (_, counts, status) => {
  expect(replicasFor(2, [300, 300], status)).toBe(counts ? 6 : 3);
});

test("an unready pod damps a scale-up, and is unready only for CPU metrics", () => {
  const starting = running(10, "False", 10);
  expect(replicasFor(2, [210, 900], starting)).toBe(2);
  expect(replicasFor(2, [210, 900], starting, false)).toBe(12);
  expect(replicasFor(2, [95, 0], starting)).toBe(2);
  expect(() => replicasFor(1, [1], starting)).toThrow("did not receive metrics");
  expect(() => replicasFor(1, [])).toThrow("no pods");
});

test("a request is the named container's, the pod's, or missing", () => {
  const containers = [{ name: "a", resources: { requests: { cpu: "1" } } }, { name: "b" }];
  const request = (requests: Record<string, string>, resource: string, container?: string) =>
    requestsOf([makePod({ containers, resources: { requests } })], resource, container).get("p");
  expect(request({ cpu: "2" }, "cpu", "a")).toBe(1000);
  expect(request({ memory: "2" }, "memory")).toBe(2000);
  expect(() => request({}, "cpu")).toThrow("in container b");
  expect(() => request({}, "cpu", "c")).toThrow("container c not found");
  expect(() => request({ cpu: "2" }, "memory")).toThrow("missing pod-level request");
});

test.each([
  [0, 300, 3],
  [5, 105, 5],
  [5, 300, 6],
])(
  "%d replicas, of which two are ready, with a total of %d become %d",
  (current, total, expected) => {
    const statuses: core.PodStatus[] = [
      settled,
      settled,
      running(9, "False", 9),
      { ...settled, phase: "Failed" },
    ];
    expect(
      usageRatioReplicaCount(
        current,
        total,
        100,
        tolerances,
        statuses.map((status) => ({ ...makePod(), status })),
      ),
    ).toBe(expected);
  },
);

test("a value above its target proposes nothing while the target has no pods", () => {
  expect(() => usageRatioReplicaCount(3, 300, 100, tolerances, [])).toThrow("no pods returned");
});
