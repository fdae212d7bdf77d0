// Image volumes (KEP-4639). Each is mounted in the container's directory and removed with it.
import { mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import type { ContainerConfig, Mount } from "../../rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { resolveInside } from "../images/layer.ts";
import type { ImageRecord, ImageStore } from "../images/store.ts";
import { mountRootfs, type UserNamespace } from "./rootfs.ts";

const mountsDir = (dir: string) => join(dir, "images");

const isImage = (mount: Mount) => (mount.image?.image ?? "") !== "";

/** Resolves the images of a container's image volumes. Throws NotFound if one is not present. */
export function imagesOf(config: ContainerConfig, images: ImageStore): Map<Mount, ImageRecord> {
  return new Map(
    config.mounts.filter(isImage).map((mount) => {
      const found = images.find(mount.image!.image);
      if (!found)
        throw new RpcError(
          Code.NotFound,
          `failed to mount image volume: image ${JSON.stringify(mount.image!.image)} not found`,
        );
      return [mount, found];
    }),
  );
}

/** Mounts the images and points the container's mounts at them. */
export function mountImages(
  dir: string,
  found: ReadonlyMap<Mount, ImageRecord>,
  images: ImageStore,
  users?: UserNamespace,
): void {
  for (const [index, [mount, image]] of [...found].entries()) {
    const mountDir = join(mountsDir(dir), String(index));
    mkdirSync(mountDir, { recursive: true, mode: 0o711 });
    const root = mountRootfs(mountDir, images.lowerDirs(image), users);
    mount.hostPath = resolveInside(root, mount.imageSubPath);
    mount.readonly = true;
    if (!statSync(mount.hostPath, { throwIfNoEntry: false }))
      throw new RpcError(
        Code.Unknown,
        `failed to mount image volume: ${JSON.stringify(mount.imageSubPath)} is not in ${mount.image!.image}`,
      );
  }
}

export const unmountImages = (dir: string): void => void detachAllUnder(mountsDir(dir));
