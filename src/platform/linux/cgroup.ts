// cgroup v1 (including hybrid layouts) and v2.
import { constants, existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync } from "node:fs";
import { checkAccess } from "../runtime/access.ts";
import { which } from "../runtime/which.ts";
import { retry } from "../time/wait.ts";
import { groupTypeError } from "./cgroup-type.ts";

const ROOT = "/sys/fs/cgroup";

export interface Hierarchy {
  mountPoint: string;
  /** cpu, memory, name=systemd, …; empty for v2. */
  controllers: readonly string[];
}

export interface CgroupMounts {
  version: 1 | 2;
  hierarchies: readonly Hierarchy[];
  /** Options of the v2 file system, such as nsdelegate; empty for v1. */
  options: readonly string[];
}

let cachedMounts: CgroupMounts | undefined;

/** The mounted hierarchies. The version is 2 only in unified mode. */
export function cgroups(): CgroupMounts {
  if (cachedMounts) return cachedMounts;
  const hierarchies: Hierarchy[] = [];
  let unified: string[] | undefined;
  for (const line of readFileSync("/proc/self/mountinfo", "utf8").split("\n")) {
    const [left, right] = line.split(" - ");
    const mountPoint = left?.split(" ")[4];
    const [type, , options] = right?.split(" ") ?? [];
    if (mountPoint === undefined) continue;
    if (type === "cgroup2") {
      hierarchies.push({ mountPoint, controllers: [] });
      if (mountPoint === ROOT)
        unified = (options ?? "").split(",").filter((o) => !["rw", "ro", "seclabel"].includes(o));
    } else if (type === "cgroup") {
      const controllers = (options ?? "")
        .split(",")
        .filter((o) => !["rw", "ro", "xattr", "noprefix", "clone_children"].includes(o));
      hierarchies.push({ mountPoint, controllers });
    }
  }
  cachedMounts = { version: unified ? 2 : 1, hierarchies, options: unified ?? [] };
  return cachedMounts;
}

/** A cgroup's directory for a controller; undefined if the controller is not mounted. */
export function cgroupDir(controller: string, path: string): string | undefined {
  const { version, hierarchies } = cgroups();
  const h =
    version === 2
      ? hierarchies.find((x) => x.mountPoint === ROOT)
      : hierarchies.find((x) => x.controllers.includes(controller));
  return h === undefined ? undefined : `${h.mountPoint}/${path.replace(/^\/+/, "")}`;
}

/** Whether a controller is available. */
export function hasController(name: string): boolean {
  if (cgroups().version === 1) return cgroupDir(name, "") !== undefined;
  return readFileSync(`${ROOT}/cgroup.controllers`, "utf8").trim().split(" ").includes(name);
}

/** The cgroup's directory in every hierarchy, whether or not it exists. */
export const cgroupDirs = (path: string): string[] =>
  cgroups().hierarchies.map((h) => `${h.mountPoint}/${path.replace(/^\/+/, "")}`);

/**
 * Why this process cannot create cgroups below `path`; undefined if it can. It creates none,
 * because one would stay behind if this process were killed.
 */
export const cgroupWriteError = (path: string): string | undefined => writeError(cgroupDirs(path));

function writeError(dirs: readonly string[]): string | undefined {
  if (dirs.length === 0) return "no cgroups are mounted";
  try {
    for (const dir of dirs) checkAccess(dir, constants.W_OK);
    return undefined;
  } catch (error) {
    // Node appends the system call and the path.
    return (error as Error).message.replace(/, \w+ '.*$/s, "");
  }
}

/**
 * The hierarchies that an OCI runtime uses. A read-only view elsewhere, as in a chroot or in a
 * node's mount of the machine's root, must not cost pods their limits.
 */
export function runtimeMountPoints({ version, hierarchies }: CgroupMounts): string[] {
  if (version === 2) return [ROOT];
  const all = hierarchies.map(({ mountPoint }) => mountPoint);
  const usual = all.filter((mountPoint) => mountPoint.startsWith(`${ROOT}/`));
  return usual.length > 0 ? usual : all;
}

let probed: { error: string | undefined; isWritable: boolean } | undefined;

function probe(): NonNullable<typeof probed> {
  const error = writeError(runtimeMountPoints(cgroups()));
  if (error !== undefined || cgroups().version === 1) return { error, isWritable: !error };
  return { error: groupTypeError(ROOT), isWritable: true };
}

/** Why containers that this process starts get no cgroups; undefined if they do. Probed once. */
export function cgroupsError(): string | undefined {
  probed ??= probe();
  return probed.error;
}

/**
 * The words before a command that must see a root group as read-only because it is of no use. runc
 * would try it all the same, turn on its controllers, and make groups threaded.
 */
export function unusableCgroupsPrefix(): string[] {
  if (cgroupsError() === undefined || !probed!.isWritable) return [];
  const script = `mount -n -o remount,bind,ro ${ROOT}; exec "$@"`;
  return [
    which("unshare") ?? "unshare",
    "--mount",
    "--propagation=unchanged",
    "sh",
    "-ec",
    script,
    "sh",
  ];
}

/** Whether the limits of a controller have an effect on containers. */
export const canLimit = (controller: string): boolean =>
  cgroupsError() === undefined && hasController(controller);

/** Returns `fallback` if the cgroup or process disappears during the read. */
function unlessGone<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch (error) {
    // Reading an open file fails with ENODEV after its cgroup is removed, and with ESRCH after its
    // process exits.
    if (["ENOENT", "ENODEV", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? ""))
      return fallback;
    throw error;
  }
}

