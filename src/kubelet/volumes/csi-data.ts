// Upstream's vol_data.json, which is stored beside each CSI mount so that a later kubelet can
// unmount it.
import { lstat, readdir, readFile, rmdir, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { writeDurable } from "../../platform/files.ts";
import { uniqueVolumeName } from "./csi-names.ts";

/** Relative to the kubelet's root directory. */
export const PLUGIN_DIR = "plugins/kubernetes.io/csi";

/** Drivers and backup programs expect block volumes at upstream's paths. */
export const DEVICES_DIR = `${PLUGIN_DIR}/volumeDevices`;

export interface VolumeData {
  volumeHandle: string;
  driverName: string;
  /** Absent for staging mounts. */
  volumeLifecycleMode?: "Persistent" | "Ephemeral";
  specVolID?: string;
  nodeName?: string;
  attachmentID?: string;
  /** The SELinux label in the volume's mount options. */
  seLinuxMountContext?: string | undefined;
  /** Set once the fsGroup has been applied. */
  fsGroup?: string;
  /**
   * Where the driver mounts a block volume, relative to the kubelet's root directory. If absent, it
   * is the mount point beside this file.
   */
  mountPath?: string | undefined;
  /** Set for a staging mount that stays out of the Node's volumesInUse. */
  attachRequired?: "false" | undefined;
  /** Nothing is mounted, so teardown skips the driver. */
  vacant?: "true";
}

const FILE = "vol_data.json";

const ignoreMissing = (error: NodeJS.ErrnoException) => {
  if (error.code !== "ENOENT" && error.code !== "ENOTDIR") throw error;
  return undefined;
};

/** Writes the file beside the mount point `mount`. */
export const saveVolumeData = (mount: string, data: VolumeData): void =>
  writeDurable(join(dirname(mount), FILE), JSON.stringify(data));

export async function loadVolumeData(mount: string): Promise<VolumeData | undefined> {
  const text = await readFile(join(dirname(mount), FILE), "utf8").catch(ignoreMissing);
  return text === undefined ? undefined : (JSON.parse(text) as VolumeData);
}

/** Returns where the driver mounts the volume that is recorded beside `mount`. */
export const mountPathOf = (rootDir: string, mount: string, data?: VolumeData): string =>
  data?.mountPath ? join(rootDir, data.mountPath) : mount;

/** Removes a file or an empty directory, if it exists. Throws if something is mounted there. */
export async function removeEntry(path: string): Promise<void> {
  const stats = await lstat(path).catch(ignoreMissing);
  if (stats) await (stats.isDirectory() ? rmdir(path) : unlink(path));
}

/**
 * Removes a mount point, which not all drivers do. Its data file goes last, because a retry needs
 * that to identify the volume.
 */
export async function removeMountPoint(
  rootDir: string,
  mount: string,
  data: VolumeData | undefined,
): Promise<void> {
  const paths = [mountPathOf(rootDir, mount, data), mount, join(dirname(mount), FILE)];
  for (const path of [...paths, dirname(mount)]) await removeEntry(path);
}

const subdirectories = async (path: string): Promise<string[]> =>
  ((await readdir(path).catch(ignoreMissing)) ?? []).map((name) => join(path, name));

/** Lists a pod's CSI mounts from their data files. */
async function mountsOf(podDir: string): Promise<VolumeData[]> {
  const all = await subdirectories(join(podDir, "volumes", "kubernetes.io~csi"));
  const found = await Promise.all(all.map((dir) => loadVolumeData(join(dir, "mount"))));
  return found.flatMap((data) => data ?? []);
}

/** Lists the node's staged volumes. */
export async function listStagedVolumes(rootDir: string): Promise<VolumeData[]> {
  const drivers = await subdirectories(join(rootDir, PLUGIN_DIR));
  const volumes = (await Promise.all(drivers.map(subdirectories))).flat();
  return (
    await Promise.all(volumes.map((dir) => loadVolumeData(join(dir, "globalmount"))))
  ).flatMap((data) => data ?? []);
}

const nameOf = (data: VolumeData): string => uniqueVolumeName(data.driverName, data.volumeHandle);

/** Returns the Node's volumesInUse, which has only volumes that get attached. */
export async function volumesInUse(rootDir: string): Promise<string[]> {
  const staged = await listStagedVolumes(rootDir);
  return staged
    .filter(({ attachRequired }) => attachRequired !== "false")
    .map(nameOf)
    .sort();
}

/** Returns the unique names of the volumes that some pod has mounted, or is mounting. */
export async function publishedVolumes(rootDir: string): Promise<Set<string>> {
  const names = new Set<string>();
  for (const pod of await subdirectories(join(rootDir, "pods")))
    for (const data of await mountsOf(pod)) names.add(nameOf(data));
  return names;
}
