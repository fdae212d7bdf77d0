// Image garbage collection: deletes unused images when the image file system is over 85% full,
// until it is at 80%. It never deletes an image that a user has added to the embedded runtime.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { KEEP_IMAGE_ANNOTATION, withDefaultTag } from "../../api/rules/image-reference.ts";
import { formatBytes } from "../../platform/byte-size.ts";
import type { Logger } from "../../platform/log.ts";
import { type Clock, every, realClock, type Timer, UNREF } from "../../platform/time/clock.ts";
import { imageNameError } from "../../pod/image-name.ts";
import type * as pb from "../../rpc/gen/cri/runtime_pb.ts";
import { type Cri, formatRpcError } from "../cri/client.ts";
import { metrics } from "../model/metrics.ts";
import { fileSystemCapacity } from "../node/machine.ts";
import type { ImageManager } from "./manager.ts";

const PERIOD = 300_000;

export interface Candidate {
  id: string;
  size: number;
  /**
   * When the image was last in use or, failing that, first seen, in monotonic milliseconds.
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
  clearLayerCache?: (() => Promise<void>) | undefined;
  /** These keep their images, also those of volumes and of containers that do not exist yet. */
  activePods?(): readonly coreV1.Pod[];
  /** Records a Warning event for the Node. */
  warn?(reason: string, message: string): void;
}

interface Removal {
  /** In bytes. */
  freed: number;
  count: number;
  errors: string[];
}

/** Orders the images that were unused for `age` milliseconds, least recently used first. */
export const deletionOrder = (
  candidates: readonly Candidate[],
  now: number,
  age: number,
): Candidate[] =>
  candidates.filter((c) => now - c.lastUsed >= age).sort((a, b) => a.lastUsed - b.lastUsed);

const imageNamesOf = ({ spec }: coreV1.Pod): string[] =>
  [
    ...[spec?.initContainers, spec?.containers, spec?.ephemeralContainers].flatMap(
      (containers) => containers?.map(({ image }) => image) ?? [],
    ),
    ...(spec?.volumes ?? []).map((volume) => volume.image?.reference),
  ].filter((name) => name !== undefined);

const isKept = ({ pinned, spec }: pb.Image): boolean =>
  pinned || spec?.annotations[KEEP_IMAGE_ANNOTATION] === "true";

class NotEnoughImages extends Error {}

export class ImageCollector {
  readonly #clock: Clock;
  readonly #cri: Cri;
  readonly #images: Pick<ImageManager, "lastUsed" | "pullRecords">;
  readonly #log: Logger;
  readonly #settings: CollectorSettings;
  #timer: Timer | undefined;
  /** Kept between periodic collections, because a runtime may read many files to report them. */
  #fileSystems: readonly pb.FilesystemUsage[] | undefined;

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
    let hasFailed = false;
    const collect = async (): Promise<void> => {
      try {
        await this.collect();
        hasFailed = false;
      } catch (error) {
        const fields = { err: formatRpcError(error) };
        // On a shared machine, the disk is mostly full of other files.
        if (error instanceof NotEnoughImages)
          this.#log.info("The image disk stays full", fields, 2);
        else this.#log.warn("Image garbage collection failed", fields);
        // As upstream, a single failure gets no Event.
        if (hasFailed) this.#settings.warn?.("ImageGCFailed", formatRpcError(error));
        hasFailed = true;
      }
    };
    this.#timer = every(this.#clock, PERIOD, collect, UNREF);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Deletes unused images regardless of disk usage. Throws if some remain. */
  async removeUnused(): Promise<void> {
    await this.#settings.clearLayerCache?.();
    const { errors } = await this.#freeSpace(Number.POSITIVE_INFINITY);
    if (errors.length > 0) throw new Error(errors.join(", "));
  }

