// Copies layers into the cluster's pool, such as those of the cache that a user's image needs.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { fsyncDirectory } from "../../platform/durable.ts";
import { errorCode } from "../../platform/errors.ts";
import { logger } from "../../platform/log.ts";
import { LayerCache } from "./cache.ts";
import { markDamaged, readLayerInfo } from "./layer-dir.ts";
import type { LayerLease, LayerStore } from "./layer-store.ts";
import { digestHex } from "./oci.ts";
import type { PooledLayer, Sharing } from "./sharing.ts";
import { runInThread } from "./threads.ts";
import { syncLayers, writeBehind } from "./unsynced.ts";

const log = logger("cri-runtime");

export class DamagedLayer extends Error {
  override name = "DamagedLayer";
}

/** Compares a layer's files with its fingerprint. A layer that differs is not used for new images. */
export async function checkIntact({ pool, id }: PooledLayer): Promise<boolean> {
  const dir = pool.dirOf(id);
  const { fingerprint: expected, linksToHost = false } = readLayerInfo(dir) ?? {};
  const layer = { diff: join(dir, "diff"), linksToHost };
  const actual = await runInThread("summarize", layer).catch((error: unknown) => {
    if (!["ENOENT", "ENOTDIR", "EIO"].includes(errorCode(error))) throw error;
    return undefined;
  });
  if (actual !== undefined && actual.fingerprint === expected) return true;
  log.warn("The files of a layer have changed; new images will not use it", { directory: dir });
  markDamaged(dir);
  return false;
}

export class Relocator {
  readonly #store: LayerStore;
  readonly #sharing: Sharing;

  constructor(store: LayerStore, sharing: Sharing) {
    this.#store = store;
    this.#sharing = sharing;
  }

  #isCached(name: string): boolean {
    return this.#store.pooled(name)?.pool instanceof LayerCache;
  }

  /**
   * Makes a layer independent of the cache.
   * @throws DamagedLayer if the cache's copy has changed
   */
  async moveOutOfCache(name: string, lease: LayerLease): Promise<void> {
    if (!this.#isCached(name)) return;
    using _claim = await this.#sharing.claim(`copy ${name}`);
    const cached = this.#store.pooled(name);
    if (!(cached?.pool instanceof LayerCache) || this.#useOtherNodesCopy(name, lease)) return;
    const copied = this.#copy(name, lease);
    // The check comes second, so that it also covers changes during the copy.
    await Promise.allSettled([copied]);
    if (await checkIntact(cached)) return this.#store.link(name, await copied);
    await copied.then(
      (copy) => this.#store.discard(copy),
      () => undefined,
    );
    throw new DamagedLayer(`the cached layer ${name} is damaged`);
  }

  /** Replaces a layer with a durable copy in the pool. The caller has claimed it. */
  async replaceWithCopy(name: string, lease: LayerLease): Promise<void> {
    if (!this.#useOtherNodesCopy(name, lease))
      this.#store.link(name, await this.#copy(name, lease));
    await this.#store.sync([name]);
  }

  #useOtherNodesCopy(name: string, lease: LayerLease): boolean {
    const { fits } = this.#store.describe(name);
    for (const shared of this.#sharing.named(name)) {
      const dir = shared.pool.dirOf(shared.id);
      // Without "fits", the name does not say on which lower layers a layer was unpacked.
      const isSame = fits !== undefined && shared.info.fits === fits;
      // The layer that it replaces may already be safe from a power cut.
      const isSafe = !(shared.pool instanceof LayerCache) && existsSync(join(dir, "synced"));
      if (!isSame || !isSafe || !this.#store.hold(shared, lease)) continue;
      this.#store.link(name, shared);
      return true;
    }
    return false;
  }

  /** Resolves with a copy that would survive a power cut. */
  async #copy(name: string, lease: LayerLease): Promise<PooledLayer> {
    const pool = this.#sharing.clusterPool;
    const known = this.#store.describe(name);
    const from = join(this.#store.pathOf(name), "diff");
    const copy = await this.#store.addToPool(pool, lease, async (to) => {
      using _writing = writeBehind(pool.dir);
      const summary = await runInThread("copy", { from, to });
      return { info: { ...known, ...summary }, key: digestHex(name) };
    });
    await syncLayers([pool.dirOf(copy.id)]);
    await fsyncDirectory(pool.dirOf(copy.id));
    return copy;
  }
}
