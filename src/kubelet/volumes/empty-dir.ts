// emptyDir volumes on disk, in memory or in huge pages (upstream's pkg/volume/emptydir).

import { chmod, chown, mkdir, rename, stat } from "node:fs/promises";
import { dirname } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { toBytes } from "../../api/quantity.ts";
import { Errno, SystemError } from "../../platform/ffi.ts";
import { MountFlag, mount } from "../../platform/linux/mount.ts";
import { hugePagesOf, pageSize } from "../../pod/huge-pages.ts";
import { podTotals } from "../../pod/resources.ts";
import { emptyDirMediumError } from "../../pod/volumes.ts";
import { type MountPlugin, VolumeError } from "./plugin.ts";

/**
 * Returns a tmpfs size in bytes: the smallest of sizeLimit, the pod's memory limit and allocatable
 * memory.
 */
export function memorySize(
  pod: coreV1.Pod,
  source: coreV1.EmptyDirVolumeSource,
  allocatable: string,
): number {
  const limits = [
    source.sizeLimit === undefined ? 0 : toBytes(source.sizeLimit),
    podTotals(pod.spec).memoryLimit ?? 0,
  ];
  return Math.min(toBytes(allocatable), ...limits.filter((limit) => limit > 0));
}

async function isMount(path: string): Promise<boolean> {
  const [own, parent] = await Promise.all([stat(path), stat(dirname(path))]);
  return own.dev !== parent.dev;
}

export interface TmpfsOptions {
  mode: number;
  /** The GID of the tmpfs root. Defaults to 0. */
  group?: number;
  /** The size of the tmpfs, in bytes. */
  size: number;
}

/** Mounts a tmpfs unless one is already mounted. */
export async function ensureTmpfs(
  path: string,
  { mode, group = 0, size }: TmpfsOptions,
): Promise<void> {
  await mkdir(path, { recursive: true });
  if (await isMount(path)) return;
  mountTmpfs(path, 0, `mode=${mode.toString(8)},gid=${group},size=${size}`);
}

/** Resizes a tmpfs. Throws a SystemError with EINVAL if it holds more than `size` bytes. */
export const resizeTmpfs = (path: string, size: number): void =>
  mountTmpfs(path, MountFlag.REMOUNT, `size=${size}`);

function mountTmpfs(path: string, flags: number, options: string): void {
  try {
    // Swapping would write Secrets to disk.
    mount("tmpfs", path, "tmpfs", flags, `${options},noswap`);
  } catch (error) {
    // Linux supports noswap since 6.4, and only outside of user namespaces. A remount can neither
    // add nor drop it.
    if (!(error instanceof SystemError && error.errno === Errno.EINVAL)) throw error;
    mount("tmpfs", path, "tmpfs", flags, options);
  }
}

/**
 * Returns the page size in bytes for a medium such as "HugePages-2Mi". For plain "HugePages", it is
 * the one size that the pod requests.
 * @throws VolumeError for any other medium
 */
export function hugePageSize(pod: coreV1.Pod, medium: string): number {
  const error = emptyDirMediumError(pod, medium);
  if (error) throw new VolumeError(error);
  return pageSize(medium === "HugePages" ? hugePagesOf(pod.spec)[0]! : medium);
}

/** Set up only once, to preserve containers' changes to ownership and permissions. */
export const emptyDir: MountPlugin<"emptyDir"> = {
  type: "emptyDir",
  dirName: "empty-dir",
  async setUp(source, { pod, path, host }) {
    const group = pod.spec.securityContext?.fsGroup;
    const mode = (source.mode ?? 0o777) | (group === undefined ? 0 : 0o2770);
    // The sticky bit is the tmpfs default.
    if (source.medium === "Memory")
      return ensureTmpfs(path, {
        mode: source.mode === undefined ? mode | 0o1000 : mode,
        group,
        size: memorySize(pod, source, host.allocatable().memory),
      });
    if (source.medium) {
      const options = `pagesize=${hugePageSize(pod, source.medium)},mode=${mode.toString(8)},gid=${group ?? 0}`;
      await mkdir(path, { recursive: true });
      if (!(await isMount(path))) mount("nodev", path, "hugetlbfs", 0, options);
      return;
    }
    const existing = await stat(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
    });
    if (existing) return;
    // Prepare the directory under a temporary name. ".new" cannot collide with another volume,
    // because volume names contain no dots.
    const fresh = `${path}.new`;
    await mkdir(fresh, { recursive: true });
    if (group !== undefined) await chown(fresh, 0, group);
    await chmod(fresh, mode);
    await rename(fresh, path);
  },
};
