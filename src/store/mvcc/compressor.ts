// Moves values into compressed blocks in the background. This changes only how they are held in
// memory.
//
// Consecutive writes form a batch, which is sorted by key and cut into blocks. A reader in revision
// order (a watch or a snapshot) then needs the blocks of one batch at a time, and a reader in key
// order needs one block of each batch. The cache has room for both, so that neither has to
// decompress a block for every value.
import {
  Block,
  BlockCache,
  type BlockCodec,
  type ScheduleTask,
  totalValueLength,
} from "./block.ts";
import { byKey, type Version } from "./types.ts";

/** All sizes are in uncompressed bytes. */
export interface CompressionLimits {
  /** Values that are written while the store is smaller than this are not compressed. */
  readonly minStoreBytes: number;
  /**
   * Smaller values are not compressed, because most of their memory is the overhead of the version.
   * At least 1.
   */
  readonly minValueBytes: number;
  /**
   * A block is full at this size. Larger values are not compressed, which bounds the time that one
   * block takes.
   */
  readonly blockBytes: number;
  readonly batchBytes: number;
}

const KIB = 1024;
const defaultLimits: CompressionLimits = {
  minStoreBytes: 4096 * KIB,
  minValueBytes: 256,
  blockBytes: 32 * KIB,
  batchBytes: 2048 * KIB,
};

/**
 * The number of blocks to process before yielding to the event loop, which takes about a
 * millisecond.
 */
const BLOCKS_PER_YIELD = 12;
/** A block is discarded if it is larger than this fraction of its values. */
const MAX_COMPRESSED_FRACTION = 0.6;
const MAX_BACKOFF_BATCHES = 32;
/**
 * Beyond this many waiting batches, each write compresses a block itself. A start loads the whole
 * store without returning to the event loop, and would otherwise hold all of it uncompressed.
 */
const MAX_QUEUED_BATCHES = 16;

export class ValueCompressor {
  readonly #codec: BlockCodec;
  readonly #schedule: ScheduleTask;
  readonly #limits: CompressionLimits;
  readonly #cache: BlockCache;
  /** The versions that wait for a batch, oldest first. */
  readonly #queue = new Set<Version>();
  #queuedBytes = 0;
  /** The remaining versions of the current batch, in key order. */
  #batch = new Set<Version>();
  readonly #sparseBlocks = new Set<Block<Version>>();
  /** The input buffer of the codec, which is reused for every block. */
  #scratch: Uint8Array | undefined;
  /** The size of the values that failed to compress since a block last succeeded. */
  #incompressibleBytes = 0;
  /** The size of the next writes that are left uncompressed without an attempt. */
  #backoffBytes = 0;
  #isScheduled = false;

  constructor(
    codec: BlockCodec,
    schedule: ScheduleTask,
    limits: CompressionLimits = defaultLimits,
  ) {
    this.#codec = codec;
    this.#schedule = schedule;
    this.#limits = limits;
    this.#cache = new BlockCache(codec, schedule);
  }

  /** Called for each new version, with the uncompressed size of the store. */
  add(version: Version, storeBytes: number): void {
    const { minStoreBytes, minValueBytes, blockBytes, batchBytes } = this.#limits;
    const { valueLength } = version;
    if (storeBytes < minStoreBytes || valueLength < minValueBytes || valueLength > blockBytes)
      return;
    this.#cache.capacity = 2 * Math.ceil(batchBytes / blockBytes + storeBytes / batchBytes);
    if (this.#backoffBytes > 0) this.#backoffBytes -= valueLength;
    else this.#enqueue(version);
    if (this.#queuedBytes > MAX_QUEUED_BATCHES * batchBytes) this.#step();
    this.#scheduleWork();
  }

  /** Called once for each pruned version. */
  release(version: Version): void {
    const { source } = version;
    if (source instanceof Block) {
      source.release(version);
      if (source.liveVersions.length === 0) this.#sparseBlocks.delete(source);
      else if (source.isSparse) this.#sparseBlocks.add(source);
      this.#scheduleWork();
    } else if (this.#queue.delete(version)) this.#queuedBytes -= version.valueLength;
    else this.#batch.delete(version);
  }

  #enqueue(version: Version): void {
    this.#queue.add(version);
    this.#queuedBytes += version.valueLength;
  }

  get #hasWork(): boolean {
    return (
      this.#batch.size > 0 ||
      this.#queuedBytes >= this.#limits.batchBytes ||
      this.#sparseBlocks.size > 0
    );
  }

  #scheduleWork(): void {
    if (this.#isScheduled || !this.#hasWork) return;
    this.#isScheduled = true;
    this.#schedule(() => this.#work(), 0);
  }

  #work(): void {
    this.#isScheduled = false;
    for (let i = 0; i < BLOCKS_PER_YIELD && this.#hasWork; i++) this.#step();
    this.#scheduleWork();
  }

  #step(): void {
    if (this.#batch.size > 0) this.#compressBlock();
    else if (this.#queuedBytes >= this.#limits.batchBytes) this.#startBatch();
    else this.#unpackSparseBlock();
  }

  #startBatch(): void {
    const versions = takeVersions(this.#queue, this.#limits.batchBytes);
    this.#queuedBytes -= totalValueLength(versions);
    this.#batch = new Set(versions.sort(byKey));
  }

  #compressBlock(): void {
    const versions = takeVersions(this.#batch, this.#limits.blockBytes);
    this.#scratch ??= new Uint8Array(2 * this.#limits.blockBytes);
    let length = 0;
    for (const version of versions) length += version.copyValue(this.#scratch, length);
    const compressed = this.#codec.compress(this.#scratch.subarray(0, length));
    if (compressed.length > length * MAX_COMPRESSED_FRACTION)
      return this.#recordIncompressible(length);

    this.#incompressibleBytes = this.#backoffBytes = 0;
    const block = new Block(versions, compressed, this.#cache);
    let offset = 0;
    for (const version of versions) {
      version.moveValue(block, offset);
      offset += version.valueLength;
    }
  }

  /**
   * Backs off exponentially once a whole batch has failed to compress, as it does if all values are
   * encrypted.
   */
  #recordIncompressible(bytes: number): void {
    const { batchBytes } = this.#limits;
    this.#incompressibleBytes += bytes;
    const failedBatches = Math.floor(this.#incompressibleBytes / batchBytes);
    if (failedBatches > 0)
      this.#backoffBytes = Math.min(4 ** failedBatches, MAX_BACKOFF_BATCHES) * batchBytes;
  }

  /**
   * Copies the live values out of a sparse block so that it can be freed, and queues them for a new
   * block.
   */
  #unpackSparseBlock(): void {
    const block = this.#sparseBlocks.values().next().value!;
    this.#sparseBlocks.delete(block);
    for (const version of block.liveVersions.splice(0)) {
      version.moveValue(version.valueBytes(), 0);
      this.#enqueue(version);
    }
  }
}

/**
 * Removes versions from the start of a set until their values add up to `bytes` or the set is
 * empty, and returns them.
 */
function takeVersions(versions: Set<Version>, bytes: number): Version[] {
  const taken: Version[] = [];
  let takenBytes = 0;
  for (const version of versions) {
    versions.delete(version);
    taken.push(version);
    takenBytes += version.valueLength;
    if (takenBytes >= bytes) break;
  }
  return taken;
}
