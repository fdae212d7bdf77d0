// Keeps byte arrays in a scratch file, and reuses the space of those that were freed. It trusts
// nothing that the file returns: positions and checksums stay in memory.
//
// Arrays are appended to a page, and continue on another when it is full. A page is reused once all
// its arrays are freed. That wastes little, because a compaction frees them about in their order.
import { Buffer } from "../../platform/buffer.ts";
import { Heap } from "../../platform/heap.ts";
import { crc32c } from "../wal/crc32c.ts";

/** Each method may throw. `read` and `write` return the number of bytes, which may be too few. */
export interface ScratchFile {
  read(into: Uint8Array, position: number): number;
  write(bytes: Uint8Array, position: number): number;
  /** Sets the file's size. */
  resize(size: number): void;
  readOnPool(into: Uint8Array, position: number): Promise<number>;
  writeOnPool(bytes: Uint8Array, position: number): Promise<number>;
  resizeOnPool(size: number): Promise<void>;
  close(): void;
}

/** Where an array is. It begins at `offset` of the first page. */
export interface Extent {
  readonly pages: readonly number[];
  readonly offset: number;
  readonly length: number;
  readonly checksum: number;
}

const PAGE_BYTES = 256 * 1024;

export class ScratchSpace {
  readonly #file: ScratchFile;
  readonly #pageBytes: number;
  /** For each page of the file, the number of arrays that use it. */
  readonly #users: number[] = [];
  /** The lowest page is reused first, so that the file's end becomes free. */
  readonly #freePages = new Heap<number>((a, b) => a < b);
  /** The page that the next array continues, and its position there. */
  #tail: { page: number; offset: number } | undefined;
  /** The file's size in pages. */
  #filePages = 0;

  constructor(file: ScratchFile, pageBytes: number = PAGE_BYTES) {
    this.#file = file;
    this.#pageBytes = pageBytes;
  }

  /** If it throws, no space stays in use. */
  write(bytes: Uint8Array): Extent {
    const extent = this.#allocate(bytes);
    try {
      if (this.#users.length > this.#filePages) this.#resize();
      for (let done = 0; done < bytes.length;)
        done += progress("write", this.#file.write(...this.#part(extent, bytes, done)));
    } catch (error) {
      this.free(extent);
      throw error;
    }
    return extent;
  }

  /**
   * Like `write` and `trim`, without blocking. The arrays share their writes. No other write or trim
   * may start before it ends.
   */
  async writeOnPool(arrays: readonly Uint8Array[]): Promise<Extent[]> {
    const extents = arrays.map((bytes) => this.#allocate(bytes));
    const bytes = Buffer.concat(arrays);
    // Each array continues where the one before it ends.
    const pages = [...new Set(extents.flatMap((extent) => extent.pages))];
    const all = { pages, offset: extents[0]?.offset ?? 0 };
    try {
      const filePages = this.#users.length;
      if (filePages !== this.#filePages) await this.#file.resizeOnPool(filePages * this.#pageBytes);
      this.#filePages = filePages;
      for (let done = 0; done < bytes.length;)
        done += progress("write", await this.#file.writeOnPool(...this.#part(all, bytes, done)));
    } catch (error) {
      for (const extent of extents) this.free(extent);
      throw error;
    }
    return extents;
  }

  /** Throws unless the file has the bytes that were written. */
  read(extent: Extent): Uint8Array {
    const bytes = new Uint8Array(extent.length);
    for (let done = 0; done < bytes.length;)
      done += progress("read", this.#file.read(...this.#part(extent, bytes, done)));
    return verified(extent, bytes);
  }

  /** Like `read`, without blocking. It may fail if the extent is freed meanwhile. */
  async readOnPool(extent: Extent): Promise<Uint8Array> {
    const bytes = new Uint8Array(extent.length);
    for (let done = 0; done < bytes.length;)
      done += progress("read", await this.#file.readOnPool(...this.#part(extent, bytes, done)));
    return verified(extent, bytes);
  }

  /** Must be called once for an extent, which must not be read afterwards. */
  free({ pages }: Extent): void {
    const users = this.#users;
    for (const page of pages) {
      if (--users[page]! > 0) continue;
      if (this.#tail?.page === page) this.#tail = undefined;
      this.#freePages.push(page);
    }
    while (users.at(-1) === 0) {
      users.pop();
      this.#freePages.delete(users.length);
    }
  }

  /** Whether the file ends in free pages. */
  get canTrim(): boolean {
    return this.#users.length < this.#filePages;
  }

  /** Cuts the free pages off the file's end. */
  trim(): void {
    try {
      if (this.canTrim) this.#resize();
    } catch {
      // The file only stays larger than it needs to be.
    }
  }

  close(): void {
    this.#file.close();
  }

  #resize(): void {
    this.#file.resize(this.#users.length * this.#pageBytes);
    this.#filePages = this.#users.length;
  }

  #allocate(bytes: Uint8Array): Extent {
    const tail = this.#tail;
    const offset = tail?.offset ?? 0;
    const pages = tail ? [tail.page] : [];
    if (tail) this.#users[tail.page]!++;
    const end = offset + bytes.length;
    while (pages.length * this.#pageBytes < end) {
      const page = this.#freePages.pop() ?? this.#users.length;
      this.#users[page] = 1;
      pages.push(page);
    }
    const nextOffset = end % this.#pageBytes;
    this.#tail = nextOffset > 0 ? { page: pages.at(-1)!, offset: nextOffset } : undefined;
    return { pages, offset, length: bytes.length, checksum: crc32c(bytes) };
  }

  /** The bytes from `done` that are adjacent in the file, and their position in the file. */
  #part(
    { pages, offset }: Pick<Extent, "pages" | "offset">,
    bytes: Uint8Array,
    done: number,
  ): [part: Uint8Array, position: number] {
    const pageBytes = this.#pageBytes;
    const first = Math.floor((offset + done) / pageBytes);
    let count = 1;
    while (pages[first + count] === pages[first]! + count) count++;
    const inPage = (offset + done) % pageBytes;
    const part = bytes.subarray(done, done + count * pageBytes - inPage);
    return [part, pages[first]! * pageBytes + inPage];
  }
}

function progress(operation: "read" | "write", count: number): number {
  if (count === 0) throw new Error(`short ${operation}`);
  return count;
}

function verified(extent: Extent, bytes: Uint8Array): Uint8Array {
  if (crc32c(bytes) !== extent.checksum) throw new Error("checksum mismatch");
  return bytes;
}
