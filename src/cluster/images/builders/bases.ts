// Where base images come from. The order is the same for every builder: the cluster, the user's
// Docker or Podman, and then the registry.

import { createWriteStream, mkdtempSync, statSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { decodeManifest } from "../../../api/codec/image-manifest.ts";
import { MediaType } from "../../../api/rules/image-manifest.ts";
import { normalizeReference, parseReference } from "../../../api/rules/image-reference.ts";
import { which } from "../../../platform/runtime/which.ts";
import type { BaseImage, ExportedImage } from "../../../runtime/build/archive.ts";
import { hostPlatform } from "../../../runtime/build/arguments.ts";
import { filesOfTars } from "../../../runtime/build/base-files.ts";
import { Unsupported } from "../../../runtime/build/dockerfile.ts";
import { type NewFile, rootOwner } from "../../../runtime/build/image-root.ts";
import { filesOf, writeLayer } from "../../../runtime/build/layer.ts";
import { readArchive } from "../../../runtime/images/archive.ts";
import { BUN_IMAGE, bunFingerprint, writeBunRoot } from "../../../runtime/images/bun.ts";
import { toByteString } from "../../../runtime/images/bytes.ts";
import { compressionOfFile } from "../../../runtime/images/compression.ts";
import { architecture, isManifest, parseConfig } from "../../../runtime/images/oci.ts";
import { isConfigured, isLoopback } from "../../../runtime/images/registry-hosts.ts";
import { isBuiltIn } from "../../../runtime/targets/runtime.ts";
import type { ClusterImages } from "../nodes.ts";
import type { LocalImage } from "./builder.ts";
import { type Engine, type EngineImage, enginePrograms, engines, inspectImage } from "./engines.ts";

export interface BaseSources {
  /** Opens the cluster's nodes. Undefined if the build needs no cluster, and there is none. */
  cluster(): Promise<ClusterImages | undefined>;
  /** Shows the progress of an image pull. */
  showPullProgress<T>(name: string, nodes: ClusterImages, pull: Promise<T>): Promise<T>;
  scratch: string;
}

const ACCESS_DENIED = /\b40[13]\b|access denied|authoriz/i;

/**
 * Whether an image matches a platform such as "linux/arm64". As in Docker, any architecture matches
 * if no platform was requested.
 */
const matchesPlatform = (found: string | undefined, platform: string): boolean =>
  platform === hostPlatform || found === platform.split("/")[1];

async function exportFromEngine(
  { program, id }: EngineImage,
  scratch: string,
): Promise<ExportedImage> {
  const dir = mkdtempSync(join(scratch, "saved-"));
  await pipeline(program.stream("save", id), createWriteStream(`${dir}.tar`));
  const { image, layers } = (await readArchive(`${dir}.tar`, dir, ["base"]))[0]!;
  const manifest = image.manifestBytes ? decodeManifest(image.manifestBytes) : {};
  const digests = isManifest(manifest)
    ? manifest.layers.map(({ digest }) => digest)
    : image.config.rootfs.diff_ids;
  return {
    configBytes: image.configBytes!,
    layers: layers.map((file, i) => {
      if (file === undefined) throw new Error(`${program.name} lacks a layer of the image ${id}`);
      const mediaType = [MediaType.layer, compressionOfFile(file) ?? []].flat().join("+");
      return { digest: digests[i]!, size: statSync(file).size, file, mediaType };
    }),
  };
}

async function findInEngine(
  name: string,
  platform: string,
  scratch: string,
): Promise<LocalImage | undefined> {
  const image = await inspectImage(name, enginePrograms());
  if ("problems" in image || !matchesPlatform(image.architecture, platform)) return undefined;
  // Engines also match by ID, and Podman matches the same name in any registry. Podman names a
  // local build of app:1 localhost/app:1.
  const isSameName = (tag: string) =>
    [tag, tag.replace(/^localhost\//, "")]
      .map(normalizeReference)
      .includes(normalizeReference(name));
  if (!name.includes("@") && !image.tags.some(isSameName)) return undefined;
  return {
    id: image.id,
    storedIn: image.program.name as Engine,
    export: () => exportFromEngine(image, scratch),
  };
}

async function findInCluster(
  name: string,
  platform: string,
  { cluster, scratch }: BaseSources,
): Promise<LocalImage | undefined> {
  const nodes = await cluster();
  if (!nodes && normalizeReference(name) === BUN_IMAGE && platform === hostPlatform)
    return bunImage(scratch);
  const found = await nodes?.find(normalizeReference(name));
  if (found === undefined || !matchesPlatform(found.architecture, platform)) return undefined;
  return {
    id: found.id,
    storedIn: "cluster",
    export: () => nodes!.export(normalizeReference(name), { dir: scratch }),
  };
}

/** Without a cluster, the Bun image is written as a node would write it. */
function bunImage(scratch: string): LocalImage {
  return {
    id: bunFingerprint(),
    storedIn: "kubun",
    async export() {
      const root = mkdtempSync(join(scratch, "bun-"));
      const { config } = writeBunRoot(root);
      const files = filesOf(toByteString(root)).map(([path, file]): [string, NewFile] => [
        path,
        { ...file, ...rootOwner, mtime: 0n },
      ]);
      const layer = writeLayer(`${root}.tar`, files);
      const rootfs = { type: "layers", diff_ids: [layer.digest] };
      return {
        configBytes: Buffer.from(JSON.stringify({ architecture, os: "linux", config, rootfs })),
        layers: [{ ...layer, mediaType: MediaType.layer }],
      };
    },
  };
}

const findLocally = async (
  name: string,
  platform: string,
  sources: BaseSources,
): Promise<LocalImage | undefined> =>
  (await findInCluster(name, platform, sources)) ??
  (await findInEngine(name, platform, sources.scratch));

/**
 * Finds a base image for Docker, Podman or Buildah. Returns undefined if the builder must pull it
 * with the user's credentials.
 */
export async function findBase(
  name: string,
  platform: string,
  sources: BaseSources,
): Promise<LocalImage | undefined> {
  const [found, nodes] = [await findLocally(name, platform, sources), await sources.cluster()];
  const { domain } = parseReference(name);
  // The builder knows nothing of the nodes' mirrors, and its localhost may not be the machine's.
  const needsNodePull =
    isBuiltIn(normalizeReference(name)) || isLoopback(domain) || isConfigured(domain);
  if (found !== undefined || nodes === undefined || !needsNodePull || platform !== hostPlatform)
    return found;
  const pulled = sources.showPullProgress(name, nodes, nodes.pullBase(name));
  // If this pull fails, the builder tries again and reports the error.
  return pulled.then(
    () => findInCluster(name, platform, sources),
    () => undefined,
  );
}

/**
 * Opens a base image for the built-in builder. The nodes pull it if necessary.
 * @param isForArchive whether the result needs the base's layers even if every node has them
 * @throws Unsupported if only another builder may be able to pull the image
 */
export async function openBase(
  name: string,
  sources: BaseSources,
  isForArchive: boolean,
): Promise<BaseImage> {
  const [found, nodes] = [await findLocally(name, hostPlatform, sources), await sources.cluster()];
  if (found !== undefined && found.storedIn !== "cluster") {
    const { configBytes, layers } = await found.export();
    return {
      config: parseConfig(configBytes),
      layers,
      files: await filesOfTars(layers.map(({ file }) => file)),
    };
  }
  if (nodes === undefined)
    throw new Unsupported(
      `the built-in builder needs a running cluster to pull ${name}: start one with 'kubun up'`,
    );
  const isOnAllNodes = await sources
    .showPullProgress(name, nodes, nodes.pullBase(name))
    .catch((error: Error) => {
      const mayHaveLogin =
        ACCESS_DENIED.test(error.message) &&
        [...engines, "buildah"].some((program) => which(program));
      throw mayHaveLogin ? new Unsupported(error.message, { cause: error }) : error;
    });
  const base = await nodes.base(name, sources.scratch);
  if (base.layers !== undefined || (isOnAllNodes && !isForArchive)) return base;
  const { configBytes, layers } = await nodes.export(name, { dir: sources.scratch });
  return { ...base, config: parseConfig(configBytes), layers };
}
