// @needs linux
import { expect, test } from "bun:test";
import { memoryOfProcesses } from "./cgroup.ts";
import { limitFiles, sliceProperties } from "./cgroup-limits.ts";

const limits = {
  cpuShares: 1024,
  cpuQuota: 10_100,
  memory: Number.POSITIVE_INFINITY,
  pids: 9,
  hugePages: [["2MB", 0] as const],
};

test("limits are written in the units of each cgroup version", () => {
  expect(Object.fromEntries(limitFiles(limits, 2))).toEqual({
    "cpu.weight": "39",
    "cpu.max": "10100 100000",
    "memory.max": "max",
    "pids.max": "9",
    "hugetlb.2MB.max": "0",
  });
  expect(Object.fromEntries(limitFiles(limits, 1))).toEqual({
    "cpu.shares": "1024",
    "cpu.cfs_quota_us": "10100",
    "memory.limit_in_bytes": "-1",
    "pids.max": "9",
    "hugetlb.2MB.limit_in_bytes": "0",
  });
  expect(limitFiles({}, 2).size).toBe(0);
});

test("a slice gets its quota in whole percents of a CPU, rounded up", () => {
  expect(Object.fromEntries(sliceProperties(limits, 2))).toEqual({
    CPUWeight: "39",
    CPUQuotaPerSecUSec: "110000",
    MemoryMax: "18446744073709551615",
    TasksMax: "9",
  });
  expect(Object.fromEntries(sliceProperties({ cpuShares: 2, memory: 4096 }, 1))).toEqual({
    CPUShares: "2",
    MemoryLimit: "4096",
  });
});

test("memory is summed over processes, of which some may have exited", () => {
  const { workingSet, rss } = memoryOfProcesses([process.pid, 2 ** 22 + 1]);
  expect(rss).toBeGreaterThan(1n << 20n);
  expect(workingSet).toBeGreaterThanOrEqual(rss);
});
