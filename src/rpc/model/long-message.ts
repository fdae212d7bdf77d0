import { Buffer } from "../../platform/buffer.ts";

const CHUNK_BYTES = 64 * 1024;

/**
 * A unary response in binary protobuf that is too long to copy or compress. Binary protocols send
 * its parts as the client reads them.
 */
export class LongMessage {
  readonly #parts: readonly Uint8Array[];
  readonly length: number;

  /** @param parts must not be modified */
  constructor(parts: readonly Uint8Array[]) {
    this.#parts = parts;
    this.length = parts.reduce((sum, part) => sum + part.length, 0);
  }

  joined(): Uint8Array {
    return Buffer.concat(this.#parts);
  }

  /**
   * Joins small parts, and splits large ones without a copy. A chunk is valid only until the next
   * is taken.
   */
  *chunks(): Generator<Uint8Array> {
    const joined = new Uint8Array(CHUNK_BYTES);
    let size = 0;
    for (const part of this.#parts) {
      if (size > 0 && size + part.length > CHUNK_BYTES) {
        yield joined.subarray(0, size);
        size = 0;
      }
      if (part.length < CHUNK_BYTES) {
        joined.set(part, size);
        size += part.length;
        continue;
      }
      for (let at = 0; at < part.length; at += CHUNK_BYTES)
        yield part.subarray(at, at + CHUNK_BYTES);
    }
    if (size > 0) yield joined.subarray(0, size);
  }
}
