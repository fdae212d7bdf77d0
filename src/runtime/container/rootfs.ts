// A container's root file system: an overlay of the image's layers and a writable layer.
import { chownSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { detachMount, detachOverlay, mountOverlay } from "../../platform/linux/mount.ts";
import { mountIdMapped } from "../../platform/linux/user-namespace.ts";

export const rootfsOf = (dir: string): string => join(dir, "rootfs");
export const upperOf = (dir: string): string => join(dir, "upper");
const workOf = (dir: string) => join(dir, "work");

/** A pod's user namespace. */
export interface UserNamespace {
  /** The path of the namespace file. */
  namespace: string;
  /** The host UID of the pod's root user. */
  hostId: number;
}

/** @param options `nodev` makes the device files of the image useless */
export function mountRootfs(
  dir: string,
  lower: readonly string[],
  users?: UserNamespace,
  options?: { nodev: boolean },
): string {
  const [rootfs, upper, work] = [rootfsOf(dir), upperOf(dir), workOf(dir)];
  for (const path of [rootfs, upper, work]) mkdirSync(path, { recursive: true, mode: 0o755 });
  if (users === undefined) {
    mountOverlay(rootfs, lower, upper, work, options);
    return rootfs;
  }
  chownSync(upper, users.hostId, users.hostId);
  // overlayfs clones its lower mounts, so these ID-mapped mounts are temporary.
  const idMapped = lower.map((_, i) => join(dir, "lower", String(i)));
  try {
    for (const [i, path] of idMapped.entries()) {
      mkdirSync(path, { recursive: true });
      mountIdMapped(lower[i]!, path, users.namespace);
    }
    mountOverlay(rootfs, idMapped, upper, work, options);
  } finally {
    for (const path of idMapped) detachMount(path);
  }
  return rootfs;
}

export const unmountRootfs = (dir: string): Promise<void> => detachOverlay(rootfsOf(dir));
