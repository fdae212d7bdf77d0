// Keeps byte arrays in a scratch file, and reuses the space of those that were freed. It trusts
// nothing that the file returns: positions and checksums stay in memory.
//
// Arrays are appended to a page, and continue on another when it is full. A page is reused once all
// its arrays are freed. That wastes little, because a compaction frees them about in their order.
import { Heap } from "../../platform/heap.ts";
import { crc32c } from "../wal/crc32c.ts";

/** Each method may throw. `read` and `write` return the number of bytes, which may be too few. */
export interface ScratchFile {
  read(into: Uint8Array, position: number): number;
  write(bytes: Uint8Array, position: number): number;
  /** Sets the file's size. */
  resize(size: number): void;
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

  constructor(file: ScratchFile, pageBytes: number = PAGE_BYTES) {
    this.#file = file;
    this.#pageBytes = pageBytes;
  }

  /** If it throws, no space stays in use. */
  write(bytes: Uint8Array): Extent {
    const tail = this.#tail;
    const offset = tail?.offset ?? 0;
    const pages = tail ? [tail.page] : [];
    if (tail) this.#users[tail.page]!++;
    const extent = { pages, offset, length: bytes.length, checksum: crc32c(bytes) };
    const end = offset + bytes.length;
    try {
      while (pages.length * this.#pageBytes < end) pages.push(this.#takePage());
      this.#transfer(extent, bytes, "write");
    } catch (error) {
      this.free(extent);
      throw error;
    }
    const nextOffset = end % this.#pageBytes;
    this.#tail = nextOffset > 0 ? { page: pages.at(-1)!, offset: nextOffset } : undefined;
    return extent;
  }

  /** Throws unless the file has the bytes that were written. */
  read(extent: Extent): Uint8Array {
    const bytes = new Uint8Array(extent.length);
    this.#transfer(extent, bytes, "read");
    if (crc32c(bytes) !== extent.checksum) throw new Error("checksum mismatch");
    return bytes;
  }

  /** Must be called once for an extent, which must not be read afterwards. */
  free({ pages }: Extent): void {
    for (const page of pages) {
      if (--this.#users[page]! > 0) continue;
      if (this.#tail?.page === page) this.#tail = undefined;
      this.#freePages.push(page);
    }
    this.#shrink();
  }

  close(): void {
    this.#file.close();
  }

  #takePage(): number {
    let page = this.#freePages.pop();
    if (page === undefined) {
      page = this.#users.length;
      this.#file.resize((page + 1) * this.#pageBytes);
    }
    this.#users[page] = 1;
    return page;
  }

  #shrink(): void {
    const users = this.#users;
    if (users.at(-1) !== 0) return;
    while (users.at(-1) === 0) {
      users.pop();
      this.#freePages.delete(users.length);
    }
    try {
      this.#file.resize(users.length * this.#pageBytes);
    } catch {
      // The file only stays larger than it needs to be.
    }
  }

  #transfer({ pages, offset }: Extent, bytes: Uint8Array, operation: "read" | "write"): void {
    const pageBytes = this.#pageBytes;
    for (let done = 0; done < bytes.length; ) {
      const page = pages[Math.floor((offset + done) / pageBytes)]!;
      const inPage = (offset + done) % pageBytes;
      const part = bytes.subarray(done, done + pageBytes - inPage);
      const count = this.#file[operation](part, page * pageBytes + inPage);
      if (count === 0) throw new Error(`short ${operation}`);
      done += count;
    }
  }
}
