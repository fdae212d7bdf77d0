// Creates cgroups with limits, and removes them. A path that ends in ".slice" belongs to
// systemd, which resets every limit that it did not set itself.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { run } from "../process.ts";
import {
  cgroupDir,
  cgroupDirs,
  cgroups,
  createCgroup,
  hasController,
  removeCgroup,
} from "./cgroup.ts";

/** The limits of a cgroup. An absent limit is left as it is, and Infinity removes it. */
export interface CgroupLimits {
  /** 1024 per CPU, from 2 to 262144. */
  cpuShares?: number | undefined;
  /** Microseconds per period. */
  cpuQuota?: number | undefined;
  /** Microseconds; 100 000 unless set. */
  cpuPeriod?: number | undefined;
  /** Bytes. */
  memory?: number | undefined;
  /** Bytes above which the kernel throttles. Only cgroup v2 has it. */
  memoryHigh?: number | undefined;
  pids?: number | undefined;
  /** Bytes by page size, such as "2MB". */
  hugePages?: readonly (readonly [size: string, bytes: number])[] | undefined;
}

/** cpu.weight of cgroup v2 for cpu.shares of v1 (KEP-2254). */
export const cpuWeight = (shares: number): number =>
  Math.max(1, Math.floor(1 + ((shares - 2) * 9999) / 262_142));

/**
 * Converts limits to cgroup interface file names and values. Each file name starts with its
 * controller, as in "memory.max".
 */
export function limitFiles(
  { cpuShares, cpuQuota, cpuPeriod, memory, memoryHigh, pids, hugePages = [] }: CgroupLimits,
  version: 1 | 2,
): Map<string, string> {
  const files = new Map<string, string>();
  const put = (
    file: string,
    value: number | undefined,
    unlimited = version === 2 ? "max" : "-1",
    suffix = "",
  ) => {
    if (value !== undefined)
      files.set(file, `${Number.isFinite(value) ? value : unlimited}${suffix}`);
  };
  if (version === 2) {
    put("cpu.weight", cpuShares && cpuWeight(cpuShares));
    put("cpu.max", cpuQuota, "max", ` ${cpuPeriod ?? 100_000}`);
    put("memory.high", memoryHigh);
  } else {
    put("cpu.shares", cpuShares);
    put("cpu.cfs_period_us", cpuPeriod);
    put("cpu.cfs_quota_us", cpuQuota);
  }
  const bytes = version === 2 ? "max" : "limit_in_bytes";
  put(`memory.${bytes}`, memory);
  put("pids.max", pids, "max");
  for (const [size, limit] of hugePages) put(`hugetlb.${size}.${bytes}`, limit);
  return files;
}

const UINT64_MAX = "18446744073709551615";

/**
 * The limits as D-Bus properties of a slice (systemd.resource-control(5)), which has none for huge
 * pages.
 */
export function sliceProperties(
  { cpuShares, cpuQuota, cpuPeriod, memory, memoryHigh, pids }: CgroupLimits,
  version: 1 | 2,
): [name: string, uint64: string][] {
  const values = {
    ...(version === 2
      ? { CPUWeight: cpuShares && cpuWeight(cpuShares), MemoryMax: memory, MemoryHigh: memoryHigh }
      : { CPUShares: cpuShares, MemoryLimit: memory }),
    // systemd stores whole percents of a CPU, and would round down at its next reload.
    CPUQuotaPerSecUSec: cpuQuota && Math.ceil((cpuQuota * 100) / (cpuPeriod ?? 100_000)) * 10_000,
    CPUQuotaPeriodUSec: cpuPeriod,
    TasksMax: pids,
  };
  return Object.entries(values).flatMap(([name, n]) =>
    n === undefined ? [] : [[name, Number.isFinite(n) ? String(n) : UINT64_MAX]],
  );
}

const isSlice = (path: string): boolean => path.endsWith(".slice");

