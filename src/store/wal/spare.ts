// The file of the next segment, filled with zeros ahead of its time. Bytes that
// a disk already holds are overwritten in place: on the test machine an
// fdatasync of them takes 0.14 ms, and 0.24 ms where it has to note as well that
// room which was only reserved is in use now.
import { closeSync, openSync, rmSync, statfsSync, write } from "node:fs";
import { join } from "node:path";
import { fdatasync } from "../../platform/durable.ts";
import { logger } from "../../platform/log.ts";
import { reserve } from "./files.ts";

/** Written at once: more would stand in the way of the log's own writes. */
const SLICE = 512 * 1024;
/** The disk has to have room for so many, or none is made. */
const LEAST_FREE = 4;

export class Spare {
  readonly #dir: string;
  readonly #bytes: number;
  /** The one that is ready, or being filled. */
  #path: string | undefined;
  #ready = false;
  /** There was no room, or it failed; not tried again before the next is wanted. */
  #refused = false;

  /** @param bytes of a segment */
  constructor(dir: string, bytes: number) {
    this.#dir = dir;
    this.#bytes = bytes;
  }

  /** Begins to fill one beside other work, unless there is one or the disk is nearly full. */
  prepare(): void {
    if (this.#path !== undefined || this.#refused) return;
    // A name of its own: one that was given up may still be removed after the log was opened again.
    const path = join(this.#dir, `${crypto.randomUUID()}.spare.tmp`);
    this.#path = path;
    this.#fill(path).then(
      (whole) => {
        if (whole) this.#ready = true;
        else this.#remove(path);
      },
      (error) => {
        logger("etcd").info("Failed to preallocate the next WAL segment", { error: String(error) }, 2);
        this.#remove(path);
      },
    );
  }

  /** One that is whole and on the disk, if there is one. It is the caller's. */
  take(): string | undefined {
    this.#refused = false;
    if (!this.#ready) return undefined;
    const path = this.#path;
    this.#ready = false;
    this.#path = undefined;
    return path;
  }

  /** Gives its room back. Returns whether there was any. */
  discard(): boolean {
    const path = this.#path;
    if (path === undefined) return false;
    this.#remove(path);
    return true;
  }

  #remove(path: string): void {
    this.#refused = true;
    rmSync(path, { force: true });
    if (this.#path !== path) return;
    this.#path = undefined;
    this.#ready = false;
  }

  /** False where there is no room, or nobody wants it any more. */
  async #fill(path: string): Promise<boolean> {
    const { bavail, bsize } = statfsSync(this.#dir);
    if (bavail * bsize < LEAST_FREE * this.#bytes) return false;
    const fd = openSync(path, "wx", 0o600);
    try {
      if (!reserve(fd, 0, this.#bytes)) return false;
      const zeros = new Uint8Array(Math.min(SLICE, this.#bytes));
      for (let at = 0; at < this.#bytes; ) {
        at += await written(fd, zeros, Math.min(zeros.length, this.#bytes - at), at);
        await fdatasync(fd);
        if (this.#path !== path) return false;
      }
      return true;
    } finally {
      closeSync(fd);
    }
  }
}

/** Writes on the thread pool; resolves to how many bytes that were. */
function written(fd: number, bytes: Uint8Array, length: number, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    write(fd, bytes, 0, length, position, (error, count) => (error ? reject(error) : resolve(count)));
  });
}
