// Opens the pools from which a node uses layers: its cluster's, and the user's cache.

import { existsSync, mkdirSync, readlinkSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { errorCode, errorMessage } from "../../platform/errors.ts";
import { logger } from "../../platform/log.ts";
import { machineRoot } from "../../platform/machine-root.ts";
import { LayerCache } from "./cache.ts";
import { openCacheDir } from "./cache-dir.ts";
import { Registration } from "./cache-holders.ts";
import { claim } from "./claim.ts";
import { resolveInside } from "./layer.ts";
import { findLayerIn, type LayerInfo, type LayerOrigin, readLayerInfo } from "./layer-dir.ts";
import { LayerPool, removeGarbage } from "./layer-pool.ts";
import { digestHex } from "./oci.ts";

export interface CacheSettings {
  readonly dir: string;
  /** The size limit in bytes, if it is not the default. With 0, the node adds nothing. */
  readonly maxSize?: number | undefined;
  /** The file that proves that the node exists (cache-holders.ts). */
  readonly tokenFile: string;
}

export interface SharingOptions {
  /** This node's name among `stores`. */
  readonly node: string;
  /**
   * Lists the image stores of the cluster's nodes on this machine, by name. The first has the
   * cluster's pool. A node that is not listed loses its leases.
   */
  readonly stores: () => ReadonlyMap<string, string>;
  readonly cache?: CacheSettings | undefined;
}

export interface PooledLayer {
  readonly pool: LayerPool;
  readonly id: string;
}

/** A layer that may be deleted at any moment, until the node has a lease on it. */
export interface SharedLayer extends PooledLayer {
  readonly info: LayerInfo;
}

const log = logger("cri-runtime");

/** The path of a layer in the image store at `root`. */
export const layerPathIn = (root: string, name: string): string =>
  join(root, "layers", digestHex(name));

/** The directory of the pool in the image store at `root`. */
export const poolDirIn = (root: string): string => join(root, "pool");

/** The target of a store's link to a layer; undefined if there is nothing, or a directory. */
export function linkTargetOf(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch (error) {
    if (errorCode(error) === "ENOENT" || errorCode(error) === "EINVAL") return undefined;
    throw error;
  }
}

/** An isolated node sees the pools read-only, and writes to them through the machine's root. */
const writablePath = (path: string): string => resolveInside(machineRoot(), path);

/** The inverse of `writablePath`: the path by which containers mount a layer. */
export const mountablePath = (path: string): string => path.slice(machineRoot().length);

/** False in an isolated node whose pool was deleted and made again. */
function isMountable(dir: string): boolean {
  const written = statSync(dir, { bigint: true });
  const mounted = statSync(mountablePath(dir), { bigint: true, throwIfNoEntry: false });
  return mounted?.dev === written.dev && mounted.ino === written.ino;
}

export class Sharing implements Disposable {
  /** False for a runtime that runs by itself. */
  readonly isInCluster: boolean;
  /** Gets the layers that stay in the data directory. */
  readonly clusterPool: LayerPool;
  /** Also has the pool of the node's own store, which it uses if it cannot mount the first node's. */
  readonly #clusterPools: readonly LayerPool[];
  readonly #options: SharingOptions;
  #opened: { cache: LayerCache; registration: Registration } | undefined;
  #lastWarning = "";
  #lastShortage = "";

  /** @param root the node's own image store */
  constructor(root: string, options?: SharingOptions) {
    this.isInCluster = options !== undefined;
    this.#options = options ?? { node: "node", stores: () => new Map([["node", root]]) };
    const [firstStore] = this.#options.stores().values();
    const first = writablePath(poolDirIn(firstStore!));
    mkdirSync(first, { recursive: true, mode: 0o700 });
    const dirs = new Set([...(isMountable(first) ? [first] : []), writablePath(poolDirIn(root))]);
    this.#clusterPools = [...dirs].map((dir) => new LayerPool(dir, this.#options.node));
    this.clusterPool = this.#clusterPools[0]!;
    for (const pool of this.#clusterPools) pool.removeOwnWork();
  }

  /** Finds the pool that has a layer. */
  locate(id: string): PooledLayer | undefined {
    const hasLayer = (pool: LayerPool | undefined): boolean =>
      pool !== undefined && existsSync(pool.dirOf(id));
    const pool = this.#clusterPools.find(hasLayer) ?? [this.openCache()].find(hasLayer);
    return pool && { pool, id };
  }

  /** Claims a layer among the nodes of the cluster. */
  claim(key: string, signal?: AbortSignal): Promise<Disposable | undefined> {
    return claim(join(this.clusterPool.dir, "claims"), key, signal);
  }

  /** Yields the layers of this name that the cluster's nodes use. */
  *named(name: string): Generator<SharedLayer> {
    for (const store of this.#options.stores().values()) {
      const layer = this.#linkedIn(store, name);
      const info = layer && readLayerInfo(layer.pool.dirOf(layer.id));
      if (info !== undefined) yield { ...layer!, info };
    }
  }

  #linkedIn(store: string, name: string): PooledLayer | undefined {
    const target = linkTargetOf(layerPathIn(writablePath(store), name));
    return target === undefined ? undefined : this.locate(basename(target));
  }

  /** Yields the layers of other nodes that fit these lower layers. See `findLayerIn`. */
  *onOtherNodes(diffId: string, lower: readonly string[] | undefined): Generator<SharedLayer> {
    for (const [node, store] of this.#options.stores()) {
      if (node === this.#options.node) continue;
      const shared = findShared((name) => this.#linkedIn(store, name), diffId, lower);
      if (shared !== undefined) yield shared;
    }
  }

  /** Finds a layer that was downloaded as the same blob from the same registry. */
  inCache(
    origin: LayerOrigin,
    diffId: string,
    lower: readonly string[] | undefined,
  ): SharedLayer | undefined {
    const pool = this.cacheToReuse();
    const layerNamed = (name: string): PooledLayer | undefined => {
      const id = pool?.find(origin, name);
      return id === undefined ? undefined : { pool: pool!, id };
    };
    return findShared(layerNamed, diffId, lower);
  }

  /** Returns the cache, unless it is off. */
  cacheToReuse(): LayerCache | undefined {
    return this.#isCacheOn ? this.openCache() : undefined;
  }

  get #isCacheOn(): boolean {
    return this.#options.cache !== undefined && this.#options.cache.maxSize !== 0;
  }

  #warn(error: unknown): undefined {
    const err = errorMessage(error);
    if (err !== this.#lastWarning)
      log.warn("Not using the layer cache", { directory: this.#options.cache?.dir, err });
    this.#lastWarning = err;
  }

  /** Returns the cache, unless it does not exist or is unsafe. It may be deleted at any time. */
  openCache({ creates = false } = {}): LayerCache | undefined {
    const settings = this.#options.cache;
    if (settings === undefined) return undefined;
    if (this.#opened?.registration.isCurrent) return this.#opened.cache;
    this[Symbol.dispose]();
    try {
      if (!creates && !existsSync(writablePath(settings.dir))) return undefined;
      const dir = openCacheDir(settings.dir);
      if (!isMountable(dir)) throw new Error("the node has not mounted it; restart the cluster");
      const registration = new Registration(dir, settings.tokenFile);
      const cache = new LayerCache(dir, registration.holder, settings.maxSize);
      this.#opened = { cache, registration };
      cache.removeOwnWork();
      return cache;
    } catch (error) {
      return this.#warn(error);
    }
  }

  /** Whether the cache is on another file system than the cluster's pool. */
  isOnOtherDisk(cache: LayerCache): boolean {
    const device = (dir: string) => statSync(dir, { bigint: true, throwIfNoEntry: false })?.dev;
    return device(cache.dir) !== device(this.clusterPool.dir);
  }

  /** Returns the cache if new layers should go there. */
  cacheForNewLayers(): LayerCache | undefined {
    const cache = this.#isCacheOn ? this.openCache({ creates: true }) : undefined;
    if (cache === undefined) return undefined;
    try {
      if (cache.shortage() !== undefined && this.isOnOtherDisk(cache)) return undefined;
      cache.probe();
      return cache;
    } catch (error) {
      return this.#warn(error);
    }
  }

  /** Ends this node's leases that it does not need, and those of nodes that are gone. */
  sweep(neededIds: ReadonlySet<string>): string[] {
    const isUnneeded = (pool: LayerPool, holder: string, id: string | undefined): boolean =>
      holder === pool.holder && id !== undefined && !neededIds.has(id);
    const known = this.#options.stores();
    // The second look is for a node that has just been added.
    const isGone = (node: string): boolean =>
      this.isInCluster && !known.has(node) && !this.#options.stores().has(node);
    const cache = this.openCache();
    return [
      ...this.#clusterPools.flatMap((pool) =>
        pool.sweep((holder, id) => isUnneeded(pool, holder, id) || isGone(holder)),
      ),
      ...(cache?.sweep((holder, id) => isUnneeded(cache, holder, id)) ?? []),
    ];
  }

  /** Lets the cache give way if its disk is filling up. While there is room, it costs a statfs(2). */
  async makeRoom(): Promise<void> {
    try {
      const cache = this.openCache();
      const shortage = cache?.shortage();
      // Nothing was left to evict the last time, and the disk has not changed since.
      if (shortage === undefined || JSON.stringify(shortage) === this.#lastShortage) return;
      this.#lastShortage = JSON.stringify(shortage);
      await removeGarbage(cache!.giveWay(shortage));
    } catch (error) {
      log.warn("Failed to shrink the layer cache", { err: errorMessage(error) });
    }
  }

  /** Deletes the cached layers that no node uses. Resolves with whether there were any. */
  async clearCache(): Promise<boolean> {
    const garbage = this.openCache()?.clear() ?? [];
    await removeGarbage(garbage);
    return garbage.length > 0;
  }

  [Symbol.dispose](): void {
    this.#opened?.registration[Symbol.dispose]();
    this.#opened = undefined;
  }
}

/** `findLayerIn` for pools. A directory that cannot be read counts as one without the layer. */
function findShared(
  layerNamed: (name: string) => PooledLayer | undefined,
  diffId: string,
  lower: readonly string[] | undefined,
): SharedLayer | undefined {
  try {
    const dirOf = (name: string): string | undefined => {
      const layer = layerNamed(name);
      return layer?.pool.dirOf(layer.id);
    };
    const name = findLayerIn(dirOf, diffId, lower);
    const layer = name === undefined ? undefined : layerNamed(name);
    const info = layer && readLayerInfo(layer.pool.dirOf(layer.id));
    return info && { ...layer!, info };
  } catch (error) {
    log.warn("Failed to look for a shared layer", { err: errorMessage(error) });
    return undefined;
  }
}
