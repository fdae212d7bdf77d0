// Finds the host devices for a container: the requested ones, or all of them if it is privileged.

import { lstatSync, readdirSync, realpathSync, statSync } from "node:fs";
import { isInUserNamespace } from "../../platform/linux/own-user-namespace.ts";
import type { OciDevice } from "./types.ts";

const skipped = new Set([
  "/dev/pts",
  "/dev/shm",
  "/dev/mqueue",
  "/dev/fd",
  "/dev/console",
  "/dev/ptmx",
  "/dev/.lxc",
  "/dev/.lxd-mounts",
]);

/** glibc's major() and minor(). */
const major = (rdev: number) =>
  (Math.floor(rdev / 2 ** 8) & 0xfff) + Math.floor(rdev / 2 ** 44) * 4096;
const minor = (rdev: number) => (rdev & 0xff) + (Math.floor(rdev / 2 ** 20) & 0xfff) * 256;

/** Returns undefined if the file is not a device. Throws if it does not exist. */
export function describeDevice(hostPath: string, path: string): OciDevice | undefined {
  const s = statSync(hostPath);
  const type = s.isCharacterDevice() ? "c" : s.isBlockDevice() ? "b" : undefined;
  if (type === undefined) return undefined;
  return {
    path,
    type,
    major: major(s.rdev),
    minor: minor(s.rdev),
    fileMode: s.mode & 0o777,
    uid: s.uid,
    gid: s.gid,
  };
}

function* walk(dir: string): Generator<OciDevice> {
  for (const entry of readdirSync(dir)) {
    const path = `${dir}/${entry}`;
    if (skipped.has(path)) continue;
    const s = lstatSync(path, { throwIfNoEntry: false });
    // In a user namespace, skip directories that are not world-readable: they belong to the host's
    // root user.
    if (s?.isDirectory())
      yield* isInUserNamespace() && (s.mode & 0o005) !== 0o005 ? [] : walk(path);
    else if (s?.isCharacterDevice() || s?.isBlockDevice()) {
      const device = describeDevice(path, path);
      if (device) yield device;
    }
  }
}

/**
 * Maps the device at `hostPath`, or all devices in that directory, to `containerPath`. @throws
 * Error for any other file.
 */
export function devicesAt(hostPath: string, containerPath: string): OciDevice[] {
  const real = realpathSync(hostPath);
  if (statSync(real).isDirectory()) {
    return [...walk(real)].map((d) => ({ ...d, path: containerPath + d.path.slice(real.length) }));
  }
  const device = describeDevice(real, containerPath);
  if (device === undefined) throw new Error(`${hostPath} is not a device`);
  return [device];
}

interface DeviceRequests {
  devices: readonly { hostPath: string; containerPath: string }[];
  linux?: { securityContext?: { privileged: boolean } };
}

/** Returns the requested devices, plus all host devices for a privileged container. */
export function containerDevices({ devices, linux }: DeviceRequests): OciDevice[] {
  const all = linux?.securityContext?.privileged ? [...walk("/dev")] : [];
  const requested = devices.flatMap((d) => devicesAt(d.hostPath, d.containerPath));
  return [...new Map([...all, ...requested].map((device) => [device.path, device])).values()];
}
