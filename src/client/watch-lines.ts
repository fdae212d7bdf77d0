import { Buffer } from "../platform/buffer.ts";
import { copyBytes } from "../platform/bytes.ts";

/** Splits the newline-delimited JSON of a watch. */
export class JsonLines {
  /** The chunks of an incomplete line. */
  #partialLine: Uint8Array[] = [];

  /** Returns the lines that end in this chunk, without empty ones. */
  push(chunk: Uint8Array): string[] {
    const lines: string[] = [];
    let start = 0;
    for (;;) {
      const end = chunk.indexOf(10, start);
      if (end < 0) break;
      let line = chunk.subarray(start, end);
      if (this.#partialLine.length > 0) {
        this.#partialLine.push(line);
        line = Buffer.concat(this.#partialLine);
        this.#partialLine = [];
      }
      if (line.length > 0)
        lines.push(Buffer.from(line.buffer, line.byteOffset, line.byteLength).toString("utf8"));
      start = end + 1;
    }
    // Copy the bytes, because the reader may reuse the chunk's memory.
    if (start < chunk.length) this.#partialLine.push(copyBytes(chunk, start));
    return lines;
  }
}
