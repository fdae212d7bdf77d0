// The image store of one node. Manifests and configs are blobs named by their digest. A layer is
// unpacked once, and shared by all images and with other stores (sharing.ts).
//
//   images.json         the image records, with their tags and digests
//   blobs/sha256/<hex>  manifests and configs
//   layers/<hex>        links to unpacked layers (layer-store.ts)
//   pool/               in the first node's store: the cluster's layers (layer-pool.ts)
//   replaced/           unpooled layers that only containers still use
//   tmp/                work in progress; emptied on open

import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import {
  formatReference,
  normalizeReference,
  parseReference,
  repository,
} from "../../api/rules/image-reference.ts";
import { fsync, fsyncDirectory } from "../../platform/durable.ts";
import { errorCode } from "../../platform/errors.ts";
import { readJson, writeAtomic, writeDurableStream } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { scanDirectorySync } from "../../platform/scan.ts";
import { sum } from "../../platform/sum.ts";
import {
  type Replacement,
  type SizedReplacement,
  sizeReplacements,
} from "../model/replaced-image.ts";
import type { LayerSource } from "./add-layers.ts";
import { isBuiltLayerIntact, keepInCache } from "./built-layers.ts";
import { LayerCache } from "./cache.ts";
import type { LayerOrigin } from "./layer-dir.ts";
import { removeGarbage } from "./layer-pool.ts";
import { type LayerLease, LayerStore } from "./layer-store.ts";
import { makeLayerRoot, summarizeTree } from "./layer-tree.ts";
import type { ManifestCache } from "./manifest-cache.ts";
import { digestHex, type ImageConfig, isSha256, originOf, parseStoredConfig } from "./oci.ts";
import { mountablePath, Sharing, type SharingOptions } from "./sharing.ts";
import { Transfers } from "./transfers.ts";

export interface ImageRecord {
  /** The digest of the image's config. */
  id: string;
  /** "docker.io/library/busybox:latest". */
  tags: string[];
  /** "docker.io/library/busybox@sha256:…", the digest being the manifest's. */
  digests: string[];
  /**
   * Digests of the manifests below its indexes, which are kept so that the next pull need not fetch
   * them.
   */
  nestedManifests?: string[];
  /** Bytes of all its layers and its config. */
  size: number;
  /** Names of its layers, lowest first. */
  layers: string[];
  /** A pinned image is never removed, and is recreated if it is missing. */
  pinned?: boolean;
  /** Set for a kubun.dev/bun whose layer is written at its first use: see `ImageStore.unpack`. */
  deferred?: boolean;
  /**
   * Set while only a kubelet has asked for the image. It may then be collected, and its layers may
   * be in the cache. An image without this field counts as a user's.
   */
  pulledByKubelet?: boolean;
  /** Set if the image has no tag because another image took it. */
  replaced?: Replacement;
}

interface Table {
  version: 1;
  images: ImageRecord[];
}

export interface NewImage {
  config: ImageConfig;
  /**
   * The config's original bytes. Serializing `config` again could change its digest, which is the
   * image ID.
   */
  configBytes?: Uint8Array;
  manifestBytes?: Uint8Array;
  /** If `manifestBytes` is an index, the manifests that lead from it to the image. */
  nestedManifests?: readonly Uint8Array[];
  /** The digest of an index in an archive that led to `manifestBytes`. */
  indexDigest?: string | undefined;
  names: readonly string[];
  /** Repositories under which the manifest's digest is known. */
  repositories?: readonly string[];
  pinned?: boolean;
  pulledByKubelet?: boolean;
  /** The layer names, if they differ from the config's diff_ids. */
  layers?: readonly string[];
  /** If set, the layers are not stored yet, and will have this many bytes. */
  deferredSize?: number;
}

const isUsersImage = ({ pinned, pulledByKubelet }: ImageRecord): boolean =>
  !pinned && !pulledByKubelet;

