// The image store. Manifests and configs are blobs named by their digest. A layer is unpacked once, named by its diff ID,
// and shared by all images. If its content depends on its lower layers, as the metadata of implicit directories does, it is
// named by the whole chain, and shared only by images with the same lower layers.
//
//   images.json            the image records, with their tags and digests
//   blobs/sha256/<hex>     manifests and configs
//   layers/<hex>/diff      a layer's files, as an overlayfs lower directory
//   layers/<hex>/fits      whether the layer is valid on "any" lower layers or only on the "same" ones. Layers of earlier
//                          versions lack this file: their images keep them, and new images do not share them
//   layers/<hex>/size      the size in bytes; written last, so a layer without it is incomplete
//   layers/<hex>/unsynced  exists until the layer is synced to disk (unsynced.ts)
//   tmp/                   work in progress; emptied on open

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { formatReference, normalizeReference, parseReference, repository } from "../../api/rules/image-reference.ts";
import { readJson, readText, writeAtomic, writeDurable } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { bootId } from "../../platform/process.ts";
import { decompressed, hashed } from "./compression.ts";
import { unpackLayer } from "./layer.ts";
import { MergedLayers } from "./merged-layers.ts";
import { digestHex, type ImageConfig, isSha256 } from "./oci.ts";
import { Transfers } from "./transfers.ts";
import { LayerSyncer } from "./unsynced.ts";

export interface ImageRecord {
  /** The digest of the image's config. */
  id: string;
  /** "docker.io/library/busybox:latest". */
  tags: string[];
  /** "docker.io/library/busybox@sha256:…", the digest being the manifest's. */
  digests: string[];
  /** Digests of the manifests below its indexes, which are kept so that the next pull need not fetch them. */
  nestedManifests?: string[];
  /** Bytes of all its layers and its config. */
  size: number;
  /** Names of its layers, lowest first. */
  layers: string[];
  /** A pinned image is never removed, and is recreated if it is missing. */
  pinned?: boolean;
}

interface Table {
  version: 1;
  images: ImageRecord[];
}

export interface NewImage {
  config: ImageConfig;
  /** The config's original bytes. Serializing `config` again could change its digest, which is the image ID. */
  configBytes?: Uint8Array;
  manifestBytes?: Uint8Array;
  /** If `manifestBytes` is an index, the manifests that lead from it to the image. */
  nestedManifests?: readonly Uint8Array[];
  names: readonly string[];
  /** Repositories under which the manifest's digest is known. */
  repositories?: readonly string[];
  pinned?: boolean;
  /** The layer names, if they differ from the config's diff_ids. */
  layers?: readonly string[];
}

/** Opens a layer's tar, plain or compressed. */
export type OpenLayer = () => Readable | Promise<Readable>;

/** Protects layers that no image refers to yet from garbage collection, until it is disposed of. */
export interface LayerLease extends Disposable {
  /** Names of the layers; more may be added. */
  readonly layers: string[];
  /** The layers that were unpacked under this lease. */
  readonly unpackedLayers: string[];
}

/** The name of a layer whose unpacked content depends on its lower layers. */
const chainedName = (lower: readonly string[], diffId: string): string => digestOf([...lower, diffId].join(" "));

const missingLayerOpener = (diffId: string) => () => {
  throw new Error(`layer ${diffId} is missing`);
};

export class ImageStore {
  readonly root: string;
  readonly transfers = new Transfers();
  readonly #images = new Map<string, ImageRecord>();
  /** Layers being unpacked now, by `chainedName`, so that two pulls share the work. */
  readonly #unpacking = new Map<string, Promise<string>>();
  readonly #leases = new Set<LayerLease>();
  readonly #configs = new Map<string, ImageConfig>();
  readonly #syncer: LayerSyncer;

  /** Opens or creates a store. Only one process may have it open. */
  constructor(root: string) {
    this.root = root;
    for (const directory of ["blobs/sha256", "layers"]) mkdirSync(join(root, directory), { recursive: true, mode: 0o711 });
    rmSync(join(root, "tmp"), { recursive: true, force: true });
    mkdirSync(join(root, "tmp"), { mode: 0o700 });
    const table = readJson<Table>(join(root, "images.json"));
    if (table !== undefined && table.version !== 1)
      throw new Error(`${root}/images.json was written by a newer version (${table.version})`);
    this.#syncer = new LayerSyncer(root);
    this.#invalidateUnsyncedLayers();
    for (const image of table?.images ?? []) {
      if (image.layers.every((layer) => this.hasLayer(layer))) this.#images.set(image.id, image);
      else
        logger("cri-runtime").warn("Ignoring an image with missing layers; pull, build or import it again", {
          image: image.tags[0] ?? image.id,
        });
    }
  }

