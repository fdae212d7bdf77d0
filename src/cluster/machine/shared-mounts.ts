// Mounts that a CSI driver creates in its pod propagate to the kubelet only if the host's mounts
// are shared. systemd shares them. In a container or under another init system, kubun shares them
// while it runs.

import { readlinkSync } from "node:fs";
import { Errno, SystemError } from "../../platform/ffi.ts";
import { MountFlag, mount } from "../../platform/linux/mount.ts";
import { mountTable } from "../../platform/linux/mount-table.ts";
import { allPids, procFile } from "../../platform/process-table.ts";
import { ignoreSystemError } from "../model/state-dir.ts";
import { originalValues } from "./changes.ts";

const originals = originalValues("mounts.json");
const flags: Readonly<Record<string, number>> = {
  private: MountFlag.PRIVATE,
  slave: MountFlag.SLAVE,
};

/** Ignores a mount that is gone or hidden by another. */
function setPropagation(mountPoint: string, flag: number): void {
  try {
    mount(null, mountPoint, null, flag);
  } catch (error) {
    if (
      !(error instanceof SystemError) ||
      ![Errno.EINVAL, Errno.ENOENT].some((e) => e === error.errno)
    )
      throw error;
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

/** The IDs of the peer groups that mounts belong to, or receive mounts from. */
const peerGroupsIn = (mountinfo: string): string[] =>
  mountinfo.match(/(?<= (shared|master):)\d+/g) ?? [];

/**
 * The mount points that propagate to another mount namespace, such as a Docker container's with an
 * `rslave` volume.
 */
function propagatingMountPoints(): string[] {
  const seen = new Set([readlinkSync("/proc/self/ns/mnt")]);
  const groups = new Set<string>();
  for (const pid of allPids()) {
    try {
      const namespace = readlinkSync(`/proc/${pid}/ns/mnt`);
      if (!seen.has(namespace))
        for (const group of peerGroupsIn(procFile(pid, "mountinfo") ?? "")) groups.add(group);
      seen.add(namespace);
    } catch (error) {
      // The process has exited, or may not be inspected.
      ignoreSystemError(error);
    }
  }
  const lines = procFile("self", "mountinfo")!.split("\n");
  const propagating = lines.filter((line) => groups.has(/ shared:(\d+)/.exec(line)?.[1] ?? ""));
  return mountTable(propagating.join("\n")).map(({ mountPoint }) => mountPoint);
}

/**
 * A mount whose propagation another program now uses stays shared, as it always is under systemd.
 */
export function restoreMounts(): void {
  const changed = Object.entries(originals.read());
  const inUse = changed.length > 0 ? propagatingMountPoints() : [];
  for (const [mountPoint, before] of changed)
    if (!inUse.includes(mountPoint)) setPropagation(mountPoint, flags[before]!);
  originals.clear();
}
