// Layers are used before they are synced to disk. Until the sync, each has a marker file with the
// boot ID. A marker from another boot means that the layer may be incomplete. After the sync, the
// marker is renamed to "synced".
import { existsSync, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { logger } from "../../platform/log.ts";
import { mustRun } from "../../platform/process.ts";
import { errorMessage } from "../model/errors.ts";

/** Milliseconds to batch layers into one sync. */
const SYNC_DELAY = 5000;

/**
 * Distinguishes a marker from that of a later layer in the same place. Undefined if there is none.
 */
function markerIdentity(layerDir: string): string | undefined {
  const stats = statSync(join(layerDir, "unsynced"), { bigint: true, throwIfNoEntry: false });
  return stats && `${stats.ino} ${stats.ctimeNs}`;
}

function markSynced(layerDir: string): void {
  try {
    renameSync(join(layerDir, "unsynced"), join(layerDir, "synced"));
  } catch (error) {
    // Other processes also sync and evict the layers of the cache.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}

export class LayerSyncer {
  readonly #root: string;
  readonly #layerDirs = new Set<string>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #work: Promise<void> = Promise.resolve();

  /** @param root A directory on the file system that has the layers. */
  constructor(root: string) {
    this.#root = root;
  }

  /** Schedules a sync, after which the layer's marker is renamed. */
  add(layerDir: string): void {
    this.#layerDirs.add(layerDir);
    this.#timer ??= setTimeout(() => void this.waitForSync(), SYNC_DELAY).unref();
  }

  /** Syncs all layers. On failure, logs the error and keeps the markers. */
  waitForSync(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#work = this.#work.then(() => this.#sync());
    return this.#work;
  }

  async #sync(): Promise<void> {
    const layerDirs = [...this.#layerDirs];
    this.#layerDirs.clear();
    try {
      const markers = layerDirs
        .map((dir) => ({ dir, identity: markerIdentity(dir) }))
        .filter(({ identity }) => identity !== undefined);
      if (markers.length === 0 || !existsSync(this.#root)) return;
      // Use a subprocess, because syncfs(2) blocks.
      await mustRun(["sync", "-f", this.#root]);
      for (const { dir, identity } of markers)
        if (markerIdentity(dir) === identity) markSynced(dir);
    } catch (error) {
      logger("cri-runtime").warn(
        "Failed to sync image layers to disk; they will have to be pulled again after a power failure",
        {
          err: errorMessage(error),
        },
      );
    }
  }
}
