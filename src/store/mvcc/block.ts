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

/** Keeps the most recently used blocks decompressed. An entry is valid until the next change. */
export class BlockCache {
  /** In bytes. The newest entry is kept even if it is larger. */
  capacity = 0;
  readonly #schedule: ScheduleTask;
  /** The least recently used entry comes first. */
  readonly #entries = new Map<object, Uint8Array>();
  #size = 0;
  #isExpiring = false;

  constructor(schedule: ScheduleTask) {
    this.#schedule = schedule;
  }

  get(block: object): Uint8Array | undefined {
    const bytes = this.#entries.get(block);
    if (!bytes) return undefined;
    this.#entries.delete(block);
    this.#entries.set(block, bytes);
    return bytes;
  }

  add(block: object, bytes: Uint8Array): void {
    if (!this.#isExpiring) this.#schedule(() => this.#expire(), CACHE_LIFETIME);
    this.#isExpiring = true;
    this.#size += bytes.length;
    for (const oldest of this.#entries.keys()) {
      if (this.#size <= this.capacity) break;
      this.delete(oldest);
    }
    this.#entries.set(block, bytes);
  }

  delete(block: object): void {
    const bytes = this.#entries.get(block);
    if (!bytes) return;
    this.#entries.delete(block);
    this.#size -= bytes.length;
    // Detaching a buffer frees it at once. Otherwise, a scan would pile up decompressed blocks
    // until a full garbage collection.
    const isWholeBuffer = bytes.length === bytes.buffer.byteLength;
    if (isWholeBuffer) (bytes.buffer as ArrayBuffer).transfer(0);
  }

  #expire(): void {
    this.#isExpiring = false;
    for (const block of this.#entries.keys()) this.delete(block);
  }
}

interface Sized {
  readonly valueLength: number;
}

/** Decompresses a block. See `Block.read`. */
export type BlockReader<V extends Sized> = (block: Block<V>) => Uint8Array | undefined;

/** The values of several versions, concatenated and compressed. The bytes never change. */
export class Block<V extends Sized> {
  /** The versions in this block that are the latest of their keys. */
  readonly current: V[];
  /** Those that were replaced or deleted since, and have not been pruned. */
  readonly old: V[];
  /** Undefined once the block has left the heap. */
  compressed: Uint8Array | undefined;
  readonly #read: BlockReader<V>;
  readonly #totalBytes: number;
  #currentBytes: number;
  #oldBytes: number;

  constructor(current: V[], old: V[], compressed: Uint8Array, read: BlockReader<V>) {
    this.current = current;
    this.old = old;
    this.compressed = compressed;
    this.#read = read;
    this.#currentBytes = totalValueLength(current);
    this.#oldBytes = totalValueLength(old);
    this.#totalBytes = this.#currentBytes + this.#oldBytes;
  }

  /**
   * Returns the concatenated values. They must not be modified, and are only valid until another
   * block is read. Undefined means that versions have just moved, so the caller must look again.
   */
  read(): Uint8Array | undefined {
    return this.#read(this);
  }

  get isEmpty(): boolean {
    return this.current.length === 0 && this.old.length === 0;
  }

  /**
   * Whether its versions are less than a quarter of the block, or would take less memory without
   * compression.
   */
  get isSparse(): boolean {
    const minimum = Math.max(this.#totalBytes / 4, this.compressed?.length ?? 0);
    return this.#currentBytes + this.#oldBytes < minimum;
  }

  /** Whether the current versions are less than a quarter of the block. */
  get isMostlyOld(): boolean {
    return this.#currentBytes < this.#totalBytes / 4;
  }

  /** Records that a current version has become old. */
  supersede(version: V): void {
    remove(this.current, version);
    this.old.push(version);
    this.#currentBytes -= version.valueLength;
    this.#oldBytes += version.valueLength;
  }

  /** Records that an old version was pruned or has moved. */
  release(version: V): void {
    remove(this.old, version);
    this.#oldBytes -= version.valueLength;
  }

  /** Removes the current versions, which the caller moves elsewhere. */
  takeCurrent(): V[] {
    this.#currentBytes = 0;
    return this.current.splice(0);
  }
}

function remove<V>(versions: V[], version: V): void {
  versions[versions.indexOf(version)] = versions.at(-1)!;
  versions.pop();
}

export const totalValueLength = (versions: readonly Sized[]): number =>
  versions.reduce((sum, version) => sum + version.valueLength, 0);
