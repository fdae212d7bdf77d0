// What a cgroup's files give beyond its usage, for cAdvisor's metrics (the kernel's
// Documentation/admin-guide: cgroup-v1 and cgroup-v2).

/** Returns the text of a file of one cgroup, or "" if it has none. */
export type CgroupReader = (controller: string, file: string) => string;

/** Sizes are in bytes. A value is absent if the kernel lacks its file, and a limit is 0 for none. */
export interface CgroupDetails {
  userSeconds?: number;
  systemSeconds?: number;
  cpuShares?: number;
  /** Microseconds. */
  cpuPeriod?: number;
  cpuQuota?: number;
  kernelMemory?: number;
  mappedFile?: number;
  activeFile?: number;
  inactiveFile?: number;
  peakMemory?: number;
  /** How often the memory usage has reached the limit. */
  memoryFailures?: number;
  memoryLimit?: number;
  /** With cgroup v1, of memory and swap together. */
  swapLimit?: number;
  memoryReservation?: number;
  threadLimit?: number;
}

const CLOCK_TICKS = 100;
/** In cgroup v1, a value this large means no limit. */
const NO_LIMIT = 2 ** 62;

const numberOf = (text: string | undefined): number | undefined =>
  text?.trim() ? Number(text) : undefined;

function limitOf(text: string | undefined): number | undefined {
  const limit = text?.trim() === "max" ? 0 : numberOf(text);
  return limit !== undefined && (limit < 0 || limit >= NO_LIMIT) ? 0 : limit;
}

/** Reads a line "KEY VALUE", and divides the value by `unit`. */
function valueIn(text: string, key: string, unit = 1): number | undefined {
  const value = numberOf(new RegExp(`^${key} (\\d+)$`, "m").exec(text)?.[1]);
  return value === undefined ? undefined : value / unit;
}

function detailsV1(read: CgroupReader): CgroupDetails {
  const cpu = read("cpuacct", "cpuacct.stat");
  const memory = (name: string): string => read("memory", `memory.${name}`);
  const stat = memory("stat");
  return {
    userSeconds: valueIn(cpu, "user", CLOCK_TICKS),
    systemSeconds: valueIn(cpu, "system", CLOCK_TICKS),
    cpuShares: numberOf(read("cpu", "cpu.shares")),
    cpuPeriod: numberOf(read("cpu", "cpu.cfs_period_us")),
    cpuQuota: limitOf(read("cpu", "cpu.cfs_quota_us")),
    kernelMemory: numberOf(memory("kmem.usage_in_bytes")),
    mappedFile: valueIn(stat, "total_mapped_file"),
    activeFile: valueIn(stat, "total_active_file"),
    inactiveFile: valueIn(stat, "total_inactive_file"),
    peakMemory: numberOf(memory("max_usage_in_bytes")),
    memoryFailures: numberOf(memory("failcnt")),
    memoryLimit: limitOf(memory("limit_in_bytes")),
    swapLimit: limitOf(memory("memsw.limit_in_bytes")),
    memoryReservation: limitOf(memory("soft_limit_in_bytes")),
    threadLimit: limitOf(read("pids", "pids.max")),
  };
}

/** Maps the range of cpu.weight, 1 to 10,000, back to that of cpu.shares, 2 to 262,144. */
const sharesOf = (weight: number): number => 2 + Math.floor(((weight - 1) * 262_142) / 9999);

function detailsV2(read: CgroupReader): CgroupDetails {
  const cpu = read("cpu", "cpu.stat");
  const weight = numberOf(read("cpu", "cpu.weight"));
  const [quota, period] = read("cpu", "cpu.max").split(" ");
  const memory = (name: string): string => read("memory", `memory.${name}`);
  const stat = memory("stat");
  return {
    userSeconds: valueIn(cpu, "user_usec", 1e6),
    systemSeconds: valueIn(cpu, "system_usec", 1e6),
    cpuShares: weight && sharesOf(weight),
    cpuPeriod: numberOf(period),
    cpuQuota: limitOf(quota),
    kernelMemory: valueIn(stat, "kernel"),
    mappedFile: valueIn(stat, "file_mapped"),
    activeFile: valueIn(stat, "active_file"),
    inactiveFile: valueIn(stat, "inactive_file"),
    peakMemory: numberOf(memory("peak")),
    memoryFailures: valueIn(memory("events"), "max"),
    memoryLimit: limitOf(memory("max")),
    swapLimit: limitOf(memory("swap.max")),
    memoryReservation: limitOf(memory("min")),
    threadLimit: limitOf(read("pids", "pids.max")),
  };
}

export const cgroupDetails = (version: 1 | 2, read: CgroupReader): CgroupDetails =>
  version === 2 ? detailsV2(read) : detailsV1(read);
