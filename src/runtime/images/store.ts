// The image store of one node. Manifests and configs are blobs named by their digest. A layer is
// unpacked once, and shared by all images. The store is complete by itself: what it has in common
// with other stores are hard links (sharing.ts).
//
//   images.json         the image records, with their tags and digests
//   blobs/sha256/<hex>  manifests and configs
//   layers/<hex>        unpacked layers (layer-dir.ts)
//   claims/             in the first node's store: the layers that a node of the cluster is adding
//                       (claim.ts)
//   tmp/                work in progress; emptied on open

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import {
  formatReference,
  normalizeReference,
  parseReference,
  repository,
} from "../../api/rules/image-reference.ts";
import { readJson, writeDurable } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { errorMessage } from "../model/errors.ts";
import type { LayerSource } from "./add-layers.ts";
import { type LayerLease, LayerStore } from "./layer-store.ts";
import { countEntries, linkTree, makeLayerRoot } from "./link-tree.ts";
import { digestHex, type ImageConfig, isSha256, parseStoredConfig } from "./oci.ts";
import { Sharing, type SharingOptions } from "./sharing.ts";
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
  /** The layer names, if they differ from the config's diff_ids. */
  layers?: readonly string[];
}

export class ImageStore {
  readonly root: string;
  readonly transfers = new Transfers();
  readonly #images = new Map<string, ImageRecord>();
  readonly #configs = new Map<string, ImageConfig>();
  readonly #layers: LayerStore;
  readonly #sharing: Sharing;

  /** Opens or creates a store. Only one process may have it open. */
  constructor(root: string, sharing: SharingOptions = {}) {
    this.root = root;
    mkdirSync(join(root, "blobs/sha256"), { recursive: true, mode: 0o711 });
    const table = readJson<Table>(join(root, "images.json"));
    if (table !== undefined && table.version !== 1)
      throw new Error(`${root}/images.json was written by a newer version (${table.version})`);
    this.#layers = new LayerStore(root);
    this.#sharing = new Sharing(root, sharing);
    for (const image of table?.images ?? []) {
      if (image.layers.every((layer) => this.hasLayer(layer))) this.#images.set(image.id, image);
      else
        logger("cri-runtime").warn(
          "Ignoring an image with missing layers; pull, build or import it again",
          {
            image: image.tags[0] ?? image.id,
          },
        );
    }
  }

  /** Waits until all unpacked layers are synced to disk. */
  async waitForSync(): Promise<void> {
    await Promise.all([this.#layers.waitForSync(), this.#sharing.waitForSync()]);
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
      config = parseStoredConfig(readFileSync(this.#blob(image.id)));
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
    return this.#layers.lowerDirs(image.layers);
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
   * @throws Error if no image has them, or a digest does not match.
   */
  async addLayers(
    diffIds: readonly string[],
    sources: readonly (LayerSource | undefined)[],
    lease: LayerLease,
  ): Promise<string[]> {
    const firstWithSource = diffIds.findIndex((_, i) => sources[i] !== undefined);
    const base = this.#storedBaseLayers(
      diffIds.slice(0, firstWithSource < 0 ? diffIds.length : firstWithSource),
    );
    lease.layers.push(...base, ...diffIds);
    const { LayerAdder } = await import("./add-layers.ts");
    return await new LayerAdder(this.#layers, this.#sharing, lease, base).run(diffIds, sources);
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
   * Adds a layer of a few files without a tar, or links another node's copy. It starts no thread.
   * @param fill writes the layer's files into `diff`, and returns their total size in bytes
   */
  async buildLayer(layer: string, fill: (diff: string) => number): Promise<void> {
    using lease = this.lease([layer]);
    using _claim = await this.#sharing.claim(layer);
    const noLowerLayers = async () => [];
    for (const { dir, info } of this.#sharing.onOtherNodes(layer, [])) {
      try {
        await this.#layers.create(layer, noLowerLayers, lease, async (diff) => {
          linkTree(join(dir, "diff"), this.#sharing.linkable(diff), info.entries);
          return info;
        });
        return;
      } catch (error) {
        logger("cri-runtime").info("Failed to link a shared layer; trying its next source", {
          layer,
          from: dir,
          err: errorMessage(error),
        });
      }
    }
    await this.#layers.create(layer, noLowerLayers, lease, async (diff) => {
      makeLayerRoot(diff);
      const size = fill(this.#sharing.linkable(diff));
      return { fits: "any", size, entries: countEntries(diff) };
    });
  }

  /** Removes the layers created under a lease, unless they are now used elsewhere. */
  async releaseAndPrune(lease: LayerLease): Promise<void> {
    lease[Symbol.dispose]();
    for (const layer of lease.createdLayers) await this.#removeLayer(layer, new Set());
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
      other.tags = other.tags.filter((t) => !tags.includes(t));
      other.digests = other.digests.filter((d) => !digests.includes(d));
    }
    const nestedManifests = [...new Set([...(before?.nestedManifests ?? []), ...nested])];
    const size = configBytes.length + layers.reduce((sum, l) => sum + this.#layers.sizeOf(l), 0);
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

  /**
   * Removes an image and its unused layers, or only untags it if it has other names. Layers in
   * `inUse` are kept.
   */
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
    for (const layer of this.#layers.list()) await this.#removeLayer(layer, inUse);
    const digests = this.list().flatMap((i) => [
      i.id,
      ...i.digests.map((d) => d.slice(d.indexOf("@") + 1)),
      ...(i.nestedManifests ?? []),
    ]);
    const blobs = new Set(digests.filter(isSha256).map(digestHex));
    for (const entry of readdirSync(join(this.root, "blobs/sha256"))) {
      if (!blobs.has(entry)) rmSync(join(this.root, "blobs/sha256", entry), { force: true });
    }
  }

  async #removeLayer(layer: string, inUse: ReadonlySet<string>): Promise<void> {
    // Checked for each layer, because images may be added between removals.
    if (!inUse.has(layer) && !this.list().some(({ layers }) => layers.includes(layer)))
      await this.#layers.remove(layer);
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