export class ImageStore {
  readonly root: string;
  readonly transfers = new Transfers();
  readonly #images = new Map<string, ImageRecord>();
  readonly #unsyncedBlobs = new Set<string>();
  #lastSave: Promise<void> = Promise.resolve();
  readonly #configs = new Map<string, ImageConfig>();
  readonly #layers: LayerStore;
  readonly #sharing: Sharing;
  #unpacking: Promise<void> | undefined;

  /** Opens or creates a store. Only one process may have it open. */
  constructor(root: string, sharing?: SharingOptions) {
    this.root = root;
    mkdirSync(join(root, "blobs/sha256"), { recursive: true, mode: 0o711 });
    const table = readJson<Table>(join(root, "images.json"));
    if (table !== undefined && table.version !== 1)
      throw new Error(`${root}/images.json was written by a newer version (${table.version})`);
    this.#sharing = new Sharing(root, sharing);
    this.#layers = new LayerStore(root, this.#sharing);
    for (const image of table?.images ?? []) {
      this.#images.set(image.id, image);
      this.#dropIfIncomplete(image);
    }
  }

  /** Returns whether it has dropped the image. */
  #dropIfIncomplete(image: ImageRecord): boolean {
    if (image.deferred || image.layers.every((layer) => this.hasLayer(layer))) return false;
    logger("cri-runtime").warn(
      "Ignoring an image with missing layers; pull, build or import it again",
      { image: image.tags[0] ?? image.id },
    );
    return this.#images.delete(image.id);
  }

  /** Waits until all unpacked layers are synced to disk. */
  waitForSync(): Promise<void> {
    return this.#layers.waitForSync();
  }

  /** The store keeps its leases for as long as its directory exists. */
  close(): void {
    this.#sharing[Symbol.dispose]();
  }

  list(): ImageRecord[] {
    return [...this.#images.values()];
  }

  /** The images that have lost their tags to others, by ID. */
  replacements(): Map<string, SizedReplacement> {
    return sizeReplacements(this.list(), (layer) => this.#layers.describe(layer).size);
  }

  /** Finds an image by tag, digest, ID or unique ID prefix. */
  find(name: string): ImageRecord | undefined {
    const image = this.#findRecord(name);
    // Someone may have deleted the cache.
    return image && !isUsersImage(image) && this.#dropIfIncomplete(image) ? undefined : image;
  }

  #findRecord(name: string): ImageRecord | undefined {
    const bare = name.replace(/^sha256:/, "");
    if (/^[0-9a-f]{4,64}$/.test(bare)) {
      const matches = this.list().filter((i) => i.id.startsWith(`sha256:${bare}`));
      if (matches.length === 1) return matches[0];
      const copy = matches.length === 0 && bare.length >= 12 && this.#copyOf(`sha256:${bare}`);
      if (copy) return copy;
      if (bare.length === 64) return undefined;
    }
    const normalized = normalizeReference(name);
    if (normalized.includes("@")) {
      // With both tag and digest, the digest decides.
      const r = parseReference(name);
      const byDigest = `${repository(r)}@${r.digest}`;
      return this.list().find((i) => i.digests.includes(byDigest));
    }
    return this.list().find((i) => i.tags.includes(normalized));
  }

  /**
   * A restore repacks an image, which changes its ID, but workloads still name the old one. An image
   * that a kubelet pulled is not believed, because it could claim to be any other.
   */
  #copyOf(idPrefix: string): ImageRecord | undefined {
    return this.list().find(
      (i) => isUsersImage(i) && originOf(i.id, this.config(i)).startsWith(idPrefix),
    );
  }

  config(image: ImageRecord): ImageConfig {
    return this.#configs.getOrInsertComputed(image.id, () =>
      parseStoredConfig(readFileSync(this.#blob(image.id))),
    );
  }

  /** A manifest or config; undefined if the store has no intact copy. */
  readBlob(digest: string): Buffer | undefined {
    if (!isSha256(digest) || !existsSync(this.#blob(digest))) return undefined;
    const bytes = readFileSync(this.#blob(digest));
    return digestOf(bytes) === digest ? bytes : undefined;
  }

  /** The manifests and configs that the user's clusters share, if the layer cache is in use. */
  get manifestCache(): ManifestCache | undefined {
    return this.#sharing.cacheToReuse()?.manifests;
  }

  /** Writes those of the layers that were deferred. Call it before reading an image's files. */
  async unpack(layers: readonly string[]): Promise<void> {
    const deferred = this.#layersOfImages(this.list().filter((image) => image.deferred));
    const name = layers.find((layer) => deferred.has(layer) && !this.hasLayer(layer));
    if (name === undefined) return;
    this.#unpacking ??= import("./bun.ts")
      .then(({ buildBunLayer }) => buildBunLayer(this, name))
      .finally(() => {
        this.#unpacking = undefined;
      });
    await this.#unpacking;
  }

  /** Lower directories for overlayfs, topmost first. */
  lowerDirs(image: Pick<ImageRecord, "layers">): string[] {
    return this.#layers.lowerDirs(image.layers);
  }

  /** Replaces the layers that are in no pool, and may share hard links, with copies. */
  async unshareLayers(names: readonly string[], lease: LayerLease): Promise<void> {
    for (const name of names.filter((name) => this.#layers.idOf(name) === name)) {
      const { unshareLayer } = await import("../../migrations/runtime/10-hard-linked-layers.ts");
      await unshareLayer(this.#layers, this.#sharing, name, lease);
    }
  }

  /**
   * Adds the directories that layers have now to `lease`. Returns their IDs, by which a container
   * that mounts them reports them as in use.
   */
  holdLayers(names: readonly string[], lease: LayerLease): string[] {
    const ids = names.map((name) => this.#layers.idOf(name));
    lease.layers.push(...ids);
    return ids;
  }

  /**
   * The space that the images' layers take, for each file system. The first is that of the store.
   */
  usage(): { dir: string; bytes: number; inodes: number }[] {
    const cache = this.#sharing.openCache();
    const own = { dir: this.root, bytes: 0, inodes: 0 };
    const cached =
      cache && this.#sharing.isOnOtherDisk(cache) ? { ...own, dir: mountablePath(cache.dir) } : own;
    for (const name of this.#layersOfImages()) {
      const total = this.#layers.pooled(name)?.pool instanceof LayerCache ? cached : own;
      const { size, entries } = this.#layers.describe(name);
      total.bytes += size;
      total.inodes += entries;
    }
    return [...new Set([own, cached])];
  }

  #layersOfImages(images: readonly ImageRecord[] = this.list()): Set<string> {
    return new Set(images.flatMap(({ layers }) => layers));
  }

  /** Whether a user has added the image with this ID. */
  wasAddedByUser(id: string): boolean {
    const image = this.#images.get(id);
    return image !== undefined && isUsersImage(image);
  }

  hasLayer(layer: string): boolean {
    return this.#layers.has(layer);
  }

  /**
   * Returns the indexes of the layers to unpack. It may include stored layers, whose names depend
   * on a lower layer that is missing.
   */
  missingLayerIndexes(diffIds: readonly string[]): number[] {
    const names: string[] = [];
    return diffIds.flatMap((diffId, i) => {
      const found = this.#layers.find(diffId, names);
      names.push(found ?? diffId);
      return found === undefined && diffIds.indexOf(diffId) === i ? [i] : [];
    });
  }

  /**
   * Protects layers from garbage collection. Take the lease before adding them, and keep it until
   * their image is added.
   */
  lease(layers: readonly string[] = []): LayerLease {
    return this.#layers.lease(layers);
  }

  /** A directory for work in progress, on the store's file system. */
  makeTempDir(): string {
    return this.#layers.makeTempDir();
  }

  /**
   * Adds an image's missing layers, and returns all layer names, lowest first. Leading layers
   * without a source are taken from an existing image.
   * @param isByUser false for a kubelet's pull, which may use the cache and is synced later
   * @throws Error if no image has them, or a digest does not match.
   */
  async addLayers(
    diffIds: readonly string[],
    sources: readonly (LayerSource | undefined)[],
    lease: LayerLease,
    isByUser = true,
  ): Promise<string[]> {
    const firstWithSource = diffIds.findIndex((_, i) => sources[i] !== undefined);
    const base = this.#storedBaseLayers(
      diffIds.slice(0, firstWithSource < 0 ? diffIds.length : firstWithSource),
    );
    lease.layers.push(...base, ...diffIds);
    await this.unpack(base);
    const { addLayers } = await import("./add-layers.ts");
    return await addLayers(this.#layers, this.#sharing, {
      diffIds,
      sources,
      base,
      lease,
      isByUser,
      isUsersLayer: (name) => this.list().some((i) => isUsersImage(i) && i.layers.includes(name)),
      makeRoom: () => this.#sharing.makeRoom(),
    });
  }

  /** Makes an image that a kubelet pulled the user's: it moves into the data directory, and stays. */
  async keep({ id, layers }: ImageRecord): Promise<void> {
    using lease = this.lease(layers);
    const { Relocator } = await import("./relocate.ts");
    const relocator = new Relocator(this.#layers, this.#sharing);
    for (const name of new Set(layers)) await relocator.moveOutOfCache(name, lease);
    await this.#layers.sync(layers);
    const image = this.#images.get(id);
    if (image === undefined) throw new Error(`the image ${id} was removed meanwhile`);
    delete image.pulledByKubelet;
    await this.#save();
  }

  /** Returns the layers of a stored image that starts with the same diff IDs. */
  #storedBaseLayers(diffIds: readonly string[]): string[] {
    if (diffIds.length === 0) return [];
    const image = this.list().find((i) =>
      diffIds.every((id, at) => this.config(i).rootfs.diff_ids[at] === id),
    );
    if (image === undefined)
      throw new Error(
        `the archive lacks its base layers, and no image on this node has them (${diffIds.at(-1)} and below)`,
      );
    return image.layers.slice(0, diffIds.length);
  }

  /**
   * Adds a layer of a few files without a tar, or uses another node's. It starts no thread. The
   * layer is gone if the cache is deleted.
   * @param fill writes the layer's files into `diff`, and returns their total size in bytes.
   *   `isInDataDir` says whether the owner of a cluster's data directory may change them
   * @param origin if given, the cache keeps the layer for later clusters, as it keeps a pulled one
   */
  async buildLayer(
    name: string,
    fill: (diff: string, isInDataDir: boolean) => number,
    origin?: LayerOrigin,
  ): Promise<void> {
    using lease = this.lease([name]);
    using _claim = await this.#sharing.claim(name);
    for (const shared of this.#sharing.named(name))
      if (this.#layers.hold(shared, lease)) return this.#layers.add(name, shared, lease);
    const cached = origin && this.#sharing.inCache(origin, name, []);
    if (cached && this.#layers.hold(cached, lease)) {
      if (isBuiltLayerIntact(cached)) {
        this.#layers.add(name, cached, lease);
        return await keepInCache(cached);
      }
      this.#layers.discard(cached);
    }
    const cache = this.#sharing.cacheForNewLayers();
    const pool = cache ?? this.#sharing.clusterPool;
    const layer = await this.#layers.addToPool(pool, lease, async (diff) => {
      makeLayerRoot(diff);
      const size = fill(diff, cache === undefined && this.#sharing.isInCluster);
      const summary = summarizeTree(diff, true);
      const key = cache && origin ? cache.keyOf(origin, name) : digestHex(name);
      return { info: { fits: "any", size, linksToHost: true, ...summary }, key };
    });
    this.#layers.add(name, layer, lease);
    if (origin) await keepInCache(layer);
  }

  /** Removes the layers created under a lease, unless they are now used elsewhere. */
  async releaseAndPrune(lease: LayerLease): Promise<void> {
    lease[Symbol.dispose]();
    const unused = new Set(lease.createdLayers).difference(this.#layersOfImages());
    await removeGarbage([...unused].flatMap((name) => this.#layers.removeUnused(name)));
  }

  /**
   * Adds or renames an image whose layers are already stored. It is listed at once, and survives a
   * power cut when this resolves.
   */
  async add(image: NewImage): Promise<ImageRecord> {
    const configBytes = image.configBytes ?? Buffer.from(JSON.stringify(image.config));
    const layers = [...(image.layers ?? image.config.rootfs.diff_ids)];
    const missing = layers.find((layer) => !this.hasLayer(layer));
    const { deferredSize } = image;
    if (missing !== undefined && deferredSize === undefined)
      throw new Error(`layer ${missing} of the image is missing`);
    const id = this.#put(configBytes);
    const manifest = image.manifestBytes && this.#put(image.manifestBytes);
    const nested = (image.nestedManifests ?? []).map((bytes) => this.#put(bytes));

    const references = image.names.map((name) => parseReference(name));
    const tags = references.filter((r) => r.digest === undefined).map(formatReference);
    const before = this.#images.get(id);
    const repositories = image.repositories ?? references.map(repository);
    const digests = [
      // An archive may name an image by the digest of an index, of which it has only one platform.
      ...references.flatMap((r) => (r.digest === undefined ? [] : `${repository(r)}@${r.digest}`)),
      ...[manifest, image.indexDigest].flatMap((digest) =>
        digest === undefined ? [] : repositories.map((r) => `${r}@${digest}`),
      ),
    ];
    for (const other of this.#images.values()) {
      if (other.id === id) continue;
      const [name] = other.tags;
      other.tags = other.tags.filter((t) => !tags.includes(t));
      if (name !== undefined && other.tags.length === 0)
        other.replaced = { name, time: new Date().toISOString() };
      other.digests = other.digests.filter((d) => !digests.includes(d));
    }
    const nestedManifests = [...new Set([...(before?.nestedManifests ?? []), ...nested])];
    const sizes = layers.map((layer) => this.#layers.describe(layer).size);
    const size = configBytes.length + (deferredSize ?? sum(sizes));
    const record: ImageRecord = {
      id,
      tags: [...new Set([...(before?.tags ?? []), ...tags])],
      digests: [...new Set([...(before?.digests ?? []), ...digests])],
      ...(nestedManifests.length > 0 && { nestedManifests }),
      size,
      layers,
      ...(image.pinned ? { pinned: true } : {}),
      ...(deferredSize !== undefined && { deferred: true }),
      ...(image.pulledByKubelet && !this.wasAddedByUser(id) && { pulledByKubelet: true }),
    };
    this.#images.set(id, record);
    await this.#save();
    return record;
  }

  /**
   * Removes an image and its unused layers, or only untags it if it has other names. The
   * cache gives them up too.
   * @param inUse the layers of all containers, which are kept
   */
  async remove(name: string, inUse: ReadonlySet<string> = new Set()): Promise<boolean> {
    const image = this.find(name);
    if (image === undefined) return false;
    const byId = image.id.startsWith(name.startsWith("sha256:") ? name : `sha256:${name}`);
    const tag = byId ? undefined : normalizeReference(name);
    if (tag !== undefined && image.tags.some((t) => t !== tag) && image.tags.includes(tag)) {
      image.tags = image.tags.filter((t) => t !== tag);
      await this.#save();
      return true;
    }
    this.#images.delete(image.id);
    const remaining = this.#layersOfImages();
    for (const layer of image.layers) {
      const { origin } = this.#layers.describe(layer);
      if (origin && !remaining.has(layer)) this.#sharing.openCache()?.withdraw(origin, layer);
    }
    // On a full disk the table is saved last. Until then it has an image without layers.
    const isSaved = await this.#trySave();
    await this.collect(inUse);
    if (!isSaved) await this.#save();
    await this.#checkLayers(image.layers.filter((layer) => remaining.has(layer)));
    return true;
  }

  /** An image may be removed because it is damaged. The next pull then replaces what others share. */
  async #checkLayers(names: readonly string[]): Promise<void> {
    using _lease = this.lease(names);
    for (const layer of [...new Set(names)].flatMap((name) => this.#layers.pooled(name) ?? [])) {
      const { checkIntact } = await import("./relocate.ts");
      await checkIntact(layer);
    }
  }

  /**
   * Gives back the space that has become free to take. Call it often: it costs little otherwise.
   * @param inUse returns the layers of all containers
   */
  async maintain(inUse: () => ReadonlySet<string>): Promise<void> {
    if (this.#layers.hasGarbage(inUse)) await this.collect(inUse());
    await this.#sharing.makeRoom();
  }

  /** Deletes the cached layers that no node uses. */
  async clearCache(): Promise<void> {
    await this.#sharing.clearCache();
  }

  /** Removes layers and blobs that nothing refers to, also those that other clusters have left. */
  async collect(inUse: ReadonlySet<string>): Promise<void> {
    const garbage = this.#layers.sweep(this.#layersOfImages(), inUse);
    this.#removeUnusedBlobs();
    await removeGarbage(garbage);
  }

  #removeUnusedBlobs(): void {
    const digests = this.list().flatMap((i) => [
      i.id,
      ...i.digests.map((d) => d.slice(d.indexOf("@") + 1)),
      ...(i.nestedManifests ?? []),
    ]);
    const blobs = new Set(digests.filter(isSha256).map(digestHex));
    scanDirectorySync(join(this.root, "blobs/sha256"), (name, file) => {
      if (!blobs.has(name)) rmSync(file, { force: true });
    });
  }

  #blob(digest: string): string {
    return join(this.root, "blobs/sha256", digestHex(digest));
  }

  /** Stores a blob, which the next save syncs, and returns its digest. */
  #put(bytes: Uint8Array): string {
    const digest = digestOf(bytes);
    if (this.readBlob(digest) === undefined) writeAtomic(this.#blob(digest), bytes);
    this.#unsyncedBlobs.add(digest);
    return digest;
  }

  /** Returns false if the disk is full. */
  async #trySave(): Promise<boolean> {
    try {
      await this.#save();
      return true;
    } catch (error) {
      if (errorCode(error) === "ENOSPC" || errorCode(error) === "EDQUOT") return false;
      throw error;
    }
  }

  /** Syncs on the thread pool, because that takes seconds beside a busy disk. */
  #save(): Promise<void> {
    const saved = this.#lastSave.then(async () => {
      const table: Table = { version: 1, images: this.list() };
      const text = JSON.stringify(table, undefined, 1);
      const blobs = [...this.#unsyncedBlobs];
      for (const digest of blobs) await syncIfPresent(this.#blob(digest));
      if (blobs.length > 0) await fsyncDirectory(join(this.root, "blobs/sha256"));
      for (const digest of blobs) this.#unsyncedBlobs.delete(digest);
      await writeDurableStream(join(this.root, "images.json"), 0o644, async (file) => {
        await file.chmod(0o644);
        await file.writeFile(text);
      });
    });
    // The caller gets the error.
    this.#lastSave = saved.catch(() => {});
    return saved;
  }
}

/** The blob's image may have been removed meanwhile. */
async function syncIfPresent(path: string): Promise<void> {
  await using file = await open(path, "r").catch((error: unknown) => {
    if (errorCode(error) !== "ENOENT") throw error;
    return undefined;
  });
  if (file) await fsync(file);
}
