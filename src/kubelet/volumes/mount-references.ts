// Finds other mounts of a staged volume. Pure.
import { join } from "node:path";
import { type MountInfo, mountOf } from "../../platform/linux/mount-table.ts";

/** Kubelets keep records of these. Those of another node or volume can share the file system. */
const CSI_MOUNT = /\/plugins\/kubernetes\.io\/csi\/|\/volumes\/kubernetes\.io~csi\/[^/]+\/mount$/;

/** Returns the mount points that show the same directory as `path`, and are not a kubelet's. */
export function otherMountsOf(path: string, table: readonly MountInfo[]): string[] {
  const own = mountOf(path, table);
  if (!own) return [];
  const root = join(own.root, path.slice(own.mountPoint.length));
  return table
    .filter((mount) => mount.deviceNumber === own.deviceNumber && mount.root === root)
    .map(({ mountPoint }) => mountPoint)
    .filter((mountPoint) => !CSI_MOUNT.test(mountPoint));
}
