// Local PersistentVolumes on a block device in Filesystem mode. The device is formatted on first
// use and mounted per pod.

import { resolve } from "node:path";
import { run } from "../../platform/process.ts";
import { KeyedLock } from "../model/keyed-lock.ts";
import { mountAt, mountOptionsOf, runOrThrow } from "./mount-program.ts";
import { type MountPlugin, VolumeError } from "./plugin.ts";

/** blkid's exit code if it finds no signature. */
const NO_SIGNATURE = 2;

/** Formats a blank device. Throws if it has other content. */
async function format(device: string, type: string, readOnly: boolean): Promise<void> {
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
    return runOrThrow([`mkfs.${type}`, ...(type.startsWith("ext") ? ["-F", "-m0"] : []), device]);
  if (code !== 0) throw new VolumeError(`blkid ${device}: ${stderr.trim()}`);
  const found = /^TYPE=(.+)$/m.exec(stdout)?.[1];
  if (found !== type)
    throw new VolumeError(
      `failed to mount ${device} as ${type}: it already contains ${found ?? "partitions"}`,
    );
}

/** Serializes formatting per device, so that two pods that start at once do not both format it. */
const lock = new KeyedLock();

export const localDevice: MountPlugin<"localDevice"> = {
  type: "localDevice",
  dirName: "local-device",
  setUp: ({ path: device, fsType }, { path, volume, readOnly = false }) =>
    mountAt(path, async () => {
      const type = fsType || "ext4";
      // The type becomes part of a program's name (mkfs.TYPE).
      if (!/^\w+$/.test(type))
        throw new VolumeError(
          `invalid fsType ${JSON.stringify(type)}: must be a name such as ext4 or xfs`,
        );
      const source = resolve(device);
      await lock.run([source], () => format(source, type, readOnly));
      return { type, source, options: mountOptionsOf(volume) };
    }),
};
