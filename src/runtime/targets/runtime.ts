// Gives the CLI access to a node's images, in the embedded runtime or in containerd.

import { mkdirSync } from "node:fs";
import { struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import { KEEP_IMAGE_ANNOTATION, normalizeReference } from "../../api/rules/image-reference.ts";
import { tryLockFile } from "../../platform/file-lock.ts";
import { realPath } from "../../platform/real-path.ts";
import { connect, createClient } from "../../rpc/client.ts";
import { ImageService, RuntimeService } from "../../rpc/gen/cri/runtime_pb.ts";
import { Images } from "../../rpc/gen/kubun/runtime/images_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { filesOfDirs } from "../build/base-files.ts";
import { filesOfList } from "../build/file-list.ts";
import { missingImageError } from "../images/errors.ts";
import { type ImageConfig, imageConfig, originOf } from "../images/oci.ts";
import type { SharingOptions } from "../images/sharing.ts";
import type { ImageRecord } from "../images/store.ts";
import { hasAnyBundle } from "../model/bundles.ts";
import * as layout from "../model/layout.ts";
import { replacementOf, totalSize } from "../model/replaced-image.ts";
import { containerdImages, exclusiveSize } from "./containerd.ts";
import { exportRepacked } from "./export.ts";
import type { ImageTarget, Login } from "./target.ts";

const imageInfo = struct("images.verboseImageInfo", {
  imageSpec: imageConfig,
  lowerDirs: ["string"],
});

/** The timeout is long, for a big archive on a slow disk or a big image on a slow connection. */
const TIMEOUT = 3_600_000;

/**
 * Whether the image is one that each node builds for itself. containerd does not report these as
 * pinned.
 */
export const isBuiltIn = (name: string): boolean => /^kubun\.dev\/(bun|pause):/.test(name);

/**
 * A runtime behind a CRI socket: the embedded one, or containerd.
 * @param pathForRuntime returns the path by which the runtime opens a file of this process, without
 *   the file's symbolic links
 */
export async function remoteTarget(
  socket: string,
  pathForRuntime: (file: string) => string = realPath,
): Promise<ImageTarget> {
  const channel = connect({ unix: socket });
  try {
    const runtime = createClient(RuntimeService, channel);
    const { runtimeName } = await runtime.version({}, { timeout: 5000 });
    const cri = createClient(ImageService, channel);
    const inspect = async (name: string) => {
      const { image, info } = await cri.imageStatus({ image: { image: name }, verbose: true });
      return (
        image && {
          id: image.id,
          ...decodeReply<{ imageSpec: ImageConfig; lowerDirs?: string[] }>(
            info.info ?? "{}",
            imageInfo,
            { unknownFields: "keep" },
          ),
        }
      );
    };
    const unusedImages = async () => {
      const { images } = await cri.listImages({});
      const { containers } = await runtime.listContainers({});
      const used = new Set(containers.flatMap((c) => [c.imageId, c.imageRef]));
      return images.filter(
        (i) =>
          !i.pinned &&
          !i.repoTags.some(isBuiltIn) &&
          ![i.id, ...i.repoDigests].some((ref) => used.has(ref)),
      );
    };
    const common = {
      async find(name: string) {
        const image = await inspect(name);
        return (
          image && {
            id: image.id,
            origin: originOf(image.id, image.imageSpec),
            architecture: image.imageSpec.architecture,
          }
        );
      },
      unused: async () => (await unusedImages()).map(({ id }) => id),
      async list() {
        const { images } = await cri.listImages({});
        return images.map((i) => ({
          id: i.id,
          names: i.repoTags,
          size: Number(i.size),
          replaced: replacementOf(i.spec?.annotations),
        }));
      },
      async pull(name: string, login?: Login) {
        const { image } = await cri.imageStatus({ image: { image: name } });
        const isKubelets = image?.spec?.annotations[KEEP_IMAGE_ANNOTATION] === "false";
        if (image !== undefined && !isKubelets) return;
        const spec = { image: name, annotations: { [KEEP_IMAGE_ANNOTATION]: "true" } };
        try {
          await cri.pullImage({ image: spec, auth: login }, { timeout: TIMEOUT });
        } catch (error) {
          throw missingImageError(name, error);
        }
      },
      async remove(name: string) {
        const { image } = await cri.imageStatus({ image: { image: name } });
        if (image === undefined) return false;
        if (image.pinned) throw new Error(`${name} is part of kubun and can't be removed`);
        await cri.removeImage({ image: { image: name } });
        return true;
      },
      [Symbol.asyncDispose]: async () => channel.close(),
    };
    if (runtimeName === "kubun") {
      const images = createClient(Images, channel);
      return {
        ...common,
        replacedSize: async () => totalSize((await common.list()).map(({ replaced }) => replaced)),
        async layers() {
          const { images } = await cri.listImages({});
          const found = await Promise.all(images.flatMap((i) => (i.pinned ? [] : inspect(i.id))));
          return found.flatMap((image) => image?.imageSpec.rootfs.diff_ids ?? []);
        },
        async import(file, names) {
          // Resolve symlinks here: a node with a separate root directory would resolve an absolute
          // symlink inside that root.
          const path = pathForRuntime(file);
          try {
            const done = await images.import({ path, names: [...names] }, { timeout: TIMEOUT });
            return done.images.flatMap((i) => i.names);
          } catch (error) {
            if (!(error instanceof RpcError) || error.code !== Code.InvalidArgument) throw error;
            // Show the server's message without the gRPC status.
            throw new Error(error.message.replaceAll(path, file), { cause: error });
          }
        },
        async base(name) {
          const image = await inspect(name);
          if (image === undefined) throw missingImageError(name);
          const { imageSpec, lowerDirs } = image;
          if (lowerDirs === undefined) throw new Error(`the runtime reports no layers for ${name}`);
          if (process.getuid?.() === 0) return { config: imageSpec, files: filesOfDirs(lowerDirs) };
          const batches = await Array.fromAsync(images.listFiles({ image: name }));
          return { config: imageSpec, files: filesOfList(batches.flatMap(({ files }) => files)) };
        },
        async export(name, options) {
          const image = await inspect(name);
          if (image === undefined) throw missingImageError(name);
          async function* repack(index: number) {
            for await (const { data } of images.exportLayer({ image: image!.id, index }))
              yield data;
          }
          return exportRepacked(image.id, image.imageSpec, repack, options);
        },
        async transfers() {
          const { transfers } = await images.listTransfers({});
          return transfers.map(({ name, done, total }) => ({
            name,
            done: Number(done),
            total: Number(total),
          }));
        },
      };
    }
    /** containerd keeps no former names, so this counts the images that have neither tag nor digest. */
    const replacedSize = async (): Promise<number> => {
      const { images } = await cri.listImages({});
      const nameless = images.filter((i) => i.repoTags.length + i.repoDigests.length === 0);
      if (nameless.length === 0) return 0;
      const layersOf = (some: typeof images): Promise<string[][]> =>
        Promise.all(
          some.map(async ({ id }) => (await inspect(id))?.imageSpec.rootfs.diff_ids ?? []),
        );
      const named = images.filter((image) => !nameless.includes(image));
      return await exclusiveSize(socket, await layersOf(nameless), await layersOf(named));
    };
    if (runtimeName === "containerd")
      return {
        ...common,
        ...containerdImages(socket),
        replacedSize,
        layers: async () => undefined,
      };
    throw new Error(
      `images can't be imported into ${runtimeName}: use the tools that come with it`,
    );
  } catch (error) {
    await channel.close();
    throw error;
  }
}

/** Opens the embedded runtime's image store directly. @throws Error if the runtime is running. */
export async function localTarget(root: string, sharing?: SharingOptions): Promise<ImageTarget> {
  mkdirSync(root, { recursive: true, mode: 0o711 });
  const lock = tryLockFile(layout.lockFile({ root, runDir: "" }));
  if (!lock) throw new Error(`a runtime that doesn't answer has ${root} open`);
  const [{ ImageStore }, { importArchive }] = await Promise.all([
    import("../images/store.ts"),
    import("../images/archive.ts"),
  ]);
  const store = new ImageStore(layout.images({ root, runDir: "" }), sharing);
  const remove = async (name: string) => {
    // Containers of a stopped runtime may still use the image's layers.
    if (hasAnyBundle({ root, runDir: "" }))
      throw new Error(
        "images can be removed only while the cluster runs, or after it was stopped cleanly",
      );
    return await store.remove(name);
  };
  async function unpacked(name: string): Promise<ImageRecord> {
    let image = store.find(name);
    if (image === undefined) throw missingImageError(name);
    if (image.deferred && !image.layers.every((layer) => store.hasLayer(layer))) {
      // Another version of kubun may have listed the image, and only this one's Bun is at hand.
      const { ensureBunImage } = await import("../images/ensure-bun.ts");
      image = await ensureBunImage(store, () => new Set());
      await store.unpack(image.layers);
    }
    return image;
  }
  return {
    import: async (file, names) => (await importArchive(store, file, names)).flatMap((i) => i.tags),
    layers: async () => store.list().flatMap((image) => store.config(image).rootfs.diff_ids),
    replacedSize: async () => totalSize([...store.replacements().values()]),
    async list() {
      const replacements = store.replacements();
      return store
        .list()
        .map(({ id, tags, size }) => ({ id, names: tags, size, replaced: replacements.get(id) }));
    },
    async remove(name) {
      const image = store.find(name);
      if (image === undefined) return false;
      if (image.pinned) throw new Error(`${name} is part of kubun and can't be removed`);
      return await remove(name);
    },
    async pull(name, login) {
      const present = store.find(name);
      if (present?.pulledByKubelet) await store.keep(present);
      if (present !== undefined) return void (await unpacked(name));
      // The runtime adds this image when it starts, and no registry has it.
      const { BUN_IMAGE } = await import("../images/bun.ts");
      const { ensureBunImage } = await import("../images/ensure-bun.ts");
      if (normalizeReference(name) === BUN_IMAGE)
        return void (await ensureBunImage(store, () => new Set()));
      const { Puller } = await import("../images/registry.ts");
      try {
        await new Puller(store).pull(name, login && { ...login, auth: "" }, true);
      } catch (error) {
        throw missingImageError(name, error);
      }
    },
    async base(name) {
      const image = await unpacked(name);
      return { config: store.config(image), files: filesOfDirs(store.lowerDirs(image)) };
    },
    async export(name, options) {
      const image = await unpacked(name);
      const { repackLayer } = await import("../build/repack.ts");
      const repack = (index: number) =>
        repackLayer(store.lowerDirs({ layers: [image.layers[index]!] })[0]!);
      return exportRepacked(image.id, store.config(image), repack, options);
    },
    async find(name) {
      const image = store.find(name);
      return (
        image && {
          id: image.id,
          origin: originOf(image.id, store.config(image)),
          architecture: store.config(image).architecture,
        }
      );
    },
    unused: async () => store.list().flatMap(({ id, pinned }) => (pinned ? [] : id)),
    transfers: async () => store.transfers.list(),
    async [Symbol.asyncDispose]() {
      await store.waitForSync();
      store.close();
      lock[Symbol.dispose]();
    },
  };
}
