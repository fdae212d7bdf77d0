// The scratch file of a data directory. It has no name, so no copy of the directory includes it, and
// its space is freed when the process ends, however it ends.
import {
  close,
  ftruncate,
  ftruncateSync,
  openSync,
  read,
  readSync,
  rmSync,
  type StatsFs,
  statfsSync,
  write,
  writeSync,
} from "node:fs";
import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import type { ScratchFile } from "./space.ts";

/** The file does not grow into this much free space, which the WAL needs more. */
const RESERVED_BYTES = 64 * 2 ** 20;

/** The file is created when it first grows. The caller must hold the directory's lock by then. */
export class UnnamedFile implements ScratchFile {
  readonly #dir: string;
  readonly #reservedBytes: number;
  #fd: number | undefined;
  #size = 0;
  #isClosed = false;
  /** The calls on the thread pool. Until they end, no other file may get the descriptor. */
  #calls = 0;

  constructor(dir: string, reservedBytes: number = RESERVED_BYTES) {
    this.#dir = dir;
    this.#reservedBytes = reservedBytes;
  }

  read(into: Uint8Array, position: number): number {
    return readSync(this.#open(), into, 0, into.length, position);
  }

  write(bytes: Uint8Array, position: number): number {
    return writeSync(this.#open(), bytes, 0, bytes.length, position);
  }

  resize(size: number): void {
    if (size > this.#size) this.#checkFreeSpace(statfsSync(this.#dir));
    ftruncateSync(this.#open(), size);
    this.#size = size;
  }

  async readOnPool(into: Uint8Array, position: number): Promise<number> {
    const done = await this.#onPool((fd) => promisify(read)(fd, into, 0, into.length, position));
    return done.bytesRead;
  }

  async writeOnPool(bytes: Uint8Array, position: number): Promise<number> {
    const done = await this.#onPool((fd) => promisify(write)(fd, bytes, 0, bytes.length, position));
    return done.bytesWritten;
  }

  async resizeOnPool(size: number): Promise<void> {
    if (size > this.#size) this.#checkFreeSpace(await statfs(this.#dir));
    await this.#onPool((fd) => promisify(ftruncate)(fd, size));
    this.#size = size;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#calls > 0 || this.#fd === undefined) return;
    // Freeing a large file is slow. An error reports a failed write of bytes that are never read.
    close(this.#fd, () => {});
    this.#fd = undefined;
  }

  async #onPool<T>(call: (fd: number) => Promise<T>): Promise<T> {
    const fd = this.#open();
    this.#calls++;
    try {
      return await call(fd);
    } finally {
      this.#calls--;
      if (this.#isClosed) this.close();
    }
  }

  #checkFreeSpace({ bavail, blocks, bsize }: StatsFs): void {
    // A file system without a limit reports no blocks.
    if (blocks > 0 && bavail * bsize < this.#reservedBytes)
      throw new Error(`the disk of ${this.#dir} is almost full`);
  }

  #open(): number {
    if (this.#isClosed) throw new Error("the scratch file is closed");
    if (this.#fd !== undefined) return this.#fd;
    const path = join(this.#dir, "scratch.tmp");
    // A process that was killed between the next two steps has left an empty file.
    rmSync(path, { force: true });
    this.#fd = openSync(path, "wx+", 0o600);
    rmSync(path);
    return this.#fd;
  }
}
