// Imports image archives: an OCI layout or what `docker save` writes, as a
// plain or compressed tar or, for a layout, as a directory.

import { lstatSync, statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { struct } from "../../api/codec/go-types.ts";
import { decodeManifest } from "../../api/codec/image-manifest.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import { type Descriptor, digestOf, type Manifest } from "../../api/rules/image-manifest.ts";
import { normalizeReference, parseReference } from "../../api/rules/image-reference.ts";
import { errorMessage } from "../../platform/errors.ts";
import type { LayerSource } from "./add-layers.ts";
import {
  type ArchiveFiles,
  type Extent,
  filesInDirectory,
  filesInTar,
  readExtent,
  unpackArchive,
} from "./archive-files.ts";
import { compressionOfFile } from "./compression.ts";
import type { LayerLease } from "./layer-store.ts";
import {
  digestHex,
  type ImageConfig,
  isIndex,
  isManifest,
  isSha256,
  MAX_CONFIG,
  MAX_INDEX_DEPTH,
  MAX_MANIFEST,
  parseConfig,
} from "./oci.ts";
import { noMatchingPlatform, selectPlatformManifest } from "./platforms.ts";
import type { ImageRecord, ImageStore, NewImage } from "./store.ts";
import { runInThread } from "./threads.ts";

interface DockerEntry {
  Config: string;
  RepoTags: string[] | null;
  Layers: string[];
}

class Archive {
  /** Returns undefined if the archive lacks the file. */
  readonly find: ArchiveFiles;

  constructor(files: ArchiveFiles) {
    this.find = files;
  }

  has(name: string): boolean {
    return this.find(name) !== undefined;
  }

  json<T>(name: string, decode: (bytes: Uint8Array) => T): T {
    const bytes = this.#read(name, MAX_MANIFEST);
    try {
      return decode(bytes);
    } catch (error) {
      throw new Error(`${name} in the archive is not valid JSON: ${errorMessage(error)}`, {
        cause: error,
      });
    }
  }

  /** A file's bytes, checked against its digest if it has one. For manifests and configs. */
  bytes(name: string, limit: number, digest?: string): Buffer {
    const bytes = this.#read(name, limit);
    if (digest !== undefined && digestOf(bytes) !== digest)
      throw new Error(`${name} in the archive is corrupt: its digest is ${digestOf(bytes)}`);
    return bytes;
  }

  #read(name: string, limit: number): Buffer {
    const extent = this.find(name);
    if (extent === undefined) throw new Error(`the archive has no ${name}`);
    if (extent.size > limit)
      throw new Error(`${name} in the archive is larger than ${limit >> 20} MiB`);
    return readExtent(extent);
  }
}

/** An image of an archive before its layers are unpacked. */
export interface ArchivedImage<Layer = string> {
  image: NewImage;
  /**
   * The layer tars, base layer first; by default their paths. An entry is undefined if the archive
   * lacks that layer.
   */
  layers: (Layer | undefined)[];
}

export const blobName = (digest: string) => `blobs/sha256/${digestHex(digest)}`;

function nameOf(descriptor: Descriptor): string | undefined {
  const a = descriptor.annotations ?? {};
  const full = a["io.containerd.image.name"];
  if (full !== undefined) return full;
  const ref = a["org.opencontainers.image.ref.name"];
  // A tag without a repository is not an image name.
  return ref !== undefined && /[/:]/.test(ref) ? ref : undefined;
}

function toArchivedImage(
  configBytes: Buffer,
  layers: (Extent | undefined)[],
  names: readonly string[],
  manifests: Pick<NewImage, "manifestBytes" | "indexDigest"> = {},
): ArchivedImage<Extent> {
  const config = parseConfig(configBytes);
  const count = config.rootfs.diff_ids.length;
  if (count !== layers.length)
    throw new Error(
      `an image in the archive has ${layers.length} layers, but its config lists ${count}`,
    );
  if (names.length === 0)
    throw new Error(
      "the image in the archive has no name; save it by its name, or name it with -t of 'kubun image import'",
    );
  for (const name of names) parseReference(name);
  return { image: { config, configBytes, ...manifests, names }, layers };
}

