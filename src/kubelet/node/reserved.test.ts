import { expect, test } from "bun:test";
import { allocatable, type ResourceList, unreservedCapacity } from "./reserved.ts";

const capacity = { cpu: "4", memory: "8Gi", "ephemeral-storage": "100Gi", pods: "110" };

test("allocatable excludes system-reserved, kube-reserved and hard eviction thresholds", () => {
  const given: ResourceList[] = [
    { cpu: "500m", memory: "1Gi" },
    { memory: "512Mi", "ephemeral-storage": "1Gi" },
  ];
  const thresholds = [
    { signal: "memory.available", value: "512Mi", gracePeriod: 0 },
    { signal: "memory.available", value: "2Gi", gracePeriod: 1000 },
    { signal: "nodefs.available", value: 0.1, gracePeriod: 0 },
    { signal: "imagefs.available", value: 0.5, gracePeriod: 0 },
  ] as const;
  expect(allocatable(capacity, given, thresholds)).toEqual({
    cpu: "3500m",
    memory: "6Gi",
    "ephemeral-storage": "89Gi",
    pods: "110",
  });
});

test("reservations cannot exceed the capacity", () => {
  expect(() => unreservedCapacity(capacity, [{ memory: "6Gi" }, { memory: "3Gi" }])).toThrow(
    'Resource "memory" has a reservation of 9Gi but capacity of 8Gi',
  );
});

test("huge pages are no part of the memory that pods get", () => {
  const huge = { "hugepages-2Mi": "1Gi", "hugepages-1Gi": "0" };
  expect(allocatable({ ...capacity, ...huge }, [], [])).toMatchObject({ ...huge, memory: "7Gi" });
});
