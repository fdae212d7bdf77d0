// The layers of one node. Each is a symbolic link to a directory in a pool, on which the node has a
// lease. An unpooled layer has its directory in the link's place. Only the node's runtime
// changes the links; the other nodes of the cluster read them.

import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { basename, dirname, isAbsolute, join, relative } from "node:path";
import { fsyncDirectory } from "../../platform/durable.ts";
import { realPath } from "../../platform/real-path.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { LayerCache } from "./cache.ts";
import {
  chainedName,
  describeLayer,
  findLayerIn,
  isComplete,
  isUsable,
  type LayerInfo,
  wasLostInReboot,
  writeLayerInfo,
} from "./layer-dir.ts";
import { type LayerPool, namesIn, prefixOf, uniqueName } from "./layer-pool.ts";
import { digestHex } from "./oci.ts";
import {
  layerPathIn,
  linkTargetOf,
  mountablePath,
  type PooledLayer,
  type Sharing,
} from "./sharing.ts";
import { LayerSyncer, syncLayers } from "./unsynced.ts";

/** Protects layers that no image refers to yet from garbage collection, until it is disposed of. */
export interface LayerLease extends Disposable {
  /** Names of layers, and IDs of layers in pools; more may be added. */
  readonly layers: string[];
  /** The layers that were added to the store under this lease. */
  readonly createdLayers: string[];
}

/** Creates the directory `diff` with a layer's files. `key` is the prefix of the layer's ID. */
export type FillLayer = (diff: string) => Promise<{ info: LayerInfo; key: string }>;

/** The suffix of a link that is about to take its place. */
const NEXT = ".next";

/** The target of a link in `linkDir`. It is relative within a data directory, which can move. */
export function linkTargetFor({ pool, id }: PooledLayer, linkDir: string): string {
  const dir = mountablePath(pool.dirOf(id));
  return pool instanceof LayerCache ? dir : relative(realPath(linkDir), dir);
}

export class LayerStore {
  readonly root: string;
  readonly #sharing: Sharing;
  readonly #leases = new Set<LayerLease>();
  readonly #syncer = new LayerSyncer();
  /** The names and IDs of layers that become garbage when their containers and leases are gone. */
  readonly #lingering = new Set<string>();

