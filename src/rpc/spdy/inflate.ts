// Inflates a zlib stream (RFC 1950) whose pieces each end in a sync flush, like SPDY's header blocks.
// The runtimes' streaming zlib is asynchronous.
import { Inflate } from "fflate";

const WINDOW = 32_768;
const DEFLATE_METHOD = 8;
const HAS_DICTIONARY = 0x20;
/** An empty last block, which makes a piece a whole stream. */
const END_OF_STREAM = Uint8Array.of(1, 0, 0, 0xff, 0xff);
/** Bytes of input between checks of the output, which can be a thousand times as long. */
const SLICE = 1024;

export class Inflater {
  readonly #maxOutput: number;
  /** The latest output, to which the next piece may refer. */
  #window: Uint8Array;
  #hasReadHeader = false;

  /** @param maxOutput the maximum output of one piece, in bytes */
  constructor(dictionary: Uint8Array, maxOutput = 256 * 1024) {
    this.#window = dictionary;
    this.#maxOutput = maxOutput;
  }

  /** Inflates one piece. Throws if it is corrupt, truncated or too large. */
  push(piece: Uint8Array): Uint8Array {
    try {
      const output = this.#inflate(this.#hasReadHeader ? piece : this.#skipHeader(piece));
      this.#window = Buffer.concat([this.#window, output]).subarray(-WINDOW);
      return output;
    } catch (cause) {
      throw new Error(`inflate: ${(cause as Error).message}`, { cause });
    }
  }

  #skipHeader(piece: Uint8Array): Uint8Array {
    const [method = 0, flags = 0] = piece;
    if ((method & 15) !== DEFLATE_METHOD || (method * 256 + flags) % 31 !== 0)
      throw new Error("no zlib header");
    this.#hasReadHeader = true;
    return piece.subarray(flags & HAS_DICTIONARY ? 6 : 2);
  }

  #inflate(blocks: Uint8Array): Uint8Array {
    if (blocks.length > 2 * this.#maxOutput) throw new Error("too much input");
    const chunks: Uint8Array[] = [];
    let length = 0;
    const stream = new Inflate({ dictionary: this.#window }, (chunk) => {
      length += chunk.length;
      if (length > this.#maxOutput) throw new Error("too much output");
      chunks.push(chunk);
    });
    const input = Buffer.concat([blocks, END_OF_STREAM]);
    for (let at = 0; at < input.length; at += SLICE)
      stream.push(input.subarray(at, at + SLICE), at + SLICE >= input.length);
    return new Uint8Array(Buffer.concat(chunks));
  }
}
