// The CRI's ImageService over the image store.

import { KEEP_IMAGE_ANNOTATION, normalizeReference } from "../../api/rules/image-reference.ts";
import { type DiskUsage, diskUsage } from "../../platform/linux/disk-usage.ts";
import { type ImageFilter, ImageService } from "../../rpc/gen/cri/runtime_pb.ts";
import { type Service, service } from "../../rpc/model/service.ts";
import type { Containers } from "../container/containers.ts";
import { BUN_IMAGE } from "../images/bun.ts";
import { ensureBunImage } from "../images/ensure-bun.ts";
import { ImageNotFound, wrapPullError } from "../images/errors.ts";
import type { Puller } from "../images/registry.ts";
import type { ImageStore } from "../images/store.ts";
import * as layout from "../model/layout.ts";
import { addSystemImage, SYSTEM_IMAGE } from "../sandbox/system-image.ts";
import { inBatches } from "./batches.ts";
import { imageItem, verboseInfo } from "./convert.ts";

export interface ImageServiceOptions extends layout.RuntimePaths {
  images: ImageStore;
  containers: Containers;
  /** Loaded at the first pull. */
  puller: () => Promise<Puller>;
}

/** Milliseconds to cache disk usage. */
const USAGE_AGE = 10_000;

export function imageService(o: ImageServiceOptions): Service {
  const { images } = o;
  const usage = new Map<string, { at: number; value: Promise<DiskUsage> }>();

  const cachedDiskUsage = (path: string) => {
    const known = usage.get(path);
    if (known !== undefined && performance.now() - known.at < USAGE_AGE) return known.value;
    const value = diskUsage(path);
    usage.set(path, { at: performance.now(), value });
    return value;
  };

  const filesystem = (path: string, { bytes, inodes }: DiskUsage) => ({
    timestamp: BigInt(Date.now()) * 1_000_000n,
    fsId: { mountpoint: path },
    usedBytes: { value: BigInt(bytes) },
    inodesUsed: { value: BigInt(inodes) },
  });

  const list = (filter?: ImageFilter) => {
    const reference = filter?.image?.image ?? "";
    const found =
      reference === "" ? images.list() : [images.find(reference)].filter((i) => i !== undefined);
    const replacements = images.replacements();
    return found.map((i) => imageItem(i, images.config(i), replacements.get(i.id)));
  };

  return service(ImageService, {
    listImages: ({ filter }) => ({ images: list(filter) }),
    streamImages: ({ filter }) => inBatches(list(filter), (batch) => ({ images: batch })),

    async imageStatus({ image, verbose }) {
      const found = images.find(image?.image ?? "");
      if (found === undefined) return {};
      const config = images.config(found);
      // A build reads the directories that the verbose status names.
      if (verbose) await images.unpack(found.layers);
      return {
        image: imageItem(found, config),
        info: verboseInfo(verbose, "info", () => ({
          imageSpec: config,
          lowerDirs: images.lowerDirs(found),
        })),
      };
    },

    async pullImage({ image, auth, sandboxConfig }) {
      const name = image?.image ?? "";
      const known = images.find(name);
      // Built-in images are not in any registry.
      if (known?.pinned) return { imageRef: known.id };
      if (name === SYSTEM_IMAGE) return { imageRef: (await addSystemImage(images)).id };
      try {
        if (known === undefined && normalizeReference(name) === BUN_IMAGE) {
          const { id } = await ensureBunImage(images, () => o.containers.layersInUse());
          return { imageRef: id };
        }
        if (known !== undefined && image?.annotations[KEEP_IMAGE_ANNOTATION] === "true") {
          await images.keep(known);
          return { imageRef: known.id };
        }
        // No registry can resolve an ID, though it looks like the name "sha256" with a tag.
        if (known === undefined && /^sha256:[0-9a-f]{64}$/.test(name))
          throw new ImageNotFound("this node has no image with this ID: build or load it again");
        const puller = await o.puller();
        // Only a kubelet pulls for a pod.
        return { imageRef: (await puller.pull(name, auth, sandboxConfig === undefined)).id };
      } catch (error) {
        throw wrapPullError(name, error);
      }
    },

    async removeImage({ image }) {
      const found = images.find(image?.image ?? "");
      if (found !== undefined && !found.pinned)
        await images.remove(image!.image, o.containers.layersInUse());
      return {};
    },

    imageFsInfo: async () => ({
      imageFilesystems: images.usage().map((used) => filesystem(used.dir, used)),
      containerFilesystems: [
        filesystem(layout.containers(o), await cachedDiskUsage(layout.containers(o))),
      ],
    }),
  });
}
