// Expands a local PersistentVolume after someone has enlarged its disk and raised its capacity.
import { statfs } from "node:fs/promises";
import { compareQuantity } from "../../api/quantity.ts";
import { LOCAL_PROVISIONER } from "../../api/rules/local-volumes.ts";
import { volumeAnnotations } from "../../api/rules/volumes.ts";
import { errorMessage } from "../../platform/errors.ts";
import { run } from "../../platform/process.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { expandIfNeeded } from "./expansion.ts";
import { runOrThrow } from "./mount-program.ts";
import type { VolumeTarget } from "./plugin.ts";

/** kubun's provisioner expands its own volumes. */
export const isExpandedByKubelet = ({ volume }: VolumeTarget): boolean =>
  volume?.spec.local !== undefined &&
  volume.metadata.annotations?.[volumeAnnotations.provisionedBy] !== LOCAL_PROVISIONER;

/** The command that grows a mounted file system to the size of its device. */
function growCommand(type: string, device: string, mount: string): string[] {
  if (/^ext[34]$/.test(type)) return ["resize2fs", device];
  if (type === "xfs") return ["xfs_growfs", "-d", mount];
  if (type === "btrfs") return ["btrfs", "filesystem", "resize", "max", mount];
  throw new Error(`a file system of type ${type} cannot grow while it is mounted`);
}

/** The commands succeed on a device that has not grown, too. */
async function growFileSystem(
  type: string,
  device: string,
  mount: string,
  size: string,
): Promise<void> {
  const command = growCommand(type, device, mount);
  const before = await statfs(mount);
  await runOrThrow(command);
  if ((await statfs(mount)).blocks > before.blocks) return;
  // It may have grown before the kubelet's restart.
  const bytes = (await run(["blockdev", "--getsize64", device])).stdout.trim();
  if (compareQuantity(bytes || "0", size) < 0)
    throw new Error(`${device} has only ${bytes} bytes; enlarge it to ${size}`);
}

/**
 * Grows the file system if the PV is larger than the PVC's status shows, and updates that status.
 * @param device undefined for a directory or a raw block volume, which have nothing to grow
 */
export async function expandLocalVolume(
  target: VolumeTarget,
  device: string | undefined,
): Promise<void> {
  const { pod, host, path, readOnly = false } = target;
  await expandIfNeeded(target, {
    state: {},
    readOnly,
    async grow({ metadata, spec }, size) {
      if (device === undefined) return;
      try {
        await growFileSystem(spec.local!.fsType || "ext4", device, path, size);
      } catch (error) {
        const why = errorMessage(error);
        const message = `NodeExpandVolume.NodeExpandVolume failed for volume ${JSON.stringify(metadata.name)} : ${why}`;
        host.csi.event({ pod }, "Warning", "VolumeResizeFailed", message);
        // As a driver's error, it becomes the PVC's condition, and the next period tries again.
        throw new RpcError(Code.Internal, why);
      }
    },
  });
}