/** Calls a method of systemd's manager, and returns its error message if it fails. */
async function callSystemd(
  method: string,
  signature: string,
  ...args: string[]
): Promise<string | undefined> {
  const manager = [
    "org.freedesktop.systemd1",
    "/org/freedesktop/systemd1",
    "org.freedesktop.systemd1.Manager",
  ];
  const { code, stderr } = await run(
    ["busctl", "call", "--", ...manager, method, signature, ...args],
    { timeout: 30_000 },
  );
  return code === 0 ? undefined : `systemd: ${method} ${args[0]}: ${stderr.trim()}`;
}

async function setSlice(path: string, limits: CgroupLimits): Promise<void> {
  const unit = basename(path);
  const properties = sliceProperties(limits, cgroups().version).map(([name, value]) => [
    name,
    "t",
    value,
  ]);
  const list = [String(properties.length), ...properties.flat()];
  // Create the slice as a transient unit, which leaves no unit file behind. That fails if it
  // exists, so then update its properties.
  if (
    (await callSystemd("StartTransientUnit", "ssa(sv)a(sa(sv))", unit, "replace", ...list, "0")) ===
    undefined
  )
    return;
  const error = await callSystemd("SetUnitProperties", "sba(sv)", unit, "true", ...list);
  if (error !== undefined) throw new Error(error);
}

/** In cgroup v2 a group has a controller only if every ancestor enables it for its children. */
export function enableControllers(path: string): void {
  const parts = path.split("/").filter((part) => part !== "");
  for (let i = 0; i < parts.length; i++) {
    const dir = cgroupDir("", parts.slice(0, i).join("/"))!;
    const [available, enabled] = ["controllers", "subtree_control"].map((f) =>
      readFileSync(`${dir}/cgroup.${f}`, "utf8").split(/\s/),
    );
    const missing = ["cpu", "memory", "pids", "hugetlb"].filter(
      (c) => available!.includes(c) && !enabled!.includes(c),
    );
    if (missing.length > 0)
      writeFileSync(`${dir}/cgroup.subtree_control`, missing.map((c) => `+${c}`).join(" "));
  }
}

/**
 * Returns the path and value of each cgroup file to write for these limits, skipping files that
 * this kernel does not have.
 */
function filesOf(path: string, limits: CgroupLimits): [file: string, value: string][] {
  return [...limitFiles(limits, cgroups().version)].flatMap(([name, value]) => {
    const controller = name.split(".")[0]!;
    const file = `${cgroupDir(controller, path)}/${name}`;
    return hasController(controller) && existsSync(file) ? [[file, value]] : [];
  });
}

/** Creates the group if necessary, and sets those limits for which the kernel has a controller. */
export async function limitCgroup(path: string, limits: CgroupLimits): Promise<void> {
  if (isSlice(path)) await setSlice(path, limits);
  createCgroup(path);
  if (cgroups().version === 2) enableControllers(path);
  for (const [file, value] of filesOf(path, limits)) writeFileSync(file, value);
}

/** Returns the limits that are higher than the cgroup's current ones. */
export function raisedLimits(path: string, limits: CgroupLimits): CgroupLimits {
  const isHigher = ([file, value]: [string, string]) => {
    // "max" and -1 mean no limit, which nothing exceeds.
    const current = Number.parseInt(readFileSync(file, "utf8"), 10);
    return current >= 0 && Number.parseInt(value, 10) > current;
  };
  return Object.fromEntries(
    Object.entries(limits).filter(([name, value]) =>
      filesOf(path, { [name]: value }).some(isHigher),
    ),
  );
}

/** Removes a group that `limitCgroup` created, if it exists. Its processes must have exited. */
export async function releaseCgroup(path: string): Promise<void> {
  // Ignore the error, which normally means that the unit is not loaded. Any other cause also fails
  // the removal.
  if (isSlice(path) && cgroupDirs(path).some((dir) => existsSync(dir)))
    await callSystemd("StopUnit", "ss", basename(path), "replace");
  await removeCgroup(path);
}
