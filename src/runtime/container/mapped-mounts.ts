// ID-mapped mounts for containers in a user namespace.
import { mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { mountIdMapped } from "../../platform/linux/user-namespace.ts";
import type { Mount } from "../../rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";

const mountsDir = (dir: string) => join(dir, "mapped");

/**
 * Creates the requested ID-mapped mounts in the container's directory, and returns mounts that
 * point to them. The originals stay unchanged, because the kubelet reads the termination message
 * after these are unmounted.
 */
export function mapMounts(
  dir: string,
  mounts: readonly Mount[],
  userNamespace: string | undefined,
): Mount[] {
  return mounts.map((mount, index) => {
    if (mount.uidMappings.length === 0) return mount;
    const path = JSON.stringify(mount.containerPath);
    if (userNamespace === undefined)
      throw new RpcError(
        Code.InvalidArgument,
        `mount ${path} has ID mappings, but its pod has no user namespace`,
      );
    const target = join(mountsDir(dir), String(index));
    mkdirSync(mountsDir(dir), { recursive: true, mode: 0o711 });
    if (statSync(mount.hostPath).isDirectory()) mkdirSync(target);
    else writeFileSync(target, "");
    try {
      mountIdMapped(mount.hostPath, target, userNamespace);
    } catch (error) {
      const text = `the file system of ${mount.hostPath} does not support the ID-mapped mounts that \`hostUsers: false\` requires (mount ${path})`;
      throw new RpcError(Code.Unknown, text, { cause: error });
    }
    return { ...mount, hostPath: target };
  });
}

export const unmapMounts = (dir: string): void => void detachAllUnder(mountsDir(dir));
