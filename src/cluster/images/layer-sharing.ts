// Where the nodes of a machine find each other's layers, and the user's layer cache.
import { readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { toBytes } from "../../api/quantity.ts";
import type { SharingOptions } from "../../runtime/images/sharing.ts";
import { isNodeDir } from "../model/layout.ts";
import type { NodeHome } from "../model/node-layout.ts";
import { StateSubdir, stateDir } from "../model/state-dir.ts";

/**
 * The layer cache of this process's user. Under sudo that is root. Running containers use its
 * files, so it is not where cache cleaners look.
 */
export const layerCacheDir = (): string => join(stateDir(), StateSubdir.layers);

/** The image store of a node, whose directory of images and containers is in `parent`. */
export const imageStoreOf = (parent: string, node = "node"): string =>
  join(parent, node, "runtime/images");

export function layerSharing(
  { dir, runtimeDir }: Pick<NodeHome, "dir" | "runtimeDir">,
  imageCacheSize?: string,
): SharingOptions {
  return {
    node: basename(dir),
    // Listed each time, because nodes are added and removed while the others run.
    stores() {
      const nodes = ["node", ...readdirSync(dirname(dir)).filter(isNodeDir)];
      return new Map(nodes.map((node) => [node, imageStoreOf(dirname(runtimeDir), node)]));
    },
    cache: {
      dir: layerCacheDir(),
      maxSize: imageCacheSize === undefined ? undefined : toBytes(imageCacheSize),
      // The image store may be on a file system that only the cluster has mounted.
      tokenFile: join(dir, "layer-cache-token"),
    },
  };
}
