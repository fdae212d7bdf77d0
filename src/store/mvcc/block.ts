// Compressed blocks of values, and the cache of the blocks that were read recently.

/** A lossless compression algorithm. Each method returns a new array. */
export interface BlockCodec {
  compress(bytes: Uint8Array): Uint8Array;
  decompress(bytes: Uint8Array): Uint8Array;
}

/** Runs a task in a later turn of the event loop, after at least `delay` milliseconds. */
export type ScheduleTask = (task: () => void, delay: number) => void;

/**
 * The cache is emptied this many milliseconds after it gets its first block, so that an idle store
 * holds none.
 */
const CACHE_LIFETIME = 5000;

/** Decompresses blocks, and keeps the most recently used results. */
export class BlockCache {
  /** The maximum number of decompressed blocks. */
  capacity = 1;
  readonly #codec: BlockCodec;
  readonly #schedule: ScheduleTask;
  /** Maps compressed to decompressed bytes. The least recently used entry comes first. */
  readonly #entries = new Map<Uint8Array, Uint8Array>();

  constructor(codec: BlockCodec, schedule: ScheduleTask) {
    this.#codec = codec;
    this.#schedule = schedule;
  }

  /** The result is only valid until the next call. */
  decompress(compressed: Uint8Array): Uint8Array {
    const entries = this.#entries;
    if (entries.size === 0) this.#schedule(() => entries.clear(), CACHE_LIFETIME);
    const bytes = entries.get(compressed) ?? this.#codec.decompress(compressed);
    entries.delete(compressed);
    entries.set(compressed, bytes);
    if (entries.size > this.capacity) this.#evictOldest();
    return bytes;
  }

  #evictOldest(): void {
    const [compressed, bytes] = this.#entries.entries().next().value!;
    this.#entries.delete(compressed);
    // Detaching a buffer frees it at once. Otherwise, a scan would pile up decompressed blocks
    // until a full garbage collection.
    const isWholeBuffer = bytes.length === bytes.buffer.byteLength;
    if (isWholeBuffer) (bytes.buffer as ArrayBuffer).transfer(0);
  }
}

/**
 * The values of several versions, concatenated and compressed. The bytes never change, so a reader
 * can still use a version after it was pruned.
 */
export class Block<V extends { readonly valueLength: number }> {
  /** The versions in this block that have not been pruned. */
  readonly liveVersions: V[];
  readonly #compressed: Uint8Array;
  readonly #cache: BlockCache;
  readonly #totalBytes: number;
  #liveBytes: number;

  constructor(versions: V[], compressed: Uint8Array, cache: BlockCache) {
    this.liveVersions = versions;
    this.#compressed = compressed;
    this.#cache = cache;
    this.#totalBytes = this.#liveBytes = totalValueLength(versions);
  }

  /**
   * Returns the concatenated values. They must not be modified, and are only valid until another
   * block is read.
   */
  read(): Uint8Array {
    return this.#cache.decompress(this.#compressed);
  }

  /**
   * Whether the live values are less than a quarter of the block, or would take less memory without
   * compression.
   */
  get isSparse(): boolean {
    return this.#liveBytes < Math.max(this.#totalBytes / 4, this.#compressed.length);
  }

  /** Records that one of the live versions was pruned. */
  release(version: V): void {
    const { liveVersions } = this;
    liveVersions[liveVersions.indexOf(version)] = liveVersions.at(-1)!;
    liveVersions.pop();
    this.#liveBytes -= version.valueLength;
  }
}

export const totalValueLength = (versions: readonly { readonly valueLength: number }[]): number =>
  versions.reduce((sum, version) => sum + version.valueLength, 0);
