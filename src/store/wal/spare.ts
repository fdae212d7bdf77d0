// Preallocates the next segment and fills it with zeros, like etcd's filePipeline. An fdatasync of
// overwritten blocks is faster than one of blocks that were preallocated but never written.
import { closeSync, openSync, rmSync, statfsSync, write } from "node:fs";
import { join } from "node:path";
import { fdatasync } from "../../platform/durable.ts";
import { logger } from "../../platform/log.ts";
import { preallocate } from "./files.ts";

/** The size of each zero-filling write. Larger writes would delay WAL appends. */
const WRITE_BYTES = 512 * 1024;
/** No spare is created unless the disk has space for this many segments. */
const MIN_FREE_SEGMENTS = 4;

export class SpareSegment {
  readonly #dir: string;
  readonly #bytes: number;
  /** The spare segment, which may still be filling. */
  #path: string | undefined;
  #ready = false;
  /** Set after a failure or a lack of space. There is no retry before the next take(). */
  #suspended = false;
  /** A discarded file stays open until its current write ends, so there can be several. */
  readonly #fills = new Set<Promise<void>>();

  /** @param bytes the segment size */
  constructor(dir: string, bytes: number) {
    this.#dir = dir;
    this.#bytes = bytes;
  }

  /** Starts filling a file in the background, unless there is one or the disk is nearly full. */
  prepare(): void {
    if (this.#path !== undefined || this.#suspended) return;
    // The name is unique, because an abandoned file may be removed after the log was reopened.
    const path = join(this.#dir, `${crypto.randomUUID()}.spare.tmp`);
    this.#path = path;
    const fill = this.#fill(path).then(
      (isComplete) => {
        if (isComplete) this.#ready = true;
        else this.#remove(path);
      },
      (error) => {
        logger("etcd").info(
          "Failed to preallocate the next WAL segment",
          { error: String(error) },
          2,
        );
        this.#remove(path);
      },
    );
    this.#fills.add(fill);
    void fill.finally(() => this.#fills.delete(fill));
  }

  /** Resolves when no file is open. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#fills);
  }

  /** Returns the path of the finished file, if any. The caller then owns it. */
  take(): string | undefined {
    this.#suspended = false;
    if (!this.#ready) return undefined;
    const path = this.#path;
    this.#ready = false;
    this.#path = undefined;
    return path;
  }

  /** Deletes the file, and returns whether there was one. */
  discard(): boolean {
    const path = this.#path;
    if (path === undefined) return false;
    this.#remove(path);
    return true;
  }

  #remove(path: string): void {
    this.#suspended = true;
    rmSync(path, { force: true });
    if (this.#path !== path) return;
    this.#path = undefined;
    this.#ready = false;
  }

  /** Returns false if there is no space, or the file was discarded. */
  async #fill(path: string): Promise<boolean> {
    const { bavail, bsize } = statfsSync(this.#dir);
    if (bavail * bsize < MIN_FREE_SEGMENTS * this.#bytes) return false;
    const fd = openSync(path, "wx", 0o600);
    try {
      if (!preallocate(fd, 0, this.#bytes)) return false;
      const zeros = new Uint8Array(Math.min(WRITE_BYTES, this.#bytes));
      for (let at = 0; at < this.#bytes;) {
        at += await writeAsync(fd, zeros, Math.min(zeros.length, this.#bytes - at), at);
        await fdatasync(fd);
        if (this.#path !== path) return false;
      }
      return true;
    } finally {
      closeSync(fd);
    }
  }
}

/** Writes on the thread pool, and resolves with the number of bytes written. */
function writeAsync(
  fd: number,
  bytes: Uint8Array,
  length: number,
  position: number,
): Promise<number> {
  return new Promise((resolve, reject) => {
    write(fd, bytes, 0, length, position, (error, count) =>
      error ? reject(error) : resolve(count),
    );
  });
}
