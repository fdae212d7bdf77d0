// Layers are used before they are synced to disk. Until the sync, each has a marker file with the boot ID. A marker
// from another boot means that the layer may be incomplete.
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { logger } from "../../platform/log.ts";
import { mustRun } from "../../platform/process.ts";
import { errorMessage } from "../model/errors.ts";

/** Milliseconds to batch layers into one sync. */
const SYNC_DELAY = 5000;

export class LayerSyncer {
  readonly #root: string;
  readonly #marks = new Set<string>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #work: Promise<void> = Promise.resolve();

  /** @param root A directory on the file system that has the layers. */
  constructor(root: string) {
    this.#root = root;
  }

  /** Schedules a sync, after which the marker is removed. */
  add(mark: string): void {
    this.#marks.add(mark);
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
    const marks = [...this.#marks];
    this.#marks.clear();
    if (marks.length === 0 || !existsSync(this.#root)) return;
    try {
      // Use a subprocess, because syncfs(2) blocks.
      await mustRun(["sync", "-f", this.#root]);
      await Promise.all(marks.map((mark) => rm(mark, { force: true })));
    } catch (error) {
      logger("cri-runtime").warn("Failed to sync image layers to disk; they will have to be pulled again after a power failure", {
        err: errorMessage(error),
      });
    }
  }
}
