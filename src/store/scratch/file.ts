// The scratch file of a data directory. It has no name, so no copy of the directory includes it, and
// its space is freed when the process ends, however it ends.
import {
  closeSync,
  ftruncateSync,
  openSync,
  readSync,
  rmSync,
  statfsSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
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
    if (size > this.#size) this.#checkFreeSpace();
    ftruncateSync(this.#open(), size);
    this.#size = size;
  }

  close(): void {
    const fd = this.#fd;
    this.#fd = undefined;
    this.#isClosed = true;
    try {
      if (fd !== undefined) closeSync(fd);
    } catch {
      // It reports a failed write of bytes that are never read again.
    }
  }

  #checkFreeSpace(): void {
    const { bavail, blocks, bsize } = statfsSync(this.#dir);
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
