import { expect, test } from "bun:test";
import { cgroupDetails } from "./cgroup-details.ts";

const detailsOf = (version: 1 | 2, files: Record<string, string>) =>
  cgroupDetails(version, (_, file) => (file in files ? `${files[file]}\n` : ""));

const expected = {
  userSeconds: 1.5,
  systemSeconds: 0.25,
  cpuShares: 2,
  cpuPeriod: 100_000,
  cpuQuota: 50_000,
  kernelMemory: 11,
  mappedFile: 12,
  activeFile: 13,
  inactiveFile: 14,
  peakMemory: 15,
  memoryFailures: 16,
  memoryLimit: 4096,
  swapLimit: 8192,
  memoryReservation: 1024,
  threadLimit: 17,
};

test("cgroup v1 and v2 give the same details", () => {
  const v1 = {
    "cpuacct.stat": "user 150\nsystem 25",
    "cpu.shares": "2",
    "cpu.cfs_period_us": "100000",
    "cpu.cfs_quota_us": "50000",
    "memory.kmem.usage_in_bytes": "11",
    "memory.stat":
      "active_file 1\ntotal_mapped_file 12\ntotal_inactive_file 14\ntotal_active_file 13",
    "memory.max_usage_in_bytes": "15",
    "memory.failcnt": "16",
    "memory.limit_in_bytes": "4096",
    "memory.memsw.limit_in_bytes": "8192",
    "memory.soft_limit_in_bytes": "1024",
    "pids.max": "17",
  };
  const v2 = {
    "cpu.stat": "usage_usec 1750000\nuser_usec 1500000\nsystem_usec 250000",
    "cpu.weight": "1",
    "cpu.max": "50000 100000",
    "memory.stat": "kernel_stack 1\nkernel 11\nfile_mapped 12\ninactive_file 14\nactive_file 13",
    "memory.peak": "15",
    "memory.events": "low 0\nhigh 0\nmax 16\noom 1",
    "memory.max": "4096",
    "memory.swap.max": "8192",
    "memory.min": "1024",
    "pids.max": "17",
  };
  expect(detailsOf(1, v1)).toEqual(expected);
  expect(detailsOf(2, v2)).toEqual(expected);
});

test("no limit is 0, and a file that the kernel lacks gives no value", () => {
  const v1 = { "cpu.cfs_quota_us": "-1", "memory.limit_in_bytes": "9223372036854771712" };
  expect(detailsOf(1, v1)).toEqual({ cpuQuota: 0, memoryLimit: 0 });
  const v2 = { "cpu.max": "max 100000", "memory.max": "max" };
  expect(detailsOf(2, v2)).toEqual({ cpuQuota: 0, cpuPeriod: 100_000, memoryLimit: 0 });
});
