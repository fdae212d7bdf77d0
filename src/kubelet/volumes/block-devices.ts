// The devices of raw block volumes.
import { constants } from "node:fs";
import { type FileHandle, open, readFile, stat } from "node:fs/promises";
import { logger } from "../../platform/log.ts";
import { VolumeError } from "./plugin.ts";
import type { VolumeUsage } from "./usage.ts";

/** The unit of a device's size in /sys, whatever its block size is. */
const SECTOR = 512;

/** Only the capacity of a raw device is known. */
export async function deviceUsage(path: string): Promise<VolumeUsage> {
  const stats = await stat(path, { bigint: true });
  if (!stats.isBlockDevice()) throw new VolumeError(`${path} is not a block device`);
  const { rdev } = stats;
  const major = (rdev >> 8n) & 0xfffn;
  const minor = (rdev & 0xffn) | ((rdev >> 12n) & 0xfff00n);
  const sectors = Number(await readFile(`/sys/dev/block/${major}:${minor}/size`, "utf8"));
  const none = { bytes: 0, inodes: 0 };
  return { used: none, free: none, capacity: { bytes: sectors * SECTOR, inodes: 0 } };
}

/**
 * Keeps the devices of pods open. If a disk is detached by force, the kernel could otherwise give
 * its number to the next disk, which the pod would then write to. Upstream does this with loop
 * devices, which would keep the user's disks busy after `kubun down`.
 */
export class HeldDevices {
  /** By the pod's UID and the device's path. */
  readonly #handles = new Map<string, Map<string, Promise<FileHandle | undefined>>>();

  /** Never rejects: a kubelet without root may not open the device. */
  async hold(uid: string, path: string): Promise<void> {
    const ofPod = this.#handles.get(uid) ?? new Map<string, Promise<FileHandle | undefined>>();
    const handle =
      ofPod.get(path) ??
      open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch((err: unknown) => {
        logger("kubelet").warn("Failed to hold a block volume open", { path, err });
        return undefined;
      });
    this.#handles.set(uid, ofPod.set(path, handle));
    await handle;
  }

  async release(uid: string): Promise<void> {
    const handles = [...(this.#handles.get(uid)?.values() ?? [])];
    this.#handles.delete(uid);
    for (const handle of handles) await (await handle)?.close();
  }

  async releaseAll(): Promise<void> {
    await Promise.all([...this.#handles.keys()].map((uid) => this.release(uid)));
  }
}
