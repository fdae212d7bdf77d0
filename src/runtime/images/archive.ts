// Imports image archives: an OCI layout or what `docker save` writes, as a
// plain or compressed tar or, for a layout, as a directory.
import {
  closeSync,
  createReadStream,
  existsSync,
  lstatSync,
  mkdirSync,
  openSync,
  type ReadStream,
  readFileSync,
  statSync,
  writeSync,
} from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import { type Descriptor, digestOf, type Manifest } from "../../api/rules/image-manifest.ts";
import { normalizeReference, parseReference } from "../../api/rules/image-reference.ts";
import { errorMessage } from "../model/errors.ts";
import { bytesOf } from "./bytes.ts";
import { decompressed } from "./compression.ts";
import { resolveInside } from "./layer.ts";
import { areStrings, digestHex, isIndex, isManifest, isSha256, MAX_CONFIG, MAX_INDEX_DEPTH, MAX_MANIFEST, parseConfig } from "./oci.ts";
import { noMatchingPlatform, selectPlatformManifest } from "./platforms.ts";
import type { ImageRecord, ImageStore, LayerLease, NewImage } from "./store.ts";
import { type TarEntry, tarEntries } from "./tar-reader.ts";

interface DockerEntry {
  Config: string;
  RepoTags: string[] | null;
  Layers: string[];
}

/** Returns an entry's normalized path in the archive; "" for the root. */
const nameIn = (name: string): string => posix.normalize(`/${bytesOf(name).toString()}`).replace(/^\/|\/$/g, "");

async function writeFile(path: string, entry: TarEntry): Promise<void> {
  mkdirSync(dirname(path), { recursive: true });
  const fd = openSync(path, "w");
  try {
    for await (const { at, bytes } of entry.content())
      for (let done = 0; done < bytes.length; ) done += writeSync(fd, bytes, done, bytes.length - done, at + done);
  } finally {
    closeSync(fd);
  }
}

/** Extracts the archive's regular files. Links, which Docker's legacy layout uses, become aliases of their targets. */
export async function unpackArchive(file: string, directory: string): Promise<Map<string, string>> {
  const links = new Map<string, string>();
  for await (const entry of tarEntries(await decompressed(createReadStream(file)))) {
    const name = nameIn(entry.name);
    if (entry.type === "file") await writeFile(join(directory, name), entry);
    if (entry.type === "symlink") links.set(name, nameIn(join(dirname(name), bytesOf(entry.linkname).toString())));
    if (entry.type === "link") links.set(name, nameIn(entry.linkname));
  }
  return links;
}

class Archive {
  readonly #dir: string;
  readonly #links: ReadonlyMap<string, string>;

  constructor(directory: string, links: ReadonlyMap<string, string>) {
    this.#dir = directory;
    this.#links = links;
  }

  has(name: string): boolean {
    return existsSync(this.#path(name));
  }

  json(name: string): unknown {
    const text = this.#read(name, MAX_MANIFEST).toString();
    try {
      return JSON.parse(text);
    } catch (error) {
      throw new Error(`${name} in the archive is not valid JSON: ${errorMessage(error)}`, { cause: error });
    }
  }

  /** A file's bytes, checked against its digest if it has one. For manifests and configs. */
  bytes(name: string, limit: number, digest?: string): Buffer {
    const bytes = this.#read(name, limit);
    if (digest !== undefined && digestOf(bytes) !== digest)
      throw new Error(`${name} in the archive is corrupt: its digest is ${digestOf(bytes)}`);
    return bytes;
  }

  /** Returns a layer's host path, or undefined if the archive lacks it. */
  layer(name: string): string | undefined {
    return this.has(name) ? this.#path(name) : undefined;
  }

  #path(name: string): string {
    return resolveInside(this.#dir, this.#links.get(nameIn(name)) ?? name);
  }

  #read(name: string, limit: number): Buffer {
    const path = this.#path(name);
    if (!existsSync(path) || !statSync(path).isFile()) throw new Error(`the archive has no ${name}`);
    if (statSync(path).size > limit) throw new Error(`${name} in the archive is larger than ${limit >> 20} MiB`);
    return readFileSync(path);
  }
}

/** An image of an archive before its layers are unpacked. */
export interface ArchivedImage {
  image: NewImage;
  /** The paths of the layer tars, base layer first. An entry is undefined if the archive lacks that layer. */
  layers: (string | undefined)[];
}

const blobName = (digest: string) => `blobs/sha256/${digestHex(digest)}`;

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
  layers: (string | undefined)[],
  names: readonly string[],
  manifestBytes?: Buffer,
): ArchivedImage {
  const config = parseConfig(configBytes);
  const count = config.rootfs.diff_ids.length;
  if (count !== layers.length) throw new Error(`an image in the archive has ${layers.length} layers, but its config lists ${count}`);
  if (names.length === 0) throw new Error("the image in the archive has no name; name it with -t");
  for (const name of names) parseReference(name);
  return { image: { config, configBytes, manifestBytes, names }, layers };
}

function resolveManifest(archive: Archive, descriptor: Descriptor, depth = 0): { manifest: Manifest; bytes: Buffer } {
  if (depth > MAX_INDEX_DEPTH) throw new Error(`the archive has indexes within indexes more than ${MAX_INDEX_DEPTH} deep`);
  const bytes = archive.bytes(blobName(descriptor.digest), MAX_MANIFEST, descriptor.digest);
  const value = JSON.parse(bytes.toString()) as unknown;
  if (isManifest(value)) return { manifest: value, bytes };
  if (!isIndex(value)) throw new Error(`${descriptor.digest} in the archive is neither a manifest nor an index`);
  // `docker save` keeps the whole index, but only the manifests of the platforms that were pulled.
  const present = value.manifests.filter(({ digest }) => isSha256(digest) && archive.has(blobName(digest)));
  const chosen = selectPlatformManifest({ manifests: present }) ?? selectPlatformManifest(value);
  if (chosen === undefined) throw new Error(noMatchingPlatform(value));
  return resolveManifest(archive, chosen, depth + 1);
}

