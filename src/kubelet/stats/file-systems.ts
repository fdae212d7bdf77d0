// The size and usage of file systems, by device.
import { statfsSync } from "node:fs";
import { type MountInfo, mountOf } from "../../platform/linux/mount-table.ts";

export interface FileSystem {
  /** Such as /dev/sda1. Empty if the kubelet cannot see the file system. */
  device: string;
  usedBytes: number;
  limitBytes?: number;
  inodes?: number;
  inodesFree?: number;
}

/** The file system that holds `path`, or undefined if the kubelet cannot see that. */
export function fileSystemAt(path: string, mounts: readonly MountInfo[]): FileSystem | undefined {
  try {
    const { blocks, bfree, bsize, files, ffree } = statfsSync(path);
    return {
      device: mountOf(path, mounts)?.device ?? "",
      usedBytes: (blocks - bfree) * bsize,
      limitBytes: blocks * bsize,
      inodes: files,
      inodesFree: ffree,
    };
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (["ENOENT", "ENOTDIR", "EACCES", "EIO"].includes(code)) return undefined;
    throw error;
  }
}

/**
 * The file systems on block devices, and that of the kubelet's directory. Others are left out,
 * because a network or FUSE file system can block the call.
 */
export function nodeFileSystems(rootDir: string, mounts: readonly MountInfo[]): FileSystem[] {
  const onDisks = mounts.filter(
    ({ device, type }) => device.startsWith("/dev/") && !type.startsWith("fuse"),
  );
  const paths = new Map(onDisks.toReversed().map((mount) => [mount.device, mount.mountPoint]));
  const found = [rootDir, ...paths.values()].flatMap((path) => fileSystemAt(path, mounts) ?? []);
  return [...new Map(found.map((fileSystem) => [fileSystem.device, fileSystem])).values()];
}
