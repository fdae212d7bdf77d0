// Decides which values share a compressed block.
//
// Consecutive versions form a batch, which is sorted by key and cut into blocks. A reader in
// revision order (a watch or a snapshot) then needs the blocks of few batches at a time, and a reader
// in key order needs one block of each batch.
import { byKey, type Version } from "./types.ts";

/** All sizes are in uncompressed bytes. */
export interface BatchLimits {
  /**
   * A smaller value counts as this size, which bounds the number of versions in a block. At least 1.
   */
  readonly minValueBytes: number;
  /** A block is full at this size. A larger value has a block of its own. */
  readonly blockBytes: number;
  readonly batchBytes: number;
}

/**
 * Beyond this many waiting batches, each write compresses a block itself. A start loads the whole
 * store without returning to the event loop, and would otherwise hold all of it uncompressed.
 */
const MAX_QUEUED_BATCHES = 16;

export class BatchQueue {
  readonly #limits: BatchLimits;
  /** The versions that wait for a batch, oldest first. */
  readonly #waiting = new Set<Version>();
  #waitingBytes = 0;
  /** The remaining versions of the current batch, with the first key last. */
  #batch: Version[] = [];
  /** Versions that were deleted since the batch began. Its last version is never one of them. */
  readonly #deleted = new Set<Version>();

  constructor(limits: BatchLimits) {
    this.#limits = limits;
  }

  get hasBlock(): boolean {
    return this.#batch.length > 0 || this.#waitingBytes >= this.#limits.batchBytes;
  }

  get isOverfull(): boolean {
    return this.#waitingBytes > MAX_QUEUED_BATCHES * this.#limits.batchBytes;
  }

  add(version: Version): void {
    this.#waiting.add(version);
    this.#waitingBytes += this.#sizeOf(version);
  }

  /** Does nothing if the version is not in the queue. */
  delete(version: Version): void {
    if (this.#waiting.delete(version)) this.#waitingBytes -= this.#sizeOf(version);
    else if (this.#batch.length > 0) {
      this.#deleted.add(version);
      this.#dropDeleted();
    }
  }

  clear(): void {
    this.#waiting.clear();
    this.#batch = [];
    this.#deleted.clear();
    this.#waitingBytes = 0;
  }

  /** Removes the versions of the next block. Needs `hasBlock`. */
  takeBlock(): Version[] {
    if (this.#batch.length === 0) this.#startBatch();
    const { blockBytes } = this.#limits;
    const taken: Version[] = [];
    let bytes = 0;
    const batch = this.#batch;
    while (batch.length > 0 && bytes < blockBytes) {
      if (bytes > 0 && batch[batch.length - 1]!.valueLength > blockBytes) break;
      const version = batch.pop()!;
      taken.push(version);
      bytes += this.#sizeOf(version);
      if (this.#deleted.size > 0) this.#dropDeleted();
    }
    return taken;
  }

  #dropDeleted(): void {
    const batch = this.#batch;
    while (batch.length > 0 && this.#deleted.has(batch[batch.length - 1]!)) batch.pop();
    if (batch.length === 0) this.#deleted.clear();
  }

  #startBatch(): void {
    const taken: Version[] = [];
    const remainingBytes = this.#waitingBytes - this.#limits.batchBytes;
    for (const version of this.#waiting) {
      if (this.#waitingBytes <= remainingBytes) break;
      this.delete(version);
      taken.push(version);
    }
    this.#batch = taken.sort(byKey).reverse();
  }

  #sizeOf(version: Version): number {
    return Math.max(version.valueLength, this.#limits.minValueBytes);
  }
}
