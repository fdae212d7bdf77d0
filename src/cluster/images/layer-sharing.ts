// Where the nodes of a machine find each other's layers, and the user's layer cache.
import { homedir } from "node:os";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { toBytes } from "../../api/quantity.ts";
import { GIB } from "../../platform/byte-size.ts";
import type { SharingOptions } from "../../runtime/images/sharing.ts";
import { isNodeDir } from "../model/layout.ts";
import type { NodeHome } from "../model/node-layout.ts";
import { tryReadDir } from "../model/state-dir.ts";
import { isRealRoot } from "../model/user.ts";

const DEFAULT_CACHE_SIZE = 10 * GIB;

/**
 * The layer cache of this process's user. Under sudo that is root, who ignores the home directory
 * of the calling user.
 */
export function layerCacheDir(): string {
  const { KUBUN_HOME, XDG_CACHE_HOME = "" } = process.env;
  if (KUBUN_HOME) return resolve(KUBUN_HOME, "cache/images");
  if (isRealRoot()) return "/var/cache/kubun/images";
  return join(
    isAbsolute(XDG_CACHE_HOME) ? XDG_CACHE_HOME : join(homedir(), ".cache"),
    "kubun/images",
  );
}

/**
 * The cache's size limit in bytes; 0 if it is off. @throws Error for an invalid
 * KUBUN_IMAGE_CACHE_SIZE
 */
function layerCacheLimit(): number {
  const text = process.env.KUBUN_IMAGE_CACHE_SIZE;
  if (!text) return DEFAULT_CACHE_SIZE;
  if (/^\d+(\.\d+)?([KMGT]i|[kMGT])?$/.test(text)) return toBytes(text);
  throw new Error(
    `invalid value ${JSON.stringify(text)} for KUBUN_IMAGE_CACHE_SIZE: must be a size such as 20Gi, or 0 for no cache`,
  );
}

export function layerSharing({
  dir,
  runtimeDir,
}: Pick<NodeHome, "dir" | "runtimeDir">): SharingOptions {
  const parent = dirname(runtimeDir);
  const maxSize = layerCacheLimit();
  return {
    // Listed each time, because nodes are added and removed while the others run.
    stores() {
      const nodes = new Set(["node", ...tryReadDir(dirname(dir)).filter(isNodeDir)]);
      return [...nodes].map((node) => join(parent, node, "runtime/images"));
    },
    cache: maxSize > 0 ? { dir: layerCacheDir(), maxSize } : undefined,
  };
}
