// Writes a tar file and computes its digest.
import { createHash } from "node:crypto";
import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { bytesOf, quoted } from "../images/bytes.ts";
import { endOfArchive, paddingOf, type TarHeader, tarHeader } from "../images/tar-writer.ts";

/** Bytes read at once. */
const CHUNK = 1 << 20;

export class TarFile implements Disposable {
  readonly #fd: number;
  readonly #hash = createHash("sha256");
  size = 0;

  constructor(file: string) {
    this.#fd = openSync(file, "w");
  }

  /** Adds an entry from memory. */
  add(header: TarHeader, content: Uint8Array = Buffer.alloc(0)): void {
    this.#write(tarHeader({ ...header, size: content.length }));
    this.#write(content);
    this.#write(paddingOf(content.length));
  }

  /** Adds an entry with `size` bytes of a file, whose path is as in images/bytes.ts. */
  addFile(header: TarHeader, source: string, size: number): void {
    this.#write(tarHeader({ ...header, size }));
    const fd = openSync(bytesOf(source), "r");
    try {
      const chunk = Buffer.alloc(Math.min(size, CHUNK));
      // The file may grow, but the header with its size is already written.
      for (let left = size; left > 0;) {
        const read = readSync(fd, chunk, 0, Math.min(left, chunk.length), null);
        if (read === 0) throw new Error(`${quoted(source)} was truncated while it was being read`);
        this.#write(chunk.subarray(0, read));
        left -= read;
      }
    } finally {
      closeSync(fd);
    }
    this.#write(paddingOf(size));
  }

  /** Ends the archive. Returns the digest of all of it. */
  finish(): string {
    this.#write(endOfArchive);
    return `sha256:${this.#hash.digest("hex")}`;
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }

  #write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) at += writeSync(this.#fd, bytes, at);
    this.#hash.update(bytes);
    this.size += bytes.length;
  }
}
