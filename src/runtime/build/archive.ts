// Writes a built image as an OCI layout in a tar (image-spec, image-layout.md).

import { createReadStream } from "node:fs";
import { type FileHandle, writeFile } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { digestOf, type Index, type Manifest, MediaType } from "../../api/rules/image-manifest.ts";
import { normalizeReference } from "../../api/rules/image-reference.ts";
import { MIB } from "../../platform/byte-size.ts";
import { blobName } from "../images/archive.ts";
import { toByteString } from "../images/bytes.ts";
import { architecture, type ImageConfig } from "../images/oci.ts";
import type { ImageFiles } from "./image-root.ts";
import type { BuiltLayer } from "./layer.ts";
import { TarFile } from "./tar-file.ts";

export interface LayerFile<File = string> {
  digest: string;
  size: number;
  file: File;
  mediaType: string;
}

/** An image as its config and layer blob files, independent of any runtime's image store. */
export interface ExportedImage<File = string> {
  configBytes: Uint8Array;
  /** Ordered from the base layer to the top layer. */
  layers: readonly LayerFile<File>[];
}

/** A base image. */
export interface BaseImage {
  config: ImageConfig;
  /**
   * The base image's layer blobs. Omitted if the runtime that will import the built image already
   * has these layers.
   */
  layers?: readonly LayerFile[];
  /** The base image's files; empty if absent. */
  files?: ImageFiles;
}

export interface BuiltImage {
  /** An OCI layout in a tar. */
  archive: string;
  id: string;
  /** Its files, with those of the base. */
  files?: Pick<ImageFiles, "find"> | undefined;
}

function indexOf(manifest: Uint8Array, name: string): Index {
  const full = normalizeReference(name);
  return {
    schemaVersion: 2,
    mediaType: MediaType.index,
    manifests: [
      {
        mediaType: MediaType.manifest,
        digest: digestOf(manifest),
        size: manifest.length,
        platform: { os: "linux", architecture },
        annotations: {
          "io.containerd.image.name": full,
          "org.opencontainers.image.ref.name": full.slice(full.lastIndexOf(":") + 1),
        },
      },
    ],
  };
}

/** The OCI manifest of an image. */
export function manifestOf({ configBytes, layers }: ExportedImage<string | undefined>): Buffer {
  const manifest: Manifest = {
    schemaVersion: 2,
    mediaType: MediaType.manifest,
    config: {
      mediaType: MediaType.config,
      digest: digestOf(configBytes),
      size: configBytes.length,
    },
    layers: layers.map(({ digest, size, mediaType }) => ({ mediaType, digest, size })),
  };
  return Buffer.from(JSON.stringify(manifest));
}

/** Writes an image archive with the newly built `layers` on top of the base image's layers. */
export function writeImage(
  archive: string,
  name: string,
  config: ImageConfig,
  base: BaseImage,
  layers: readonly BuiltLayer<string | undefined>[],
): BuiltImage {
  // Layers that the importing runtime already has are referenced by digest only.
  const baseLayers =
    base.layers ??
    base.config.rootfs.diff_ids.map((digest) => ({
      digest,
      size: 0,
      file: undefined,
      mediaType: MediaType.layer,
    }));
  const all = [...baseLayers, ...layers.map((l) => ({ ...l, mediaType: MediaType.layer }))];
  return writeArchive(archive, name, {
    configBytes: Buffer.from(JSON.stringify(config)),
    layers: all,
  });
}

export function writeArchive(
  archive: string,
  name: string,
  image: ExportedImage<string | undefined>,
): BuiltImage {
  const { configBytes, layers } = image;
  const manifestBytes = manifestOf(image);
  using tar = new TarFile(archive);
  const put = (path: string, content: string | Uint8Array) =>
    tar.add({ name: path, type: "file" }, Buffer.from(content as Uint8Array));
  put("oci-layout", JSON.stringify({ imageLayoutVersion: "1.0.0" }));
  put("index.json", JSON.stringify(indexOf(manifestBytes, name)));
  for (const bytes of [manifestBytes, configBytes]) put(blobName(digestOf(bytes)), bytes);
  const seen = new Set<string>();
  for (const { digest, size, file } of layers) {
    if (file === undefined || seen.has(digest)) continue;
    seen.add(digest);
    tar.addFile({ name: blobName(digest), type: "file" }, toByteString(file), size);
  }
  tar.finish();
  return { archive, id: digestOf(configBytes) };
}

/**
 * Copies an archive to a file, gzipped if the file name ends in .gz or .tgz.
 * @param output is written in place of the file, and stays open
 */
export async function saveArchive(
  archive: string,
  file: string,
  output: FileHandle | string = file,
): Promise<void> {
  const source = createReadStream(archive, { highWaterMark: MIB });
  const write = (content: AsyncIterable<Uint8Array>): Promise<void> => writeFile(output, content);
  if (/\.(gz|tgz)$/.test(file)) await pipeline(source, createGzip(), write);
  else await write(source);
}
