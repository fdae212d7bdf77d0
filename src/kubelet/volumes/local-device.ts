// Local PersistentVolumes on a block device in Filesystem mode. The device is formatted on first
// use and mounted per pod.

import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { resolve } from "node:path";
import { logger } from "../../platform/log.ts";
import { run } from "../../platform/process.ts";
import { realPath } from "../../platform/real-path.ts";
import { KeyedLock } from "../model/keyed-lock.ts";
import { mountAt, mountOptionsOf, runOrThrow } from "./mount-program.ts";
import { type MountPlugin, OperationError, VolumeError, type VolumeTarget } from "./plugin.ts";

/** blkid's exit code if it finds no signature. */
const NO_SIGNATURE = 2;
/** fsck's exit code if errors remain. */
const ERRORS_UNCORRECTED = 4;

/** Formats a blank device. Otherwise returns the type of its content. */
async function format(
  device: string,
  type: string,
  readOnly: boolean,
): Promise<string | undefined> {
  const { code, stdout, stderr } = await run([
    "blkid",
    "-p",
    "-s",
    "TYPE",
    "-s",
    "PTTYPE",
    "-o",
    "export",
    device,
  ]);
  if (code === NO_SIGNATURE && readOnly)
    throw new VolumeError(`cannot mount unformatted disk ${device} in read-only mode`);
  if (code === NO_SIGNATURE)
    return void (await runOrThrow([
      `mkfs.${type}`,
      ...(type.startsWith("ext") ? ["-F", "-m0"] : []),
      device,
    ]));
  if (code !== 0) throw new VolumeError(`blkid ${device}: ${stderr.trim()}`);
  return /^TYPE=(.+)$/m.exec(stdout)?.[1] ?? "partitions";
}

/** An exclusive open also sees the mounts of other mount namespaces. */
const isInUse = (device: string): Promise<boolean> =>
  open(device, constants.O_RDONLY | constants.O_EXCL).then(
    (handle) => handle.close().then(() => false),
    () => true,
  );

/** Repairs what is safe to repair. Throws if errors remain, because writes would add to them. */
async function checkFileSystem(device: string): Promise<void> {
  if (await isInUse(device)) return;
  const result = await run(["fsck", "-a", device]).catch((err: unknown) =>
    logger("kubelet").warn("Mounting a device without running fsck", { device, err }),
  );
  if (result?.code === ERRORS_UNCORRECTED)
    throw new VolumeError(
      `'fsck' found errors on device ${device} but could not correct them: ${result.stdout}${result.stderr}`,
    );
}

async function mountDevice(
  source: string,
  type: string,
  { path, volume, readOnly = false }: VolumeTarget,
): Promise<void> {
  await mountAt(path, async () => {
    // The type becomes part of a program's name (mkfs.TYPE).
    if (!/^\w+$/.test(type))
      throw new VolumeError(
        `invalid fsType ${JSON.stringify(type)}: must be a name such as ext4 or xfs`,
      );
    const options = mountOptionsOf(volume);
    const isReadOnly = readOnly || options.includes("ro");
    const found = await format(source, type, isReadOnly);
    // The driver of ext4 mounts its predecessors too.
    const fits = found === type || (type === "ext4" && /^ext[23]$/.test(found ?? ""));
    if (found && !fits)
      throw new VolumeError(`failed to mount ${source} as ${type}: it already contains ${found}`);
    if (found && !isReadOnly) await checkFileSystem(source);
    return { type, source, options };
  });
}

/** Serializes the work on a device, so that a pod never mounts one that another formats or checks. */
const lock = new KeyedLock();

export const localDevice: MountPlugin<"localDevice"> = {
  type: "localDevice",
  dirName: "local-device",
  async setUp({ path, fsType }, target) {
    const device = resolve(path);
    try {
      await lock.run([realPath(device)], () => mountDevice(device, fsType || "ext4", target));
    } catch (cause) {
      const name = target.volume?.metadata.name ?? target.name;
      const { message } = cause as Error;
      throw new OperationError("MountVolume.MountDevice", name, message, { cause });
    }
  },
};