  /** Deletes the images that are too old, and others if the disk is too full. */
  async collect(now = this.#clock.elapsed()): Promise<void> {
    const { imageMinimumGCAge: minAge, imageMaximumGCAge: maxAge, warn } = this.#settings;
    this.#fileSystems = undefined;
    const candidates = await this.#findCandidates(now);
    const expired = candidates.filter(({ lastUsed }) => maxAge > 0 && now - lastUsed > maxAge);
    const byAge = await this.#remove(expired, Number.POSITIVE_INFINITY, "age");
    const { bytes, usage } = await this.#excess();
    const others = candidates.filter((each) => !expired.includes(each));
    const { freed, errors } = await this.#remove(
      deletionOrder(others, now, minAge),
      bytes,
      "space",
    );
    errors.push(...byAge.errors);
    if (errors.length > 0)
      throw new Error(
        `wanted to free ${bytes} bytes, but freed ${freed} bytes space with errors in image deletion: ${errors.join(", ")}`,
      );
    if (freed >= bytes) return;
    const message = `Insufficient free disk space on the node's image filesystem (${usage}). Failed to free sufficient space by deleting unused images (freed ${freed} bytes). Investigate disk usage, as it could be used by active images, logs, volumes, or other data.`;
    warn?.("FreeDiskSpaceFailed", message);
    throw new NotEnoughImages(message);
  }

  /**
   * Makes room for a pull, whatever the images' age. Resolves with whether it has deleted any.
   * @param isFull deletes all unused images, because the size of the new one is unknown
   */
  async makeRoom(isFull: boolean): Promise<boolean> {
    if (this.#settings.imageGCHighThresholdPercent === 100) return false;
    try {
      const bytes = isFull ? Number.POSITIVE_INFINITY : (await this.#excess()).bytes;
      if (bytes === 0) return false;
      const { count, errors } = await this.#freeSpace(bytes);
      for (const err of errors) this.#log.warn("Image garbage collection failed", { err });
      return count > 0;
    } catch (error) {
      this.#fileSystems = undefined;
      this.#log.warn("Image garbage collection failed", { err: formatRpcError(error) });
      return false;
    }
  }

  async #freeSpace(bytes: number): Promise<Removal> {
    const now = this.#clock.elapsed();
    const candidates = await this.#findCandidates(now);
    return this.#remove(deletionOrder(candidates, now, Number.NEGATIVE_INFINITY), bytes, "space");
  }

  async #idsOf(names: readonly string[]): Promise<Set<string | undefined>> {
    const valid = [...new Set(names)].filter((name) => !imageNameError(name));
    const found = await Promise.all(
      valid.map((name) => this.#cri.image.imageStatus({ image: { image: withDefaultTag(name) } })),
    );
    return new Set(found.map(({ image }) => image?.id));
  }

  /** Resolves with 0 unless an image file system is above the high threshold. */
  async #excess(): Promise<{ bytes: number; usage: string }> {
    const { imageGCHighThresholdPercent: high, imageGCLowThresholdPercent: low } = this.#settings;
    let largest = { bytes: 0, usage: "" };
    if (high === 100) return largest;
    this.#fileSystems ??= (await this.#cri.image.imageFsInfo({})).imageFilesystems;
    for (const { fsId } of this.#fileSystems) {
      if (!fsId?.mountpoint) continue;
      const { total, available } = fileSystemCapacity(fsId.mountpoint);
      const percent = 100 - Math.floor((100 * available) / total);
      const bytes = Math.floor((total * (100 - low)) / 100) - available;
      if (percent >= high && bytes > largest.bytes)
        largest = { bytes, usage: `${percent}% of ${formatBytes(total)} used` };
    }
    return largest;
  }

  /** Deletes images until `bytes` are free. One that cannot be deleted is passed over. */
  async #remove(
    images: readonly Candidate[],
    bytes: number,
    reason: "age" | "space",
  ): Promise<Removal> {
    const removal: Removal = { freed: 0, count: 0, errors: [] };
    for (const { id, size } of images) {
      if (removal.freed >= bytes) break;
      const why = reason === "age" ? "that was unused for too long" : "to free bytes";
      this.#log.info(`Removing image ${why}`, { image: id });
      try {
        await this.#cri.image.removeImage({ image: { image: id } });
        removal.freed += size;
        removal.count++;
        metrics.collectedImages.inc(1, { reason });
      } catch (error) {
        removal.errors.push(formatRpcError(error));
      }
    }
    return removal;
  }

  /** Lists the images that may be deleted. */
  async #findCandidates(now: number): Promise<Candidate[]> {
    const listedAt = this.#clock.now();
    const [{ images }, { containers }] = await Promise.all([
      this.#cri.image.listImages({}),
      this.#cri.runtime.listContainers({}),
    ]);
    const used = new Set(containers.flatMap((c) => [c.imageRef, c.imageId, c.image?.image ?? ""]));
    const isUsed = (i: pb.Image) =>
      used.has(i.id) || [...i.repoTags, ...i.repoDigests].some((n) => used.has(n));
    if (images.some((i) => !isKept(i) && !isUsed(i)))
      for (const id of await this.#idsOf(this.#settings.activePods?.().flatMap(imageNamesOf) ?? []))
        if (id) used.add(id);
    for (const i of images)
      if (isUsed(i) || !this.#images.lastUsed.has(i.id)) this.#images.lastUsed.set(i.id, now);
    const present = new Set(images.map((i) => i.id));
    for (const id of this.#images.lastUsed.keys())
      if (!present.has(id)) this.#images.lastUsed.delete(id);
    this.#images.pullRecords.prune(present, listedAt);
    return images
      .filter((i) => !isKept(i) && !isUsed(i))
      .map(({ id, size }) => ({
        id,
        size: Number(size),
        lastUsed: this.#images.lastUsed.get(id) ?? now,
      }));
  }
}