  /** Invalidates layers that were not synced to disk before a reboot. */
  #invalidateUnsyncedLayers(): void {
    for (const entry of readdirSync(join(this.root, "layers"))) {
      const mark = join(this.root, "layers", entry, "unsynced");
      const boot = readText(mark);
      if (boot === bootId()) this.#syncer.add(mark);
      else if (boot !== undefined) rmSync(join(this.root, "layers", entry, "size"), { force: true });
    }
  }

  /** Waits until all unpacked layers are synced to disk. */
  waitForSync(): Promise<void> {
    return this.#syncer.waitForSync();
  }

  list(): ImageRecord[] {
    return [...this.#images.values()];
  }

  /** Finds an image by tag, digest, ID or unique ID prefix. */
  find(name: string): ImageRecord | undefined {
    const bare = name.replace(/^sha256:/, "");
    if (/^[0-9a-f]{4,64}$/.test(bare)) {
      const matches = this.list().filter((i) => i.id.startsWith(`sha256:${bare}`));
      if (matches.length === 1) return matches[0];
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

  config(image: ImageRecord): ImageConfig {
    let config = this.#configs.get(image.id);
    if (config === undefined) {
      config = JSON.parse(readFileSync(this.#blob(image.id), "utf8")) as ImageConfig;
      this.#configs.set(image.id, config);
    }
    return config;
  }

  /** A manifest or config; undefined if the store has no intact copy. */
  readBlob(digest: string): Buffer | undefined {
    if (!isSha256(digest) || !existsSync(this.#blob(digest))) return undefined;
    const bytes = readFileSync(this.#blob(digest));
    return digestOf(bytes) === digest ? bytes : undefined;
  }

  /** Lower directories for overlayfs, topmost first. */
  lowerDirs(image: Pick<ImageRecord, "layers">): string[] {
    // overlayfs rejects duplicate directories. Keeping only the upper occurrence is equivalent.
    return [...new Set(image.layers.map((layer) => join(this.#layer(layer), "diff")).reverse())];
  }

  hasLayer(layer: string): boolean {
    return existsSync(join(this.#layer(layer), "size"));
  }

  /** Returns the name of a stored layer that is valid on these lower layers, if any. */
  findLayer(diffId: string, lower: readonly string[]): string | undefined {
    const fits = this.hasLayer(diffId) ? readText(join(this.#layer(diffId), "fits")) : undefined;
    if (fits === "any" || (fits === "same" && lower.length === 0)) return diffId;
    const name = chainedName(lower, diffId);
    return this.hasLayer(name) ? name : undefined;
  }

  /** Returns the indexes of the layers to unpack. It may include stored layers, whose names depend on a lower layer that is missing. */
  missingLayerIndexes(diffIds: readonly string[]): number[] {
    const names: string[] = [];
    return diffIds.flatMap((diffId, i) => {
      const found = this.findLayer(diffId, names);
      names.push(found ?? diffId);
      return found === undefined && diffIds.indexOf(diffId) === i ? [i] : [];
    });
  }

  /** Protects layers from garbage collection. Take the lease before adding them, and keep it until their image is added. */
  lease(layers: readonly string[] = []): LayerLease {
    const lease: LayerLease = { layers: [...layers], unpackedLayers: [], [Symbol.dispose]: () => void this.#leases.delete(lease) };
    this.#leases.add(lease);
    return lease;
  }

  /** A directory for work in progress, on the store's file system. */
  makeTempDir(): string {
    return mkdtempSync(join(this.root, "tmp", "w-"));
  }

  /**
   * Unpacks an image's missing layers, lowest first, and returns all layer names. Leading layers without an opener are
   * taken from an existing image.
   * @throws Error if no image has them, or a digest does not match.
   */
  async addLayers(diffIds: readonly string[], open: readonly (OpenLayer | undefined)[], lease: LayerLease): Promise<string[]> {
    const firstWithOpener = diffIds.findIndex((_, i) => open[i] !== undefined);
    const names = this.#storedBaseLayers(diffIds.slice(0, firstWithOpener < 0 ? diffIds.length : firstWithOpener));
    lease.layers.push(...names);
    for (const diffId of diffIds.slice(names.length)) {
      lease.layers.push(diffId, chainedName(names, diffId));
      const before = this.findLayer(diffId, names);
      const name = before ?? (await this.addLayer(diffId, open[names.length] ?? missingLayerOpener(diffId), names));
      if (before === undefined) lease.unpackedLayers.push(name);
      names.push(name);
    }
    return names;
  }

  /** Returns the layers of a stored image that starts with the same diff IDs. */
  #storedBaseLayers(diffIds: readonly string[]): string[] {
    if (diffIds.length === 0) return [];
    const image = this.list().find((i) => diffIds.every((id, at) => this.config(i).rootfs.diff_ids[at] === id));
    if (image === undefined)
      throw new Error(`the archive lacks its base layers, and no image on this node has them (${diffIds.at(-1)} and below)`);
    return image.layers.slice(0, diffIds.length);
  }

  /**
   * Unpacks a layer, plain or compressed, onto those below it, unless it is already stored. Returns its name.
   * @throws if the content does not match `diffId`.
   */
  addLayer(diffId: string, open: OpenLayer, lower: readonly string[] = []): Promise<string> {
    const found = this.findLayer(diffId, lower);
    if (found !== undefined) return Promise.resolve(found);
    const key = chainedName(lower, diffId);
    let work = this.#unpacking.get(key);
    if (work === undefined) {
      work = this.#unpack(diffId, open, [...lower]).finally(() => this.#unpacking.delete(key));
      this.#unpacking.set(key, work);
    }
    return work;
  }

  async #unpack(diffId: string, open: OpenLayer, lower: readonly string[]): Promise<string> {
    const lowerLayers = new MergedLayers(this.lowerDirs({ layers: [...lower] }));
    const source = await open();
    return await this.#createLayer(
      async (diff) => {
        const hash = createHash("sha256");
        const size = await unpackLayer(hashed(await decompressed(source), hash), diff, lowerLayers);
        const digest = `sha256:${hash.digest("hex")}`;
        if (digest !== diffId) throw new Error(`layer is corrupt: its digest is ${digest}, expected ${diffId}`);
        return size;
      },
      () => {
        const fits = lowerLayers.wasRead ? "same" : "any";
        return { fits, names: fits === "any" || lower.length === 0 ? [diffId, chainedName(lower, diffId)] : [chainedName(lower, diffId)] };
      },
    );
  }

  /** Adds a layer without a tar. `fill` writes the layer's files into `diff`, and returns their total size in bytes. */
  async buildLayer(layer: string, fill: (diff: string) => Promise<number> | number): Promise<void> {
    await this.#createLayer(fill, () => ({ fits: "any", names: [layer] }));
  }

  /** Creates a layer, moves it to the first free name that `placement` returns, and returns that name. */
  async #createLayer(
    fill: (diff: string) => Promise<number> | number,
    placement: () => { fits: string; names: string[] },
  ): Promise<string> {
    const work = this.makeTempDir();
    try {
      mkdirSync(join(work, "diff"), { mode: 0o755 });
      const size = await fill(join(work, "diff"));
      const { fits, names } = placement();
      writeAtomic(join(work, "fits"), fits);
      writeAtomic(join(work, "unsynced"), bootId());
      writeAtomic(join(work, "size"), String(size));
      // Never replace an existing layer, which may be in use.
      const name = names.find((n) => !this.hasLayer(n));
      if (name === undefined) return names.at(-1)!;
      rmSync(this.#layer(name), { recursive: true, force: true });
      renameSync(work, this.#layer(name));
      this.#syncer.add(join(this.#layer(name), "unsynced"));
      return name;
    } finally {
      await rm(work, { recursive: true, force: true });
    }
  }

  /** Removes the layers unpacked under a lease, unless they are now used elsewhere. */
  async releaseAndPrune(lease: LayerLease): Promise<void> {
    lease[Symbol.dispose]();
    for (const layer of lease.unpackedLayers) await this.#removeLayer(digestHex(layer), new Set());
  }

  /** Adds or renames an image whose layers are already stored. */
  add(image: NewImage): ImageRecord {
    const configBytes = image.configBytes ?? Buffer.from(JSON.stringify(image.config));
    const layers = [...(image.layers ?? image.config.rootfs.diff_ids)];
    const missing = layers.find((layer) => !this.hasLayer(layer));
    if (missing !== undefined) throw new Error(`layer ${missing} of the image is missing`);
    const id = this.#put(configBytes);
    const manifest = image.manifestBytes && this.#put(image.manifestBytes);
    const nested = (image.nestedManifests ?? []).map((bytes) => this.#put(bytes));

    const tags = image.names
      .map((name) => parseReference(name))
      .filter((r) => r.digest === undefined)
      .map(formatReference);
    const before = this.#images.get(id);
    const repositories = image.repositories ?? image.names.map((name) => repository(parseReference(name)));
    const digests = manifest === undefined ? [] : repositories.map((r) => `${r}@${manifest}`);
    for (const other of this.#images.values()) {
      if (other.id === id) continue;
      other.tags = other.tags.filter((t) => !tags.includes(t));
      other.digests = other.digests.filter((d) => !digests.includes(d));
    }
    const nestedManifests = [...new Set([...(before?.nestedManifests ?? []), ...nested])];
    const size = configBytes.length + layers.reduce((sum, l) => sum + Number(readText(join(this.#layer(l), "size")) ?? 0), 0);
    const record: ImageRecord = {
      id,
      tags: [...new Set([...(before?.tags ?? []), ...tags])],
      digests: [...new Set([...(before?.digests ?? []), ...digests])],
      ...(nestedManifests.length > 0 && { nestedManifests }),
      size,
      layers,
      ...(image.pinned ? { pinned: true } : {}),
    };
    this.#images.set(id, record);
    this.#save();
    return record;
  }

  /** Removes an image and its unused layers, or only untags it if it has other names. Layers in `inUse` are kept. */
  async remove(name: string, inUse: ReadonlySet<string> = new Set()): Promise<boolean> {
    const image = this.find(name);
    if (image === undefined) return false;
    const byId = image.id.startsWith(name.startsWith("sha256:") ? name : `sha256:${name}`);
    const tag = byId ? undefined : normalizeReference(name);
    if (tag !== undefined && image.tags.some((t) => t !== tag) && image.tags.includes(tag)) {
      image.tags = image.tags.filter((t) => t !== tag);
      this.#save();
      return true;
    }
    this.#images.delete(image.id);
    this.#save();
    await this.#collect(inUse);
    return true;
  }

  /** Removes layers and blobs that nothing refers to. */
  async #collect(inUse: ReadonlySet<string>): Promise<void> {
    for (const entry of readdirSync(join(this.root, "layers"))) await this.#removeLayer(entry, inUse);
    const digests = this.list().flatMap((i) => [i.id, ...i.digests.map((d) => d.slice(d.indexOf("@") + 1)), ...(i.nestedManifests ?? [])]);
    const blobs = new Set(digests.map(digestHex));
    for (const entry of readdirSync(join(this.root, "blobs/sha256"))) {
      if (!blobs.has(entry)) rmSync(join(this.root, "blobs/sha256", entry), { force: true });
    }
  }

  async #removeLayer(entry: string, inUse: ReadonlySet<string>): Promise<void> {
    // Recomputed per layer, because images may be added between removals.
    const used = [...inUse, ...this.list().flatMap((i) => i.layers), ...[...this.#leases].flatMap((h) => h.layers)];
    const layer = join(this.root, "layers", entry);
    if (used.some((l) => digestHex(l) === entry) || !existsSync(layer)) return;
    const trash = this.makeTempDir();
    renameSync(layer, join(trash, "layer"));
    await rm(trash, { recursive: true, force: true });
  }

  #layer(name: string): string {
    return join(this.root, "layers", digestHex(name));
  }

  #blob(digest: string): string {
    return join(this.root, "blobs/sha256", digestHex(digest));
  }

  /** Stores a blob and returns its digest. */
  #put(bytes: Uint8Array): string {
    const digest = digestOf(bytes);
    if (this.readBlob(digest) === undefined) writeDurable(this.#blob(digest), bytes);
    return digest;
  }

  #save(): void {
    const table: Table = { version: 1, images: this.list() };
    writeDurable(join(this.root, "images.json"), JSON.stringify(table, undefined, 1));
  }
}
