// The blocks that have left the heap for the scratch file. They hold only old revisions, so the
// latest values never depend on that file.
import type { Extent, ScratchSpace } from "../scratch/space.ts";
import type { Block } from "./block.ts";
import type { Version } from "./types.ts";

/** What a store with a data directory offers for its old revisions. */
export interface Disk {
  openScratch(): ScratchSpace;
  onWriteFailed(error: unknown): void;
  onWriteSucceeded(): void;
  /**
   * Called once, after a failed read of the scratch file. Reads the snapshot and the WAL again, and
   * returns a function that finds a version's value in them.
   */
  reread(error: unknown): (version: Version) => Uint8Array | undefined;
}

export class SpilledBlocks {
  readonly #disk: Disk;
  readonly #space: ScratchSpace;
  readonly #extents = new Map<Block<Version>, Extent>();
  /** The blocks that stay in the heap until a write succeeds again. */
  readonly #unwritten = new Set<Block<Version>>();
  #isFailing = false;
  #readers = 0;
  /** The blocks that were deleted while there were readers. */
  readonly #deferred: Block<Version>[] = [];

  constructor(disk: Disk) {
    this.#disk = disk;
    this.#space = disk.openScratch();
  }

  /** Whether `add` was called for the block. */
  has(block: Block<Version>): boolean {
    return this.#extents.has(block) || this.#unwritten.has(block);
  }

  /** Moves a block to the file, or keeps it for a later attempt. */
  add(block: Block<Version>): void {
    this.#unwritten.delete(block);
    try {
      this.#extents.set(block, this.#space.write(block.compressed!));
      block.compressed = undefined;
      this.#isFailing = false;
      this.#disk.onWriteSucceeded();
    } catch (error) {
      this.#unwritten.add(block);
      this.#isFailing = true;
      this.#disk.onWriteFailed(error);
    }
  }

  /** A block whose write has failed, once another has succeeded. */
  get nextRetry(): Block<Version> | undefined {
    if (this.#isFailing || this.#unwritten.size === 0) return undefined;
    return this.#unwritten.values().next().value;
  }

  /** Returns a block's compressed bytes, or undefined if it was deleted. Throws on a failed read. */
  read(block: Block<Version>): Uint8Array | undefined {
    const extent = this.#extents.get(block);
    return extent && this.#space.read(extent);
  }

  delete(block: Block<Version>): void {
    this.#unwritten.delete(block);
    const extent = this.#extents.get(block);
    if (!extent) return;
    if (this.#readers > 0) return void this.#deferred.push(block);
    this.#extents.delete(block);
    this.#space.free(extent);
  }

  /** Keeps deleted blocks readable until the result is disposed. */
  hold(): Disposable {
    this.#readers++;
    return {
      [Symbol.dispose]: () => {
        if (--this.#readers === 0) for (const block of this.#deferred.splice(0)) this.delete(block);
      },
    };
  }

  /** Moves every readable block back to the heap, and returns the others. */
  recall(): Block<Version>[] {
    const lost: Block<Version>[] = [];
    for (const block of this.#extents.keys()) {
      try {
        block.compressed = this.read(block);
      } catch {
        lost.push(block);
      }
    }
    return lost;
  }

  close(): void {
    this.#extents.clear();
    this.#space.close();
  }
}
