// Measures the usage of volumes (upstream's pkg/volume/metrics_du.go and metrics_statfs.go).

import { type DiskUsage, diskUsage } from "../../platform/linux/disk-usage.ts";
import { type FileSystemStats, fileSystemStats } from "../../platform/linux/remote-mounts.ts";

/** A volume's usage, with the free space and capacity of its file system. */
export interface VolumeUsage {
  used: DiskUsage;
  free: DiskUsage;
  capacity: DiskUsage;
}

const usageOf = (s: FileSystemStats): VolumeUsage => ({
  used: { bytes: (s.blocks - s.bfree) * s.bsize, inodes: s.files - s.ffree },
  free: { bytes: s.bavail * s.bsize, inodes: s.ffree },
  capacity: { bytes: s.blocks * s.bsize, inodes: s.files },
});

/** Measures a volume that is a whole file system. */
export const fileSystemUsage = async (path: string): Promise<VolumeUsage> =>
  usageOf(await fileSystemStats(path));

/** Measures a directory on a shared file system. */
export async function directoryUsage(path: string): Promise<VolumeUsage> {
  const [whole, used] = await Promise.all([fileSystemUsage(path), diskUsage(path)]);
  return { ...whole, used };
}
