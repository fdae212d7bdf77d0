// The blocks that have left the heap for the scratch file. They hold only old revisions, so the
// latest values never depend on that file.
import type { Extent, ScratchSpace } from "../scratch/space.ts";
import type { Block } from "./block.ts";
import type { Version } from "./types.ts";

/** What a store with a data directory offers for its old revisions. */
export interface Disk {
  /**
   * Once true, it stays so, and the file is written on the thread pool. A store that is loading
   * writes it directly, because the pool would not keep up.
   */
  readonly isServing: boolean;
  openScratch(): ScratchSpace;
  onWriteFailed(error: unknown): void;
  onWriteSucceeded(): void;
  /**
   * Called once, after a failed read of the scratch file. Reads the snapshot and the WAL again, and
   * returns a function that finds a version's value in them.
   */
  reread(error: unknown): (version: Version) => Uint8Array | undefined;
}

/** The bytes of blocks that share a write. On a busy thread, each write takes a whole turn. */
const BATCH_BYTES = 16 * 2 ** 20;
/** More would leave no thread of the pool to the WAL. */
const PARALLEL_READS = 3;
/** The most bytes of blocks that were read ahead. */
const MAX_PRELOADED_BYTES = 32 * 2 ** 20;

export class SpilledBlocks {
  readonly #disk: Disk;
  readonly #space: ScratchSpace;
  readonly #extents = new Map<Block<Version>, Extent>();
  /** The blocks that stay in the heap until their write has succeeded. */
  readonly #unwritten = new Set<Block<Version>>();
  /** Blocks that were read ahead, until they are used. The oldest comes first. */
  readonly #preloaded = new Map<Block<Version>, Uint8Array>();
  #preloadedBytes = 0;
  #isFailing = false;
  #isWriting = false;
  #hasNewWork = false;
  #isClosed = false;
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
    if (this.#disk.isServing) {
      this.#unwritten.add(block);
      return void this.#writeOnPool();
    }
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

  /** Writes the blocks that wait, and trims the file. After a failure, the next call tries again. */
  async #writeOnPool(): Promise<void> {
    this.#hasNewWork = true;
    if (this.#isWriting) return;
    this.#isWriting = true;
    // The blocks of one turn share a write.
    await Promise.resolve();
    while (this.#hasNewWork) {
      this.#hasNewWork = false;
      try {
        while (!this.#isClosed && (this.#unwritten.size > 0 || this.#space.canTrim))
          await this.#writeBatch();
      } catch (error) {
        if (!this.#isClosed) this.#disk.onWriteFailed(error);
      }
    }
    this.#isWriting = false;
  }

  async #writeBatch(): Promise<void> {
    const blocks: Block<Version>[] = [];
    let bytes = 0;
    for (const block of this.#unwritten) {
      blocks.push(block);
      bytes += block.compressed!.length;
      if (bytes >= BATCH_BYTES) break;
    }
    const extents = await this.#space.writeOnPool(blocks.map((block) => block.compressed!));
    if (this.#isClosed) return;
    for (const [i, block] of blocks.entries()) {
      if (this.#unwritten.delete(block)) {
        this.#extents.set(block, extents[i]!);
        block.compressed = undefined;
      } else this.#space.free(extents[i]!);
    }
    if (blocks.length > 0) this.#disk.onWriteSucceeded();
  }

  /** Reads blocks on the thread pool, so that `read` will not block. It never rejects. */
  async preload(blocks: Iterable<Block<Version>>): Promise<void> {
    const queue = blocks[Symbol.iterator]();
    let total = 0;
    const readSome = async (): Promise<void> => {
      for (let next = queue.next(); !next.done; next = queue.next()) {
        const extent = this.#extents.get(next.value);
        if (!extent || this.#preloaded.has(next.value)) continue;
        total += extent.length;
        if (total > MAX_PRELOADED_BYTES) return;
        // `read` will find the failure again, and handle it.
        const bytes = await this.#space.readOnPool(extent).catch(() => undefined);
        if (bytes) this.#keepPreloaded(next.value, bytes);
      }
    };
    await Promise.all(Array.from({ length: PARALLEL_READS }, readSome));
  }

  #keepPreloaded(block: Block<Version>, bytes: Uint8Array): void {
    if (!this.#extents.has(block) || this.#preloaded.has(block)) return;
    this.#preloadedBytes += bytes.length;
    for (const oldest of this.#preloaded.keys()) {
      if (this.#preloadedBytes <= MAX_PRELOADED_BYTES) break;
      this.#takePreloaded(oldest);
    }
    this.#preloaded.set(block, bytes);
  }

  #takePreloaded(block: Block<Version>): Uint8Array | undefined {
    const bytes = this.#preloaded.get(block);
    this.#preloaded.delete(block);
    this.#preloadedBytes -= bytes?.length ?? 0;
    return bytes;
  }

  /** A block whose write has failed, once another has succeeded. */
  get nextRetry(): Block<Version> | undefined {
    if (this.#disk.isServing || this.#isFailing || this.#unwritten.size === 0) return undefined;
    return this.#unwritten.values().next().value;
  }

  /** Returns a block's compressed bytes, or undefined if it was deleted. Throws on a failed read. */
  read(block: Block<Version>): Uint8Array | undefined {
    const extent = this.#extents.get(block);
    if (!extent) return undefined;
    try {
      return this.#takePreloaded(block) ?? this.#space.read(extent);
    } catch {
      // A failure costs a reload of the whole store, and may pass.
      return this.#space.read(extent);
    }
  }

  delete(block: Block<Version>): void {
    this.#unwritten.delete(block);
    const extent = this.#extents.get(block);
    if (extent) {
      if (this.#readers > 0) return void this.#deferred.push(block);
      this.#extents.delete(block);
      this.#takePreloaded(block);
      this.#space.free(extent);
    }
    if (!this.#disk.isServing) this.#space.trim();
    else if (this.#space.canTrim) void this.#writeOnPool();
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
    this.#isClosed = true;
    this.#extents.clear();
    this.#preloaded.clear();
    this.#space.close();
  }
}