function* tree(dir: string): Generator<string> {
  for (const entry of unlessGone(() => readdirSync(dir, { withFileTypes: true }), []))
    if (entry.isDirectory()) yield* tree(`${dir}/${entry.name}`);
  yield dir;
}

/** Pids in a group and all groups below it. */
export function cgroupPids(path: string): number[] {
  const pids = new Set<number>();
  for (const dir of cgroupDirs(path)) {
    if (!existsSync(dir)) continue;
    for (const d of tree(dir)) {
      const procs = unlessGone(() => readFileSync(`${d}/cgroup.procs`, "utf8"), "");
      for (const pid of procs.split("\n")) if (pid !== "") pids.add(Number(pid));
    }
  }
  return [...pids];
}

/**
 * Sends SIGKILL to every process in a group and below, until none is left. Rejects after `timeout`
 * ms.
 */
export async function killCgroup(path: string, timeout = 5000): Promise<void> {
  const kill = (): void => {
    const pids = cgroupPids(path).filter((pid) => pid > 1 && pid !== process.pid);
    for (const pid of pids) {
      try {
        process.kill(pid, "SIGKILL");
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
      }
    }
    if (pids.length > 0)
      throw new Error(
        `${pids.length} of the processes in cgroup ${path} did not exit, such as ${pids[0]}`,
      );
  };
  await retry(kill, { interval: 5, timeout });
}

/**
 * Removes a cgroup and its descendants in every hierarchy. Its processes must have exited; EBUSY is
 * retried. It stays in a hierarchy that has become read-only.
 */
export async function removeCgroup(path: string, timeout = 2000): Promise<void> {
  const remove = (): void => {
    for (const top of cgroupDirs(path))
      try {
        while (existsSync(top)) for (const dir of tree(top)) rmdirSync(dir);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EROFS") throw error;
      }
  };
  await retry(remove, {
    interval: 5,
    timeout,
    isRetriable: (error) =>
      ["EBUSY", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? ""),
  });
}

/** Creates a group in every hierarchy. */
export function createCgroup(path: string): void {
  for (const dir of cgroupDirs(path)) mkdirSync(dir, { recursive: true });
}

function readNumber(file: string): bigint | undefined {
  try {
    const text = readFileSync(file, "utf8").trim();
    return /^\d+$/.test(text) ? BigInt(text) : undefined;
  } catch (error) {
    if (["ENOENT", "ENODEV", "ENOTSUP"].includes((error as NodeJS.ErrnoException).code ?? ""))
      return undefined;
    throw error;
  }
}

function readStats(file: string): Map<string, bigint> {
  const values = new Map<string, bigint>();
  for (const line of unlessGone(() => readFileSync(file, "utf8"), "").split("\n")) {
    const [key, value] = line.split(" ");
    if (key !== undefined && value !== undefined && /^\d+$/.test(value))
      values.set(key, BigInt(value));
  }
  return values;
}

/** The text of a group's file; empty if the controller is not mounted or the group is gone. */
export function cgroupFile(controller: string, path: string, name: string): string {
  const dir = cgroupDir(controller, path);
  return dir === undefined ? "" : unlessGone(() => readFileSync(`${dir}/${name}`, "utf8"), "");
}

export interface CgroupUsage {
  /** Nanoseconds of CPU time since the group was made. */
  cpu: bigint;
  /** Bytes, page cache included. */
  memory: bigint;
  /** Bytes that can't be reclaimed at once: memory without inactive file cache. */
  workingSet: bigint;
  rss: bigint;
  /** Bytes of page cache. */
  cache: bigint;
  pageFaults: bigint;
  majorPageFaults: bigint;
  /** Bytes; undefined where there is no limit. */
  memoryLimit?: bigint;
  processes: bigint;
  swap: bigint;
}

/** In cgroup v1, a value this large means no limit. */
const NO_LIMIT = 1n << 62n;

