// Finds the layers that a node can take from the other nodes of its cluster and from the user's
// cache.
import { join } from "node:path";
import { logger } from "../../platform/log.ts";
import { machineRoot } from "../../platform/machine-root.ts";
import { errorMessage } from "../model/errors.ts";
import { type CacheSettings, LayerCache, openCacheDir } from "./cache.ts";
import { claim } from "./claim.ts";
import { resolveInside } from "./layer.ts";
import { type FoundLayer, findLayerIn, type LayerInfo, readLayerInfo } from "./layer-dir.ts";
import { layerDirIn } from "./layer-store.ts";

export interface SharingOptions {
  /**
   * Lists the image stores of the cluster's nodes on this machine. The first is the same for every
   * node.
   */
  readonly stores?: () => readonly string[];
  readonly cache?: CacheSettings | undefined;
}

/** A layer outside the node's store. Its owner may delete it at any moment. */
export interface SharedLayer {
  readonly dir: string;
  readonly info: LayerInfo;
  /** Set if the layer is in the cache. */
  readonly cache?: LayerCache;
}

const log = logger("cri-runtime");

/** Calls `find`, and treats a directory that cannot be read as one without the layer. */
export function describeShared(find: () => FoundLayer | undefined): SharedLayer | undefined {
  try {
    const found = find();
    const info = found && readLayerInfo(found.dir);
    return info && { dir: found.dir, info };
  } catch (error) {
    log.warn("Failed to look for a shared layer", { err: errorMessage(error) });
    return undefined;
  }
}

export class Sharing {
  readonly #root: string;
  readonly #options: SharingOptions;
  #cache: LayerCache | undefined;

  /** @param root the node's own image store */
  constructor(root: string, options: SharingOptions) {
    this.#root = root;
    this.#options = options;
  }

  /** Returns the path by which hard links to and from a path of the machine can be made. */
  linkable(path: string): string {
    return resolveInside(machineRoot(), path);
  }

  #stores(): readonly string[] {
    return this.#options.stores?.() ?? [this.#root];
  }

  /** Claims a layer among the nodes of the cluster. */
  claim(key: string, signal?: AbortSignal): Promise<Disposable | undefined> {
    return claim(join(this.linkable(this.#stores()[0]!), "claims"), key, signal);
  }

  /** Yields the other nodes' copies of a layer. See `findLayerIn`. */
  *onOtherNodes(diffId: string, lower: readonly string[] | undefined): Generator<SharedLayer> {
    const own = this.linkable(this.#root);
    for (const store of this.#stores()) {
      const shared = describeShared(() => {
        const root = this.linkable(store);
        return root === own
          ? undefined
          : findLayerIn((name) => layerDirIn(root, name), diffId, lower);
      });
      if (shared !== undefined) yield shared;
    }
  }

  /**
   * Opens the cache, or returns undefined if it is off or unsafe. It is checked each time, because
   * it may have been deleted.
   */
  openCache(): LayerCache | undefined {
    const { cache } = this.#options;
    if (cache === undefined) return undefined;
    try {
      const dir = openCacheDir(cache.dir);
      if (this.#cache?.dir !== dir) this.#cache = new LayerCache({ ...cache, dir });
      return this.#cache;
    } catch (error) {
      log.warn("Not using the layer cache", { directory: cache.dir, err: errorMessage(error) });
      return undefined;
    }
  }

  async waitForSync(): Promise<void> {
    await this.#cache?.waitForSync();
  }
}
