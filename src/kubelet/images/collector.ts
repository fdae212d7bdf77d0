// Image garbage collection: deletes unused images when the image file system is over 85% full,
// until it is at 80%.

import type { Logger } from "../../platform/log.ts";
import { type Clock, every, realClock, type Timer, UNREF } from "../../platform/time/clock.ts";
import type * as pb from "../../rpc/gen/cri/runtime_pb.ts";
import { type Cri, formatRpcError } from "../cri/client.ts";
import { fileSystemCapacity } from "../node/machine.ts";
import type { ImageManager } from "./manager.ts";

const PERIOD = 300_000;

export interface Candidate {
  id: string;
  size: number;
  /**
   * When the image was last in use or, failing that, first seen, in milliseconds since the epoch.
   */
  lastUsed: number;
}

export interface CollectorSettings {
  /** The disk usage in percent above which images are deleted. */
  imageGCHighThresholdPercent: number;
  imageGCLowThresholdPercent: number;
  /** Milliseconds for which an image must be unused before it can be deleted. */
  imageMinimumGCAge: number;
  /** Milliseconds after which an unused image is always deleted; 0 disables this. */
  imageMaximumGCAge: number;
}

/**
 * Selects images to delete, least recently used first, until `bytes` are free. Skips images used
 * within `age` milliseconds.
 */
export function selectImagesToDelete(
  candidates: readonly Candidate[],
  bytes: number,
  now: number,
  age: number,
): string[] {
  const chosen: string[] = [];
  let freed = 0;
  for (const c of [...candidates].sort((a, b) => a.lastUsed - b.lastUsed)) {
    if (freed >= bytes) break;
    if (now - c.lastUsed < age) continue;
    chosen.push(c.id);
    freed += c.size;
  }
  return chosen;
}

export class ImageCollector {
  readonly #clock: Clock;
  readonly #cri: Cri;
  readonly #images: Pick<ImageManager, "lastUsed" | "pullRecords">;
  readonly #log: Logger;
  readonly #settings: CollectorSettings;
  #timer: Timer | undefined;

  constructor(
    cri: Cri,
    images: Pick<ImageManager, "lastUsed" | "pullRecords">,
    settings: CollectorSettings,
    log: Logger,
    clock: Clock = realClock,
  ) {
    this.#clock = clock;
    this.#settings = settings;
    this.#cri = cri;
    this.#images = images;
    this.#log = log;
  }

  start(): void {
    const collect = (): Promise<void> =>
      this.collect().catch((error: unknown) =>
        this.#log.warn("Image garbage collection failed", { err: formatRpcError(error) }),
      );
    this.#timer = every(this.#clock, PERIOD, collect, UNREF);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Deletes unused images regardless of disk usage. */
  removeUnused(): Promise<void> {
    return this.collect(this.#clock.now(), true);
  }

  async collect(now = this.#clock.now(), all = false): Promise<void> {
    const {
      imageGCHighThresholdPercent: high,
      imageGCLowThresholdPercent: low,
      imageMinimumGCAge: age,
      imageMaximumGCAge: maxAge,
    } = this.#settings;
    const [{ images }, { containers }, info] = await Promise.all([
      this.#cri.image.listImages({}),
      this.#cri.runtime.listContainers({}),
      this.#cri.image.imageFsInfo({}),
    ]);
    const used = new Set(containers.flatMap((c) => [c.imageRef, c.imageId, c.image?.image ?? ""]));
    const isUsed = (i: pb.Image) =>
      used.has(i.id) || [...i.repoTags, ...i.repoDigests].some((n) => used.has(n));
    for (const i of images)
      if (isUsed(i) || !this.#images.lastUsed.has(i.id)) this.#images.lastUsed.set(i.id, now);
    const present = new Set(images.map((i) => i.id));
    for (const id of this.#images.lastUsed.keys())
      if (!present.has(id)) this.#images.lastUsed.delete(id);
    this.#images.pullRecords.prune(present, now);

    const candidates: Candidate[] = [];
    for (const { id, size } of images.filter((i) => !i.pinned && !isUsed(i))) {
      const lastUsed = this.#images.lastUsed.get(id) ?? now;
      if (maxAge > 0 && now - lastUsed > maxAge) {
        this.#log.info("Removing image that was unused for too long", { image: id });
        await this.#cri.image.removeImage({ image: { image: id } });
      } else candidates.push({ id, size: Number(size), lastUsed });
    }

    const mountpoint = info.imageFilesystems[0]?.fsId?.mountpoint;
    if (!mountpoint) return;
    const { total, available } = fileSystemCapacity(mountpoint);
    if (!all && (high === 100 || total === 0 || 100 * (1 - available / total) < high)) return;
    for (const id of selectImagesToDelete(
      candidates,
      all ? Number.POSITIVE_INFINITY : total * (1 - low / 100) - available,
      now,
      all ? 0 : age,
    )) {
      this.#log.info("Removing image to free bytes", { image: id });
      await this.#cri.image.removeImage({ image: { image: id } });
    }
  }
}
