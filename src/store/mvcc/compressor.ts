// Moves values into compressed blocks in the background, and blocks of old revisions on to the
// scratch file. This changes only where values are held.
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { Slices } from "../../platform/time/slices.ts";
import { type BatchLimits, BatchQueue } from "./batches.ts";
import {
  Block,
  BlockCache,
  type BlockCodec,
  type ScheduleTask,
  totalValueLength,
} from "./block.ts";
import { type Disk, SpilledBlocks } from "./spilled.ts";
import type { Version } from "./types.ts";

/**
 * A current value is compressed only from `minValueBytes`. Below, most of its memory is the overhead
 * of the version.
 */
export interface CompressionLimits extends BatchLimits {
  /** Nothing is compressed while the store's uncompressed size is smaller than this. */
  readonly minStoreBytes: number;
}

const KIB = 1024;
const defaultLimits: CompressionLimits = {
  minStoreBytes: 4096 * KIB,
  minValueBytes: 256,
  blockBytes: 32 * KIB,
  batchBytes: 2048 * KIB,
};

/** A block for the heap is discarded if it is larger than this fraction of its values. */
const MAX_COMPRESSED_FRACTION = 0.6;
const MAX_BACKOFF_BATCHES = 32;
/** Beyond this many blocks that wait to be repacked, each write repacks one itself. */
const MAX_STALE_BLOCKS = 1024;

export class ValueCompressor {
  readonly #codec: BlockCodec;
  readonly #schedule: ScheduleTask;
  readonly #limits: CompressionLimits;
  readonly #disk: Disk | undefined;
  readonly #clock: Pick<Clock, "elapsed">;
  readonly #cache: BlockCache;
  readonly #current: BatchQueue;
  readonly #old: BatchQueue;
  /** Blocks in the heap that are sparse, or old enough for the scratch file. */
  readonly #staleBlocks = new Set<Block<Version>>();
  /** Undefined without a disk, and after a failed read. */
  #spilled: SpilledBlocks | undefined;
  /** The input buffer of the codec, which is reused for every block. */
  #input: Uint8Array | undefined;
  /** The size of the values that failed to compress since a block last succeeded. */
  #incompressibleBytes = 0;
  /** The size of the next writes that are left uncompressed without an attempt. */
  #backoffBytes = 0;
  #isScheduled = false;

  /**
   * @param disk without it, all blocks stay in the heap
   * @param clock times the slices of background work
   */
  constructor(
    codec: BlockCodec,
    schedule: ScheduleTask,
    limits: CompressionLimits = defaultLimits,
    disk?: Disk,
    clock: Pick<Clock, "elapsed"> = realClock,
  ) {
    this.#clock = clock;
    this.#codec = codec;
    this.#schedule = schedule;
    this.#limits = limits;
    this.#disk = disk;
    this.#spilled = disk && new SpilledBlocks(disk);
    this.#cache = new BlockCache(schedule);
    this.#current = new BatchQueue(limits);
    this.#old = new BatchQueue(limits);
  }

