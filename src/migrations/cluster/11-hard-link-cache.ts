// 0.3.0 and earlier kept a cache of hard links to their clusters' layers. It keeps their space in use,
// and no cluster needs it.
import { existsSync } from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import { isRealRoot } from "../../cluster/model/user.ts";
import { homeDirectory } from "../../platform/home-directory.ts";
import { logger } from "../../platform/log.ts";
import type { ClusterMigration } from "./step.ts";

function cacheDir(): string {
  const { KUBUN_HOME, XDG_CACHE_HOME = "" } = process.env;
  if (KUBUN_HOME) return resolve(KUBUN_HOME, "cache/images");
  if (isRealRoot()) return "/var/cache/kubun/images";
  const caches = isAbsolute(XDG_CACHE_HOME) ? XDG_CACHE_HOME : join(homeDirectory(), ".cache");
  return join(caches, "kubun/images");
}

export const hardLinkCache: ClusterMigration = {
  format: 11,
  async files({ runtime }) {
    if (runtime === "none" || !existsSync(cacheDir())) return;
    const { removeCacheDir } = await import("../../cluster/images/layer-cache.ts");
    await removeCacheDir(cacheDir()).catch((err: unknown) =>
      logger("kubun").warn("Failed to delete an unused layer cache", { dir: cacheDir(), err }),
    );
  },
};
