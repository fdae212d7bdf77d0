// The next segment, allocated in advance. It is the store's reserve: the log continues in it when the
// disk is full, and no other program can take its blocks. Like etcd's filePipeline, it is also filled
// with zeros, because an fdatasync of overwritten blocks is faster than one of unwritten blocks.
import { closeSync, openSync, rmSync, statfsSync, write } from "node:fs";
import { join } from "node:path";
import { fdatasync } from "../../platform/durable.ts";
import { logger } from "../../platform/log.ts";
import { preallocate } from "./files.ts";

/** The size of each zero-filling write. Larger writes would delay WAL appends. */
const WRITE_BYTES = 512 * 1024;
/** The first spare is not created unless the disk has space for this many segments. */
const MIN_FREE_SEGMENTS = 4;

function logFailure(error: unknown): void {
  logger("etcd").info("Failed to preallocate the next WAL segment", { error: String(error) }, 2);
}

export class SpareSegment {
  readonly #dir: string;
  readonly #bytes: number;
  #path: string | undefined;
  #hasExisted = false;
  /** Set once the filling of this file has begun. */
  #fill: AbortController | undefined;
  #filling: Promise<void> | undefined;

  /** @param bytes the segment size */
  constructor(dir: string, bytes: number) {
    this.#dir = dir;
    this.#bytes = bytes;
  }

  get exists(): boolean {
    return this.#path !== undefined;
  }

  /** Whether the log has taken the file, and the disk has had no space for another. */
  get isUsedUp(): boolean {
    return this.#hasExisted && !this.exists;
  }

  /** Creates the file, unless there is one or the disk has no space for it. */
  allocate(): void {
    if (this.exists) return;
    // The name is unique, because an abandoned file may be removed after the log was reopened.
    const path = join(this.#dir, `${crypto.randomUUID()}.spare.tmp`);
    try {
      const { bavail, bsize } = statfsSync(this.#dir);
      if (bavail * bsize < (this.#hasExisted ? 1 : MIN_FREE_SEGMENTS) * this.#bytes) return;
      const fd = openSync(path, "wx", 0o600);
      if (preallocate(fd, 0, this.#bytes)) this.#path = path;
      closeSync(fd);
    } catch (error) {
      logFailure(error);
    }
    this.#fill = undefined;
    if (this.exists) this.#hasExisted = true;
    else rmSync(path, { force: true });
  }

  /** Starts filling the file in the background, unless that has begun. */
  fill(): void {
    if (this.#path === undefined || this.#fill || this.#filling) return;
    this.#fill = new AbortController();
    this.#filling = this.#writeZeros(this.#path, this.#fill.signal)
      .catch(logFailure)
      .finally(() => {
        this.#filling = undefined;
      });
  }

  /** Resolves when the file is not open. */
  async idle(): Promise<void> {
    await this.#filling;
  }

  /** Ends the filling early, so that `take` succeeds. The rest of the file reads as zeros too. */
  stopFilling(): Promise<void> {
    this.#fill?.abort();
    return this.idle();
  }

  /** Returns the path of the file, unless it is being filled. The caller then owns it. */
  take(): string | undefined {
    if (this.#filling) return undefined;
    const path = this.#path;
    this.#path = undefined;
    return path;
  }

  discard(): void {
    this.#fill?.abort();
    if (this.#path !== undefined) rmSync(this.#path, { force: true });
    this.#path = undefined;
  }

  async #writeZeros(path: string, signal: AbortSignal): Promise<void> {
    const fd = openSync(path, "r+");
    try {
      const zeros = new Uint8Array(Math.min(WRITE_BYTES, this.#bytes));
      for (let at = 0; at < this.#bytes && !signal.aborted;) {
        at += await writeAsync(fd, zeros, Math.min(zeros.length, this.#bytes - at), at);
        await fdatasync(fd);
      }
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