function usageV2(dir: string): CgroupUsage {
  const cpu = readStats(`${dir}/cpu.stat`);
  const stat = readStats(`${dir}/memory.stat`);
  const memory = readNumber(`${dir}/memory.current`) ?? 0n;
  const inactive = stat.get("inactive_file") ?? 0n;
  return {
    cpu: (cpu.get("usage_usec") ?? 0n) * 1000n,
    memory,
    workingSet: memory > inactive ? memory - inactive : 0n,
    rss: stat.get("anon") ?? 0n,
    cache: stat.get("file") ?? 0n,
    pageFaults: stat.get("pgfault") ?? 0n,
    majorPageFaults: stat.get("pgmajfault") ?? 0n,
    memoryLimit: readNumber(`${dir}/memory.max`),
    processes: readNumber(`${dir}/pids.current`) ?? 0n,
    swap: readNumber(`${dir}/memory.swap.current`) ?? 0n,
  };
}

function usageV1(path: string): CgroupUsage {
  const at = (controller: string, file: string) => {
    const dir = cgroupDir(controller, path);
    return dir === undefined ? undefined : readNumber(`${dir}/${file}`);
  };
  const memoryDir = cgroupDir("memory", path);
  const stat =
    memoryDir === undefined ? new Map<string, bigint>() : readStats(`${memoryDir}/memory.stat`);
  const memory = at("memory", "memory.usage_in_bytes") ?? 0n;
  const inactive = stat.get("total_inactive_file") ?? 0n;
  const limit = at("memory", "memory.limit_in_bytes");
  return {
    cpu: at("cpuacct", "cpuacct.usage") ?? 0n,
    memory,
    workingSet: memory > inactive ? memory - inactive : 0n,
    rss: stat.get("total_rss") ?? 0n,
    cache: stat.get("total_cache") ?? 0n,
    pageFaults: stat.get("total_pgfault") ?? 0n,
    majorPageFaults: stat.get("total_pgmajfault") ?? 0n,
    memoryLimit: limit !== undefined && limit < NO_LIMIT ? limit : undefined,
    processes: at("pids", "pids.current") ?? 0n,
    swap: stat.get("total_swap") ?? 0n,
  };
}

/**
 * Sums the processes' RSS, for a kernel without the memory controller. Shared pages count once per
 * process.
 */
export function memoryOfProcesses(
  pids: readonly number[],
): Pick<CgroupUsage, "memory" | "workingSet" | "rss"> {
  const statuses = pids.map((pid) =>
    unlessGone(() => readFileSync(`/proc/${pid}/status`, "utf8"), ""),
  );
  const sum = (field: RegExp) =>
    statuses.reduce((bytes, status) => bytes + BigInt(field.exec(status)?.[1] ?? 0) * 1024n, 0n);
  const resident = sum(/^VmRSS:\s+(\d+)/m);
  return { memory: resident, workingSet: resident, rss: sum(/^RssAnon:\s+(\d+)/m) };
}

/** The usage of a cgroup and its descendants; undefined if it was removed. */
export function cgroupUsage(path: string): CgroupUsage | undefined {
  // What is left from a time when cgroups were writable holds no container.
  if (cgroupsError() !== undefined) return undefined;
  const { version } = cgroups();
  const dir = cgroupDir(version === 2 ? "" : "cpuacct", path) ?? cgroupDir("memory", path);
  if (dir === undefined || !existsSync(dir)) return undefined;
  return {
    ...(version === 2 ? usageV2(dir) : usageV1(path)),
    ...(hasController("memory") ? {} : memoryOfProcesses(cgroupPids(path))),
    ...(hasController("pids") ? {} : { processes: BigInt(cgroupPids(path).length) }),
  };
}

/** CFS bandwidth statistics: elapsed periods, throttled periods, and throttled seconds. */
export function cgroupThrottling(path: string): {
  periods: number;
  throttled: number;
  seconds: number;
} {
  const dir = cgroupDir("cpu", path);
  const stat = dir === undefined ? new Map<string, bigint>() : readStats(`${dir}/cpu.stat`);
  const counter = (name: string) => Number(stat.get(name) ?? 0n);
  return {
    periods: counter("nr_periods"),
    throttled: counter("nr_throttled"),
    seconds: counter("throttled_usec") / 1e6 + counter("throttled_time") / 1e9,
  };
}

/** The number of OOM kills in a cgroup; 0 if it was removed. */
export function oomKills(path: string): bigint {
  const dir = cgroupDir("memory", path);
  const file = cgroups().version === 2 ? "memory.events" : "memory.oom_control";
  return (dir && readStats(`${dir}/${file}`).get("oom_kill")) || 0n;
}