  /** Returns a compressor with the same settings, for another store. */
  fork(): ValueCompressor {
    return new ValueCompressor(this.#codec, this.#schedule, this.#limits, this.#disk, this.#clock);
  }

  /** Frees the scratch file. The old revisions in it cannot be read afterwards. */
  close(): void {
    this.#spilled?.close();
    this.#spilled = undefined;
    this.#current.clear();
    this.#old.clear();
    this.#staleBlocks.clear();
  }

  /** Called for each new version, with the uncompressed size of the store. */
  add(version: Version, storeBytes: number): void {
    const { minStoreBytes, minValueBytes, blockBytes, batchBytes } = this.#limits;
    if (storeBytes < minStoreBytes) return;
    // There is room for a batch of each queue and a block of every batch, so that no order of
    // reading decompresses a block for every value.
    this.#cache.capacity = 2 * (2 * batchBytes + blockBytes * Math.ceil(storeBytes / batchBytes));
    const { valueLength } = version;
    if (valueLength < minValueBytes) return;
    if (this.#backoffBytes > 0) this.#backoffBytes -= valueLength;
    else this.#current.add(version);
    if (this.#current.isOverfull) this.#compressCurrent();
    this.#scheduleWork();
  }

  /** Called once for each version whose key is written again or deleted. */
  supersede(version: Version, storeBytes: number): void {
    const { source, valueLength } = version;
    if (source instanceof Block) {
      source.supersede(version);
      if (this.#spilled && source.isMostlyOld) this.#staleBlocks.add(source);
      if (this.#staleBlocks.size > MAX_STALE_BLOCKS) this.#repackStaleBlock();
    } else {
      this.#current.delete(version);
      const { minStoreBytes, minValueBytes } = this.#limits;
      if (storeBytes < minStoreBytes || valueLength < (this.#spilled ? 1 : minValueBytes)) return;
      if (this.#spilled || this.#backoffBytes <= 0) this.#old.add(version);
    }
    while (this.#old.isOverfull) this.#compressOld();
    this.#scheduleWork();
  }

  /** Called once for each pruned version. */
  release(version: Version): void {
    const { source } = version;
    if (!(source instanceof Block)) return this.#old.delete(version);
    source.release(version);
    if (source.isEmpty) {
      this.#staleBlocks.delete(source);
      this.#spilled?.delete(source);
    } else if (source.compressed && source.isSparse && !this.#spilled?.has(source)) {
      this.#staleBlocks.add(source);
      this.#scheduleWork();
    }
  }

  /**
   * Keeps an old version readable after it is pruned, when the scratch file may reuse its space.
   * Returns false if that file fails to return the value.
   */
  retain(version: Version): boolean {
    const { source } = version;
    if (!(source instanceof Block) || (source.compressed && !this.#spilled)) return true;
    try {
      if (!this.#decompress(source)) return false;
    } catch {
      return false;
    }
    const value = version.valueBytes();
    this.release(version);
    version.moveValue(value, 0);
    return true;
  }

  /**
   * Reads the blocks of old versions on the thread pool, so that reading their values does not wait
   * for the disk. Returns undefined if none is in the scratch file.
   */
  preload(versions: Iterable<Version>): Promise<void> | undefined {
    const blocks = new Set<Block<Version>>();
    for (const { source } of versions)
      if (source instanceof Block && !source.compressed && !this.#cache.get(source))
        blocks.add(source);
    return blocks.size > 0 ? this.#spilled?.preload(blocks) : undefined;
  }

  /** Keeps all versions readable until the result is disposed, also those that are pruned. */
  hold(): Disposable | undefined {
    return this.#spilled?.hold();
  }

  get #hasWork(): boolean {
    return (
      this.#current.hasBlock ||
      this.#old.hasBlock ||
      this.#staleBlocks.size > 0 ||
      this.#spilled?.nextRetry !== undefined
    );
  }

  #scheduleWork(): void {
    if (this.#isScheduled || !this.#hasWork) return;
    this.#isScheduled = true;
    this.#schedule(() => this.#work(), 0);
  }

  #work(): void {
    this.#isScheduled = false;
    const slices = new Slices({ clock: this.#clock });
    while (this.#hasWork) {
      this.#step();
      if (slices.isOver) break;
    }
    this.#scheduleWork();
  }

  #step(): void {
    if (this.#old.hasBlock) this.#compressOld();
    else if (this.#current.hasBlock) this.#compressCurrent();
    else if (this.#staleBlocks.size > 0) this.#repackStaleBlock();
    else this.#spilled!.add(this.#spilled!.nextRetry!);
  }

  #compressCurrent(): void {
    const versions = this.#current.takeBlock();
    const compressed = this.#compressForHeap(versions);
    if (compressed) moveInto(new Block(versions, [], compressed, this.#read), versions);
  }

  #compressOld(): void {
    const versions = this.#old.takeBlock();
    const compressed = this.#spilled ? this.#compress(versions) : this.#compressForHeap(versions);
    if (compressed) {
      const block = new Block([], versions, compressed, this.#read);
      moveInto(block, versions);
      this.#spilled?.add(block);
    }
  }

  #compress(versions: readonly Version[]): Uint8Array {
    if (versions.length === 1) return this.#codec.compress(versions[0]!.value);
    this.#input ??= new Uint8Array(2 * this.#limits.blockBytes);
    let length = 0;
    for (const version of versions) length += version.copyValue(this.#input, length);
    return this.#codec.compress(this.#input.subarray(0, length));
  }

  /**
   * Returns undefined if compression saves too little. Backs off exponentially once that has
   * happened to a whole batch, as it does if all values are encrypted.
   */
  #compressForHeap(versions: readonly Version[]): Uint8Array | undefined {
    const compressed = this.#compress(versions);
    const length = totalValueLength(versions);
    if (compressed.length <= length * MAX_COMPRESSED_FRACTION) {
      this.#incompressibleBytes = this.#backoffBytes = 0;
      return compressed;
    }
    const { batchBytes } = this.#limits;
    this.#incompressibleBytes += length;
    const failedBatches = Math.floor(this.#incompressibleBytes / batchBytes);
    if (failedBatches > 0)
      this.#backoffBytes = Math.min(4 ** failedBatches, MAX_BACKOFF_BATCHES) * batchBytes;
    return undefined;
  }

  /**
   * Queues a block's current versions for a new one. The block then moves to the scratch file as it
   * is; without that, its old versions are queued too.
   */
  #repackStaleBlock(): void {
    const block = this.#staleBlocks.values().next().value!;
    this.#staleBlocks.delete(block);
    for (const version of block.takeCurrent()) {
      version.moveValue(version.valueBytes(), 0);
      this.#current.add(version);
    }
    if (this.#spilled && !block.isEmpty) this.#spilled.add(block);
    else for (const version of [...block.old]) this.#requeueOld(version, version.valueBytes());
    this.#cache.delete(block);
  }

  #requeueOld(version: Version, value: Uint8Array): void {
    (version.source as Block<Version>).release(version);
    version.moveValue(value, 0);
    this.#old.add(version);
  }

  readonly #read = (block: Block<Version>): Uint8Array | undefined => {
    let bytes: Uint8Array | undefined;
    try {
      bytes = this.#decompress(block);
    } catch (error) {
      if (block.compressed) throw error;
      this.#abandonScratchFile(error);
      return undefined;
    }
    if (!bytes) throw new Error("etcdserver: an old revision can no longer be read");
    return bytes;
  };

  /** Returns undefined if the block is gone. Throws if the scratch file fails. */
  #decompress(block: Block<Version>): Uint8Array | undefined {
    const cached = this.#cache.get(block);
    if (cached) return cached;
    const compressed = block.compressed ?? this.#spilled?.read(block);
    if (!compressed) return undefined;
    const bytes = this.#codec.decompress(compressed);
    this.#cache.add(block, bytes);
    return bytes;
  }

  /**
   * Brings all old revisions back into the heap, for good. Reading the log again takes as long as a
   * start, so a file that has failed gets no second chance to cause that.
   */
  #abandonScratchFile(error: unknown): void {
    const spilled = this.#spilled!;
    this.#spilled = undefined;
    const lost = spilled.recall();
    spilled.close();
    const findValue = this.#disk!.reread(error);
    for (const version of lost.flatMap((block) => block.old)) {
      const value = findValue(version);
      if (value) this.#requeueOld(version, value);
      while (this.#old.isOverfull) this.#compressOld();
    }
    this.#scheduleWork();
  }
}

function moveInto(block: Block<Version>, versions: readonly Version[]): void {
  let offset = 0;
  for (const version of versions) {
    version.moveValue(block, offset);
    offset += version.valueLength;
  }
}
