// NFS volumes (upstream's pkg/volume/nfs).
import { isIPv6 } from "node:net";
import { which } from "../../platform/runtime/which.ts";
import { mountAt, mountOptionsOf } from "./mount-program.ts";
import { type MountPlugin, VolumeError } from "./plugin.ts";
import { fileSystemUsage } from "./usage.ts";

/**
 * Matches valid NFS server names. A leading dash is rejected, because mount.nfs would parse the
 * name as an option.
 */
const HOST = /^(\w[\w.-]*|\[[\da-fA-F:.]+\])$/;

export const nfs: MountPlugin<"nfs"> = {
  type: "nfs",
  dirName: "nfs",
  async setUp({ server, path: exported, readOnly }, { path, volume, readOnly: isClaimReadOnly }) {
    if (!isIPv6(server) && !HOST.test(server))
      throw new VolumeError(
        `invalid NFS server ${JSON.stringify(server)}: must be a host name or an IP address`,
      );
    if (!which("mount.nfs", "/sbin", "/usr/sbin"))
      throw new VolumeError("mount.nfs not found on this node: install nfs-common or nfs-utils");
    const options = [...mountOptionsOf(volume), ...(readOnly || isClaimReadOnly ? ["ro"] : [])];
    await mountAt(path, () => ({
      type: "nfs",
      source: `${isIPv6(server) ? `[${server}]` : server}:${exported}`,
      options,
    }));
  },
  usage: fileSystemUsage,
};
