// Mounts that a CSI driver creates in its pod propagate to the kubelet only if the host's mounts are shared. systemd
// shares them. In a container or under another init system, kubun shares them while it runs.
import { Errno, SystemError } from "../../platform/ffi.ts";
import { MountFlag, mount } from "../../platform/linux/mount.ts";
import { mountTable } from "../../platform/linux/mount-table.ts";
import { originalValues } from "./changes.ts";

const originals = originalValues("mounts.json");
const flags: Readonly<Record<string, number>> = { private: MountFlag.PRIVATE, slave: MountFlag.SLAVE };

/** Ignores a mount that is gone or hidden by another. */
function setPropagation(mountPoint: string, flag: number): void {
  try {
    mount(null, mountPoint, null, flag);
  } catch (error) {
    if (!(error instanceof SystemError) || ![Errno.EINVAL, Errno.ENOENT].some((e) => e === error.errno)) throw error;
  }
}

/** Makes all private and slave mounts shared. Skips unbindable ones. */
export function shareMounts(): void {
  // The last mount at a path is the visible one.
  const visible = new Map(mountTable().map((m) => [m.mountPoint, m.propagation]));
  const unshared = [...visible].filter(([, propagation]) => propagation in flags);
  originals.add(Object.fromEntries(unshared));
  for (const [mountPoint] of unshared) setPropagation(mountPoint, MountFlag.SHARED);
}

export function restoreMounts(): void {
  for (const [mountPoint, before] of Object.entries(originals.read())) setPropagation(mountPoint, flags[before]!);
  originals.clear();
}