  /** @param root the directory of the image store */
  constructor(root: string, sharing: Sharing) {
    this.root = root;
    this.#sharing = sharing;
    mkdirSync(join(root, "layers"), { recursive: true, mode: 0o711 });
    rmSync(join(root, "tmp"), { recursive: true, force: true });
    mkdirSync(join(root, "tmp"), { mode: 0o700 });
    for (const entry of namesIn(join(root, "layers")))
      if (entry.endsWith(NEXT)) this.#finishReplacement(join(root, "layers", entry));
    for (const name of this.#list()) this.#reopen(name);
  }

  /** A process may have been killed after it moved a directory out of the link's way. */
  #finishReplacement(next: string): void {
    const path = next.slice(0, -NEXT.length);
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) renameSync(next, path);
    else rmSync(next);
  }

  /**
   * Renews a layer's lease and link, because the data directory may have moved. Drops a layer that
   * is gone, or was not synced to disk before a reboot.
   */
  #reopen(name: string): void {
    const path = this.pathOf(name);
    const target = linkTargetOf(path);
    if (target === undefined) {
      if (wasLostInReboot(path)) rmSync(join(path, "size"), { force: true });
      else this.#syncer.add(path);
      return;
    }
    const layer = this.#sharing.locate(basename(target));
    // A layer of the data directory is never given up while it exists.
    if (!layer && !isAbsolute(target) && isComplete(path) && !wasLostInReboot(path)) return;
    if (!layer || wasLostInReboot(layer.pool.dirOf(layer.id)) || !layer.pool.lease(layer.id))
      return rmSync(path);
    if (target !== linkTargetFor(layer, dirname(path))) this.link(name, layer);
    this.#syncer.add(layer.pool.dirOf(layer.id));
  }

  waitForSync(): Promise<void> {
    return this.#syncer.waitForSync();
  }

  /** Resolves when these layers, with their links and leases, would survive a power cut. */
  async sync(names: readonly string[]): Promise<void> {
    const dirs = names.map((name) => this.#writableDirOf(name));
    await syncLayers(dirs);
    for (const dir of dirs.flatMap((dir) => [dir, join(dir, "leases")]))
      if (existsSync(dir)) await fsyncDirectory(dir);
    await fsyncDirectory(join(this.root, "layers"));
  }

  /** The path by which a layer is read. */
  pathOf(name: string): string {
    return layerPathIn(this.root, name);
  }

  #writableDirOf(name: string): string {
    const layer = this.pooled(name);
    return layer?.pool.dirOf(layer.id) ?? this.pathOf(name);
  }

  /**
   * Identifies the directory that a name stands for now, which a container keeps when the name gets
   * another. For an unpooled layer, this is the name.
   */
  idOf(name: string): string {
    return basename(linkTargetOf(this.pathOf(name)) ?? name);
  }

  /** Undefined for a missing layer, and for an unpooled one. */
  pooled(name: string): PooledLayer | undefined {
    const id = this.idOf(name);
    return id === name ? undefined : this.#sharing.locate(id);
  }

  /** Lower directories for overlayfs, topmost first. */
  lowerDirs(names: readonly string[]): string[] {
    // overlayfs rejects duplicate directories. Keeping only the upper occurrence is equivalent.
    return [...new Set(names.map((name) => join(this.pathOf(name), "diff")).reverse())];
  }

  has(name: string): boolean {
    return isComplete(this.pathOf(name));
  }

  describe(name: string): Omit<LayerInfo, "fingerprint"> {
    return describeLayer(this.pathOf(name));
  }

  /**
   * Returns the name of a stored layer that is valid on these lower layers, if any. See
   * `findLayerIn`.
   */
  find(diffId: string, lower: readonly string[] | undefined): string | undefined {
    return findLayerIn((name) => this.pathOf(name), diffId, lower);
  }

  /**
   * Protects layers from garbage collection. Take the lease before adding them, and keep it until
   * their image is added.
   */
  lease(layers: readonly string[] = []): LayerLease {
    const lease: LayerLease = {
      layers: [...layers],
      createdLayers: [],
      [Symbol.dispose]: () => void this.#leases.delete(lease),
    };
    this.#leases.add(lease);
    return lease;
  }

  /** Takes the node's lease on a layer of a pool. Returns false if the layer is gone. */
  hold({ pool, id }: PooledLayer, lease: LayerLease): boolean {
    lease.layers.push(id);
    return pool.lease(id);
  }

  /** A directory for work in progress, on the store's file system. */
  makeTempDir(): string {
    return mkdtempSync(join(this.root, "tmp", "w-"));
  }

  /** Creates a layer in a pool, without a name in the store. It appears complete or not at all. */
  async addToPool(pool: LayerPool, lease: LayerLease, fill: FillLayer): Promise<PooledLayer> {
    const work = pool.makeWorkDir();
    try {
      const { info, key } = await fill(join(work, "diff"));
      writeLayerInfo(work, info);
      const id = uniqueName(key);
      lease.layers.push(id);
      pool.commit(work, id);
      return { pool, id };
    } finally {
      await removeTree(work);
    }
  }

  /**
   * Returns the name that a layer gets in this store.
   * @param lowerNames is called only if the name depends on the lower layers
   */
  async nameFor(
    diffId: string,
    { fits }: LayerInfo,
    lowerNames: () => Promise<readonly string[]>,
  ): Promise<string> {
    const isTaken = (): boolean => isUsable(this.pathOf(diffId));
    const needsLower = fits === "same" || (isTaken() && this.find(diffId, undefined) === undefined);
    const lower = needsLower ? await lowerNames() : undefined;
    const needsChain = lower !== undefined && (lower.length > 0 || isTaken());
    return this.find(diffId, lower) ?? (needsChain ? chainedName(lower, diffId) : diffId);
  }

  /** Gives a name to a layer that `lease` holds, unless the store has got one meanwhile. */
  add(name: string, layer: PooledLayer, lease: LayerLease): void {
    lease.layers.push(name);
    if (isUsable(this.pathOf(name))) return this.discard(layer);
    lease.createdLayers.push(name);
    this.link(name, layer);
  }

  /** Leaves a layer that the node holds, but does not need, to the next collection. */
  discard({ id }: PooledLayer): void {
    this.#lingering.add(id);
  }

  /** Points a name at a layer that the node holds. Containers keep what they have mounted. */
  link(name: string, layer: PooledLayer): void {
    const path = this.pathOf(name);
    const before = lstatSync(path, { throwIfNoEntry: false });
    if (before !== undefined) this.#lingering.add(this.idOf(name));
    rmSync(path + NEXT, { force: true });
    symlinkSync(linkTargetFor(layer, dirname(path)), path + NEXT);
    if (before?.isDirectory()) {
      mkdirSync(join(this.root, "replaced"), { recursive: true, mode: 0o700 });
      renameSync(path, join(this.root, "replaced", uniqueName(digestHex(name))));
    }
    renameSync(path + NEXT, path);
    // The process that added the layer may be killed before it syncs.
    this.#syncer.add(layer.pool.dirOf(layer.id));
  }

  /** The names of all layers, complete or not. */
  #list(): string[] {
    return namesIn(join(this.root, "layers")).flatMap((entry) =>
      /^[0-9a-f]{64}$/.test(entry) ? `sha256:${entry}` : [],
    );
  }

  #leased(): Set<string> {
    return new Set([...this.#leases].flatMap(({ layers }) => layers));
  }

  /** Removes a layer that no container has used, unless it is leased. Returns the garbage. */
  removeUnused(name: string): string[] {
    const layer = this.pooled(name);
    const leased = this.#leased();
    if (layer === undefined || leased.has(name) || leased.has(layer.id)) return [];
    rmSync(this.pathOf(name));
    return layer.pool.release(layer.id);
  }

  /** Whether a layer that was replaced or left by its images has since lost its last user. */
  hasGarbage(inUse: () => ReadonlySet<string>): boolean {
    if (this.#lingering.size === 0) return false;
    return !this.#lingering.isSubsetOf(this.#leased().union(inUse()));
  }

  /**
   * Gives up every layer that is not needed, and returns the directories to delete. It does not
   * yield, so no image or container can appear in between.
   * @param ofImages the names of the layers of all images
   * @param inUse the IDs of the layers of all containers
   */
  sweep(ofImages: ReadonlySet<string>, inUse: ReadonlySet<string>): string[] {
    const busy = this.#leased().union(inUse);
    const garbage: string[] = [];
    const linkedIds = new Set<string>();
    this.#lingering.clear();
    for (const name of this.#list()) {
      if (ofImages.has(name) || busy.has(name)) linkedIds.add(this.idOf(name));
      else garbage.push(this.#moveToTrash(this.pathOf(name)));
      if (!ofImages.has(name) && inUse.has(name)) this.#lingering.add(name);
    }
    for (const entry of namesIn(join(this.root, "replaced"))) {
      const name = `sha256:${prefixOf(entry)}`;
      if (busy.has(name)) this.#lingering.add(name);
      else garbage.push(join(this.root, "replaced", entry));
    }
    for (const id of busy)
      if (!id.startsWith("sha256:") && !linkedIds.has(id)) this.#lingering.add(id);
    return [...garbage, ...this.#sharing.sweep(linkedIds.union(busy))];
  }

  /** It creates no directory, for which a full disk would have no room. */
  #moveToTrash(path: string): string {
    const trash = join(this.root, "tmp", uniqueName("deleted"));
    renameSync(path, trash);
    return trash;
  }
}