function manifestsIn(archive: Archive): Descriptor[] {
  const index = archive.json("index.json");
  return isIndex(index) ? index.manifests : [];
}

const namedManifests = (archive: Archive) => manifestsIn(archive).filter((m) => nameOf(m) !== undefined);

function readOciLayout(archive: Archive, names: readonly string[]): ArchivedImage[] {
  const all = manifestsIn(archive);
  // Unnamed entries may be metadata, such as attestations.
  const named = namedManifests(archive);
  // Index entries with the same name are variants of one image for different platforms.
  const groups = named.length > 0 ? [...Map.groupBy(named, nameOf).values()] : [all];
  const entries = groups.map((manifests) => selectPlatformManifest({ manifests }) ?? manifests[0]);
  return entries.map((entry) => {
    if (entry === undefined) throw new Error("the archive's index is empty");
    const { manifest, bytes } = resolveManifest(archive, entry);
    const config = archive.bytes(blobName(manifest.config.digest), MAX_CONFIG, manifest.config.digest);
    const annotatedName = nameOf(entry);
    const layers = manifest.layers.map((layer) => archive.layer(blobName(layer.digest)));
    return toArchivedImage(config, layers, names.length > 0 || annotatedName === undefined ? names : [annotatedName], bytes);
  });
}

function readDockerArchive(archive: Archive, names: readonly string[]): ArchivedImage[] {
  const entries = archive.json("manifest.json");
  if (!Array.isArray(entries) || entries.length === 0) throw new Error("manifest.json in the archive lists no images");
  return (entries as DockerEntry[]).map((entry) => {
    if (typeof entry?.Config !== "string" || !areStrings(entry.Layers) || !areStrings(entry.RepoTags ?? []))
      throw new Error("manifest.json in the archive has an entry without a valid Config, Layers or RepoTags");
    const layers = entry.Layers.map((layer) => archive.layer(layer));
    return toArchivedImage(archive.bytes(entry.Config, MAX_CONFIG), layers, names.length > 0 ? names : (entry.RepoTags ?? []));
  });
}

function readImages(archive: Archive, names: readonly string[]): ArchivedImage[] {
  const [isLayout, isDocker] = [archive.has("index.json"), archive.has("manifest.json")];
  if (!isLayout && !isDocker)
    throw new Error("it is neither an OCI layout nor a docker archive: it has no index.json and no manifest.json");
  // Docker writes both index.json and manifest.json, and for some images only manifest.json has the names.
  const isNamed = names.length > 0 || !isDocker || (isLayout && namedManifests(archive).length > 0);
  const images = isLayout && isNamed ? readOciLayout(archive, names) : readDockerArchive(archive, names);
  const count = new Set(images.map(({ image }) => digestOf(image.configBytes!))).size;
  if (names.length > 0 && count > 1) throw new Error(`-t needs an archive with one image, but this one has ${count}`);
  return images;
}

async function importAll(store: ImageStore, images: readonly ArchivedImage[], lease: LayerLease): Promise<ImageRecord[]> {
  const ready: NewImage[] = [];
  for (const { image, layers } of images) {
    const streams: ReadStream[] = [];
    const open = layers.map((file, i) => (file === undefined ? undefined : () => (streams[i] = createReadStream(file))));
    const total = store
      .missingLayerIndexes(image.config.rootfs.diff_ids)
      .reduce((bytes, i) => bytes + (layers[i] ? statSync(layers[i]).size : 0), 0);
    const done = () => streams.reduce((bytes, stream) => bytes + stream.bytesRead, 0);
    using _tracked = store.transfers.track(() => ({ name: image.names[0]!, done: done(), total }));
    ready.push({ ...image, layers: await store.addLayers(image.config.rootfs.diff_ids, open, lease) });
  }
  // Add the images last, so that a corrupt archive imports nothing.
  return ready.map((image) => ({ ...store.add(image), tags: image.names.map(normalizeReference) }));
}

/**
 * Lists the images of an archive, extracting it unless it is a directory. `names` overrides their names.
 * @throws Error if the archive is invalid.
 */
export async function readArchive(file: string, directory: string, names: readonly string[]): Promise<ArchivedImage[]> {
  if (statSync(file).isDirectory()) return readImages(new Archive(file, new Map()), names);
  return readImages(new Archive(directory, await unpackArchive(file, directory)), names);
}

/**
 * Imports all images of an archive, or none, and returns their records. `names` overrides their names.
 * @throws Error if the archive is invalid.
 */
export async function importArchive(store: ImageStore, file: string, names: readonly string[] = []): Promise<ImageRecord[]> {
  if (lstatSync(file, { throwIfNoEntry: false }) === undefined) throw new Error(`${file}: no such file`);
  const work = store.makeTempDir();
  const lease = store.lease();
  try {
    return await importAll(store, await readArchive(file, work, names), lease);
  } catch (error) {
    throw new Error(`${file} can't be imported: ${errorMessage(error)}`, { cause: error });
  } finally {
    await store.releaseAndPrune(lease);
    await rm(work, { recursive: true, force: true });
  }
}
