// What `kubun image` does with the user's layer cache.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { isLinux } from "../../platform/system.ts";
import { LayerCache, listCache, openCacheDir } from "../../runtime/images/cache.ts";
import { ignoreSystemError } from "../model/state-dir.ts";
import { isRoot } from "../model/user.ts";
import { layerCacheDir } from "./layer-sharing.ts";

/** The bytes that count toward the cache's size limit; 0 if the cache is another user's. */
export function layerCacheSize(): number {
  try {
    return listCache(layerCacheDir()).reduce((sum, { size = 0 }) => sum + size, 0);
  } catch (error) {
    ignoreSystemError(error);
    return 0;
  }
}

/** Empties the cache. Clusters keep their layers, and may go on pulling meanwhile. */
export async function clearLayerCache(): Promise<void> {
  if (!isLinux || !existsSync(layerCacheDir())) return;
  const dir = openCacheDir(layerCacheDir());
  if (isRoot()) return await new LayerCache({ dir, maxSize: 0 }).shrink(0);
  const { removeAsMappedRoot } = await import("../namespaces/id-map.ts");
  await removeAsMappedRoot([...listCache(dir).map((entry) => entry.dir), join(dir, "tmp")]);
}