function resolveManifest(
  archive: Archive,
  descriptor: Descriptor,
  depth = 0,
): { manifest: Manifest; bytes: Buffer } {
  if (depth > MAX_INDEX_DEPTH)
    throw new Error(`the archive has indexes within indexes more than ${MAX_INDEX_DEPTH} deep`);
  const bytes = archive.bytes(blobName(descriptor.digest), MAX_MANIFEST, descriptor.digest);
  const value = decodeManifest(bytes);
  if (isManifest(value)) return { manifest: value, bytes };
  if (!isIndex(value))
    throw new Error(`${descriptor.digest} in the archive is neither a manifest nor an index`);
  // `docker save` keeps the whole index, but only the manifests of the platforms that were pulled.
  const present = value.manifests.filter(
    ({ digest }) => isSha256(digest) && archive.has(blobName(digest)),
  );
  const chosen = selectPlatformManifest({ manifests: present }) ?? selectPlatformManifest(value);
  if (chosen === undefined) throw new Error(noMatchingPlatform(value));
  return resolveManifest(archive, chosen, depth + 1);
}

function manifestsIn(archive: Archive): Descriptor[] {
  const index = archive.json("index.json", decodeManifest);
  return isIndex(index) ? index.manifests : [];
}

const namedManifests = (archive: Archive) =>
  manifestsIn(archive).filter((m) => nameOf(m) !== undefined);

function readOciLayout(archive: Archive, names: readonly string[]): ArchivedImage<Extent>[] {
  const all = manifestsIn(archive);
  // Unnamed entries may be metadata, such as attestations.
  const named = namedManifests(archive);
  // Index entries with the same name are variants of one image for different platforms.
  const groups = named.length > 0 ? [...Map.groupBy(named, nameOf).values()] : [all];
  const entries = groups.map((manifests) => selectPlatformManifest({ manifests }) ?? manifests[0]);
  return entries.map((entry) => {
    if (entry === undefined) throw new Error("the archive's index is empty");
    const { manifest, bytes } = resolveManifest(archive, entry);
    const config = archive.bytes(
      blobName(manifest.config.digest),
      MAX_CONFIG,
      manifest.config.digest,
    );
    const annotatedName = nameOf(entry);
    const layers = manifest.layers.map((layer) => archive.find(blobName(layer.digest)));
    const manifests = {
      manifestBytes: bytes,
      indexDigest: entry.digest === digestOf(bytes) ? undefined : entry.digest,
    };
    return toArchivedImage(
      config,
      layers,
      names.length > 0 || annotatedName === undefined ? names : [annotatedName],
      manifests,
    );
  });
}

const dockerEntry = struct("archive.manifestDotJSON", {
  Config: "string",
  RepoTags: ["string"],
  Layers: ["string"],
});

function readDockerArchive(archive: Archive, names: readonly string[]): ArchivedImage<Extent>[] {
  const entries = archive.json("manifest.json", (bytes) =>
    decodeReply<Partial<DockerEntry>[]>(bytes, [dockerEntry]),
  );
  if (entries.length === 0) throw new Error("manifest.json in the archive lists no images");
  return entries.map((entry) => {
    if (entry.Config === undefined)
      throw new Error("manifest.json in the archive has an entry without a Config");
    const layers = (entry.Layers ?? []).map((layer) => archive.find(layer));
    return toArchivedImage(
      archive.bytes(entry.Config, MAX_CONFIG),
      layers,
      names.length > 0 ? names : (entry.RepoTags ?? []),
    );
  });
}

function readImages(archive: Archive, names: readonly string[]): ArchivedImage<Extent>[] {
  const [isLayout, isDocker] = [archive.has("index.json"), archive.has("manifest.json")];
  if (!isLayout && !isDocker)
    throw new Error(
      "it is neither an OCI layout nor a docker archive: it has no index.json and no manifest.json",
    );
  // Docker writes both index.json and manifest.json, and for some images only manifest.json has the
  // names.
  const isNamed = names.length > 0 || !isDocker || (isLayout && namedManifests(archive).length > 0);
  const images =
    isLayout && isNamed ? readOciLayout(archive, names) : readDockerArchive(archive, names);
  const count = new Set(images.map(({ image }) => digestOf(image.configBytes!))).size;
  if (names.length > 0 && count > 1)
    throw new Error(`-t needs an archive with one image, but this one has ${count}`);
  return images;
}

