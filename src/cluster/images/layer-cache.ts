// What commands do with the user's layer cache.
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { mustRun } from "../../platform/process.ts";
import { removeDirIfEmpty } from "../../platform/remove-tree.ts";
import { isLinux } from "../../platform/system.ts";
import { LayerCache } from "../../runtime/images/cache.ts";
import { openCacheDir } from "../../runtime/images/cache-dir.ts";
import { describeLayer } from "../../runtime/images/layer-dir.ts";
import { namesIn, removeGarbage, uniqueName } from "../../runtime/images/layer-pool.ts";
import { poolDirIn } from "../../runtime/images/sharing.ts";
import { openUserNamespace, removeAsMappedRoot } from "../machine/namespaces/id-map.ts";
import type { DataDir } from "../model/data-dir.ts";
import { ignoreSystemError } from "../model/state-dir.ts";
import { isRoot } from "../model/user.ts";
import { imageStoreOf, layerCacheDir } from "./layer-sharing.ts";

/** Deleting fewer files than this takes too little time to leave it to another process. */
const MIN_FILES_FOR_BACKGROUND = 5000;

/** The bytes that count toward the cache's size limit; 0 if the cache is another user's. */
export function layerCacheSize(): number {
  try {
    return new LayerCache(layerCacheDir()).entries().reduce((sum, { size = 0 }) => sum + size, 0);
  } catch (error) {
    ignoreSystemError(error);
    return 0;
  }
}

const openCache = (): LayerCache | undefined =>
  isLinux && existsSync(layerCacheDir())
    ? new LayerCache(openCacheDir(layerCacheDir()))
    : undefined;

/** A rootless cluster's layers have files of subordinate IDs. */
const remove = (dirs: readonly string[]): Promise<void> =>
  isRoot() ? removeGarbage(dirs) : removeAsMappedRoot(dirs);

export const removeCacheDir = async (dir: string): Promise<void> => remove([openCacheDir(dir)]);

/** Removes what is left of a cache that has no layers and no users. */
function removeIfEmpty({ dir }: LayerCache): void {
  if (["holders", "layers", "tmp"].some((name) => namesIn(join(dir, name)).length > 0)) return;
  for (const name of ["claims", "holders", "layers", "manifests", "tmp", ""])
    removeDirIfEmpty(join(dir, name));
  if (!process.env.KUBUN_HOME) removeDirIfEmpty(dirname(layerCacheDir()));
}

/** Empties the cache. Clusters keep their layers, and may go on pulling meanwhile. */
export async function clearLayerCache(): Promise<void> {
  const cache = openCache();
  if (cache === undefined) return;
  await remove(cache.clear());
  removeIfEmpty(cache);
}

async function removeInBackground(dirs: readonly string[]): Promise<void> {
  using namespace = isRoot() ? undefined : await openUserNamespace();
  const script = 'cd /; setsid rm -rf -- "$@" </dev/null >/dev/null 2>&1 &';
  await mustRun([...(namespace?.enter ?? []), "sh", "-c", script, "sh", ...dirs]);
}

const areLarge = (layerDirs: readonly string[]): boolean =>
  layerDirs.reduce((sum, dir) => sum + describeLayer(dir).entries, 0) >= MIN_FILES_FOR_BACKGROUND;

/**
 * Moves the layers of a cluster that is about to be deleted into the cache's garbage, if they are
 * many and on the same file system. If their removal is interrupted, any cluster finishes it.
 */
function discardClusterLayers(dir: DataDir, cache: LayerCache): boolean {
  try {
    const layers = join(poolDirIn(imageStoreOf(dir.path)), "layers");
    if (!areLarge(namesIn(layers).map((id) => join(layers, id)))) return false;
    const trash = join(cache.dir, "tmp", uniqueName("deleted"));
    mkdirSync(dirname(trash), { recursive: true, mode: 0o700 });
    renameSync(layers, trash);
    return true;
  } catch (error) {
    ignoreSystemError(error);
    return false;
  }
}

/**
 * Deletes a stopped cluster's data with `purge`, and the layers of the cache that only it needed.
 * The files of large images may still be being removed when this resolves.
 */
export async function purgeWithLayers<T>(dir: DataDir, purge: () => Promise<T>): Promise<T> {
  // A cache that this user must not use is no reason to keep a cluster.
  const cache = await Promise.try(openCache).catch(() => undefined);
  if (cache === undefined) return await purge();
  const hasDiscarded = discardClusterLayers(dir, cache);
  const result = await purge();
  const garbage = cache.sweep();
  if (hasDiscarded || areLarge(garbage)) await removeInBackground(garbage);
  else await remove(garbage);
  removeIfEmpty(cache);
  return result;
}
