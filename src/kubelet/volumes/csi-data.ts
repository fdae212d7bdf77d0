// Upstream's vol_data.json, which is stored beside each CSI mount so that a later kubelet can
// unmount it.
import { readdir, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { writeDurable } from "../../platform/files.ts";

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

const subdirectories = async (path: string): Promise<string[]> =>
  ((await readdir(path).catch(ignoreMissing)) ?? []).map((name) => join(path, name));

/** Lists a pod's CSI mounts from their data files. */
async function mountsOf(podDir: string): Promise<{ mount: string; data: VolumeData }[]> {
  const all = await subdirectories(join(podDir, "volumes", "kubernetes.io~csi"));
  const found = await Promise.all(
    all.map(async (dir) => ({
      mount: join(dir, "mount"),
      data: await loadVolumeData(join(dir, "mount")),
    })),
  );
  return found.flatMap(({ mount, data }) => (data ? [{ mount, data }] : []));
}

/** Lists the node's staged volumes. */
export async function listStagedVolumes(rootDir: string): Promise<VolumeData[]> {
  const drivers = await subdirectories(join(rootDir, "plugins", "kubernetes.io", "csi"));
  const volumes = (await Promise.all(drivers.map(subdirectories))).flat();
  return (
    await Promise.all(volumes.map((dir) => loadVolumeData(join(dir, "globalmount"))))
  ).flatMap((data) => data ?? []);
}

/** Whether a pod has mounted the volume, or is mounting it, at a path other than `exceptMount`. */
export async function hasOtherMounts(
  rootDir: string,
  { driverName, volumeHandle }: VolumeData,
  exceptMount: string,
): Promise<boolean> {
  for (const pod of await subdirectories(join(rootDir, "pods")))
    for (const { mount, data } of await mountsOf(pod))
      if (
        mount !== exceptMount &&
        data.driverName === driverName &&
        data.volumeHandle === volumeHandle
      )
        return true;
  return false;
}