/** A layer that is read in place. @param onProgress gets the number of bytes that are done */
export function extentSource(
  { file, start, size }: Extent,
  onProgress: (bytes: number) => void,
): LayerSource {
  return {
    open: () => ({
      file,
      start,
      async bytesAfter(offset) {
        onProgress(offset);
        return size - offset;
      },
      waitForEnd: async () => {},
      [Symbol.asyncDispose]: async () => {},
    }),
    onShared: () => onProgress(size),
  };
}

async function importAll(
  store: ImageStore,
  images: readonly ArchivedImage<Extent>[],
  lease: LayerLease,
): Promise<ImageRecord[]> {
  const ready: NewImage[] = [];
  for (const { image, layers } of images) {
    const diffIds = image.config.rootfs.diff_ids;
    const progress = new Map<number, number>();
    const sources = layers.map(
      (extent, i) => extent && extentSource(extent, (bytes) => progress.set(i, bytes)),
    );
    const missing = store.missingLayerIndexes(diffIds);
    const total = missing.reduce((bytes, i) => bytes + (layers[i]?.size ?? 0), 0);
    const done = () => missing.reduce((bytes, i) => bytes + (progress.get(i) ?? 0), 0);
    using _tracked = store.transfers.track(() => ({ name: image.names[0]!, done: done(), total }));
    ready.push({ ...image, layers: await store.addLayers(diffIds, sources, lease) });
  }
  // Add the images last, so that a corrupt archive imports nothing.
  return Promise.all(
    ready.map(async (image) => ({
      ...(await store.add(image)),
      tags: image.names.map(normalizeReference),
    })),
  );
}

/**
 * Lists the images of an archive, extracting it unless it is a directory. `names` overrides their
 * names.
 * @throws Error if the archive is invalid.
 */
export async function readArchive(
  file: string,
  directory: string,
  names: readonly string[],
): Promise<ArchivedImage[]> {
  const files = statSync(file).isDirectory()
    ? filesInDirectory(file)
    : filesInDirectory(directory, await unpackArchive(file, directory));
  return readImages(new Archive(files), names).map(({ image, layers }) => ({
    image,
    layers: layers.map((extent) => extent?.file),
  }));
}

/**
 * Reads a plain tar in place, so that layers which the cluster has are never read. A compressed one
 * is extracted to `directory`.
 */
async function openArchive(file: string, directory: string): Promise<ArchiveFiles> {
  const stats = statSync(file);
  if (stats.isDirectory()) return filesInDirectory(file);
  const inPlace =
    stats.isFile() && compressionOfFile(file) === undefined ? await filesInTar(file) : undefined;
  return inPlace ?? filesInDirectory(directory, await runInThread("extract", { file, directory }));
}

/** Describes an archive's first image. `directory` is for extracting a compressed archive. */
export async function inspectArchive(
  file: string,
  directory: string,
): Promise<{ id: string; config: ImageConfig }> {
  const [first] = readImages(new Archive(await openArchive(file, directory)), ["image"]);
  return { id: digestOf(first!.image.configBytes!), config: first!.image.config };
}

/**
 * Imports all images of an archive, or none, and returns their records. `names` overrides their
 * names.
 * @throws Error if the archive is invalid.
 */
export async function importArchive(
  store: ImageStore,
  file: string,
  names: readonly string[] = [],
): Promise<ImageRecord[]> {
  if (lstatSync(file, { throwIfNoEntry: false }) === undefined)
    throw new Error(`${file}: no such file`);
  const work = store.makeTempDir();
  const lease = store.lease();
  try {
    return await importAll(
      store,
      readImages(new Archive(await openArchive(file, work)), names),
      lease,
    );
  } catch (error) {
    throw new Error(`${file} can't be imported: ${errorMessage(error)}`, { cause: error });
  } finally {
    await store.releaseAndPrune(lease);
    await rm(work, { recursive: true, force: true });
  }
}
