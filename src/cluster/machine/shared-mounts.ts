// What a storage driver mounts in its pod reaches the kubelet, and so other pods, only
// where the machine's own mounts are shared. systemd makes them so; in a container, or
// under another init, kubun does while it runs there.
import { Errno, SystemError } from "../../platform/ffi.ts";
import { MountFlag, mount } from "../../platform/linux/mount.ts";
import { mountTable } from "../../platform/linux/mount-table.ts";
import { notes } from "./changes.ts";

const noted = notes("mounts.json");
const flags: Readonly<Record<string, number>> = { private: MountFlag.PRIVATE, slave: MountFlag.SLAVE };

/** Leaves alone what is mounted no more, or lies below another mount. */
function setPropagation(mountPoint: string, flag: number): void {
  try {
    mount(null, mountPoint, null, flag);
  } catch (error) {
    if (!(error instanceof SystemError) || ![Errno.EINVAL, Errno.ENOENT].some((e) => e === error.errno)) throw error;
  }
}

/** Shares all mounts of the machine that aren't, but for those that nobody may copy. */
export function shareMounts(): void {
  // Of several at one place, the last is the one that is seen.
  const seen = new Map(mountTable().map((m) => [m.mountPoint, m.propagation]));
  const own = [...seen].filter(([, propagation]) => propagation in flags);
  noted.add(Object.fromEntries(own));
  for (const [mountPoint] of own) setPropagation(mountPoint, MountFlag.SHARED);
}

export function restoreMounts(): void {
  for (const [mountPoint, before] of Object.entries(noted.read())) setPropagation(mountPoint, flags[before]!);
  noted.forget();
}
