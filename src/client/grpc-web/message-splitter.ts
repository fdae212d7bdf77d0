// Splits a long response message between its fields while it arrives. In protobuf, each such part
// is a valid message, so a list can be decoded while the server still sends it.
import { Reader, WireError } from "../../api/codec/wire.ts";
import { getUint32 } from "../../platform/big-endian.ts";
import { PREFIX_SIZE } from "../../rpc/grpc/framing.ts";

/** The offset after the last field that lies wholly between `start` and `end`. */
function endOfWholeFields(bytes: Uint8Array, start: number, end: number): number {
  const reader = new Reader(bytes, start, end);
  let position = start;
  try {
    for (; !reader.done; position = reader.position) reader.skip(reader.varint() % 8);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
  }
  return position;
}

export class MessageSplitter {
  #buffer = new Uint8Array(0);
  /** The bytes between these offsets have not been returned. */
  #start = 0;
  #end = 0;
  /** The bytes of the message that have not been returned. Undefined before its prefix. */
  #left: number | undefined;

  /** Whether the body has a message, and all of it was returned. */
  get isComplete(): boolean {
    return this.#left === 0;
  }

  /** The frames that follow the message or replace it. Empty if the message is incomplete. */
  get otherFrames(): Uint8Array {
    return this.#buffer.subarray(this.#start, this.#left ? this.#start : this.#end);
  }

  /** Returns the fields that end in this chunk of the body. They are valid until the next call. */
  push(chunk: Uint8Array): Uint8Array {
    this.#append(chunk);
    const buffer = this.#buffer;
    if (this.#left === undefined) {
      if (this.#end < PREFIX_SIZE || buffer[0] !== 0) return buffer.subarray(0, 0);
      this.#left = getUint32(buffer, 1);
      this.#start = PREFIX_SIZE;
    }
    const start = this.#start;
    this.#start = endOfWholeFields(buffer, start, Math.min(this.#end, start + this.#left));
    this.#left -= this.#start - start;
    return buffer.subarray(start, this.#start);
  }

  #append(chunk: Uint8Array): void {
    const kept = this.#end - this.#start;
    if (kept + chunk.length > this.#buffer.length) {
      const grown = new Uint8Array(2 * (kept + chunk.length));
      grown.set(this.#buffer.subarray(this.#start, this.#end));
      this.#buffer = grown;
    } else if (this.#start > 0) this.#buffer.copyWithin(0, this.#start, this.#end);
    this.#buffer.set(chunk, kept);
    this.#start = 0;
    this.#end = kept + chunk.length;
  }
}
