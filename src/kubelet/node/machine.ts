// Machine information for the Node's status.

import { existsSync, readdirSync, readFileSync, statfsSync } from "node:fs";
import { availableParallelism, hostname, release, totalmem } from "node:os";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { type KubernetesVersion, releaseOf } from "../../api/version.ts";
import { type HugePages, hugePagesResource } from "../../pod/huge-pages.ts";
import { type MachineFiles, machineFiles } from "../model/defaults.ts";

function read(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8").trim() || undefined;
  } catch {
    // The file is missing or unreadable.
    return undefined;
  }
}

const readFirst = (paths: readonly string[]): string => paths.map(read).find(Boolean) ?? "";

export interface Machine {
  cpus: number;
  /** The total memory, in bytes. */
  memory: number;
  hugePages: HugePages;
  hostname: string;
  apparmor: boolean;
  selinux: boolean;
  info: Omit<coreV1.NodeSystemInfo, "containerRuntimeVersion">;
}

const architectures: Record<string, string> = { x64: "amd64", arm64: "arm64", ia32: "386" };
export const architecture = architectures[process.arch] ?? process.arch;

/** @param directory the sysfs hugepages directory of the machine or of a NUMA node */
export function hugePagesIn(directory: string): HugePages {
  const sizes = (existsSync(directory) ? readdirSync(directory) : []).flatMap(
    (name) => /^hugepages-(\d+)kB$/.exec(name)?.[1] ?? [],
  );
  return Object.fromEntries(
    sizes.map((kB) => {
      const size = Number(kB) * 1024;
      return [
        hugePagesResource(size),
        size * Number(read(`${directory}/hugepages-${kB}kB/nr_hugepages`) ?? 0),
      ];
    }),
  );
}

export function readMachineInfo(
  version: KubernetesVersion,
  files: MachineFiles = machineFiles,
): Machine {
  const osRelease = read("/etc/os-release") ?? read("/usr/lib/os-release") ?? "";
  const machineID = readFirst(files.machineIdFile);
  const swap = Number(/^SwapTotal:\s+(\d+) kB/m.exec(read("/proc/meminfo") ?? "")?.[1] ?? 0) * 1024;
  return {
    cpus: availableParallelism(),
    memory: totalmem(),
    hugePages: hugePagesIn("/sys/kernel/mm/hugepages"),
    hostname: hostname(),
    apparmor: read("/sys/module/apparmor/parameters/enabled") === "Y",
    selinux: existsSync("/sys/fs/selinux/enforce"),
    info: {
      machineID,
      systemUUID: read("/sys/class/dmi/id/product_uuid") ?? machineID,
      bootID: readFirst(files.bootIdFile),
      kernelVersion: release(),
      osImage: /^PRETTY_NAME="?([^"\n]*)"?/m.exec(osRelease)?.[1] ?? "Linux",
      kubeletVersion: releaseOf(version),
      kubeProxyVersion: "",
      operatingSystem: "linux",
      architecture,
      ...(swap > 0 ? { swap: { capacity: swap } } : {}),
    },
  };
}

/** Returns the capacity and free space of the file system that holds a path. */
export function fileSystemCapacity(path: string): {
  total: number;
  available: number;
  inodes: number;
  inodesFree: number;
} {
  const s = statfsSync(path);
  return {
    total: s.blocks * s.bsize,
    available: s.bavail * s.bsize,
    inodes: s.files,
    inodesFree: s.ffree,
  };
}

/** The highest pid_max of a 64-bit kernel, and the highest limit that a cgroup takes. */
export const PID_MAX_LIMIT = 2 ** 22;

/** How many processes and threads the machine can have. */
export const maxPids = (): number =>
  Math.min(
    ...["pid_max", "threads-max"].map((name) =>
      Number(read(`/proc/sys/kernel/${name}`) ?? PID_MAX_LIMIT),
    ),
  );
