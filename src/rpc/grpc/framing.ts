// Length-prefixed messages (grpc/grpc, doc/PROTOCOL-HTTP2.md): a compression flag byte, a four-byte
// length, and the message.

import { copyBytes } from "../../platform/bytes.ts";
import { Code, RpcError } from "../model/types.ts";

export const PREFIX_SIZE = 5;

export function prefix(length: number, flags = 0): Uint8Array {
  return Uint8Array.of(flags, length >>> 24, length >>> 16, length >>> 8, length);
}

export interface FrameListener {
  /** If above 0, each message comes in an array of its own, after this many spare bytes. */
  readonly headroom?: number;
  /**
   * @param flags bit 0 means compressed. gRPC-Web and Connect define further bits
   * @param cost the flow control credit to return once the message is consumed
   * @param start where the message begins in `data`, which is the headroom
   */
  frame(flags: number, data: Uint8Array, cost: number, start: number): void;
}

/** Splits a stream's data into messages, regardless of chunk boundaries. */
export class Deframer {
  readonly #maxSize: number;
  readonly #listener: FrameListener;
  /** The prefix of an incomplete message. */
  #head: Uint8Array | undefined;
  #headLength = 0;
  #body: Uint8Array | undefined;
  #bodyStart = 0;
  /** The end of what has arrived in `#body`. */
  #bodyLength = 0;

  /** @param maxSize the maximum size of a message on the wire, in bytes */
  constructor(maxSize: number, listener: FrameListener) {
    this.#maxSize = maxSize;
    this.#listener = listener;
  }

  /** Whether a message is incomplete. */
  get hasPartialMessage(): boolean {
    return this.#headLength > 0;
  }

  /**
   * Parses a chunk, and returns how many of its bytes were buffered for an incomplete message.
   * Throws RpcError with ResourceExhausted if a message is too large.
   */
  push(chunk: Uint8Array): number {
    let at = 0;
    while (this.#headLength === 0 && chunk.length - at >= PREFIX_SIZE) {
      const length = this.#size(chunk, at);
      const from = at + PREFIX_SIZE;
      if (chunk.length - from < length) break;
      at = from + length;
      const start = this.#listener.headroom ?? 0;
      this.#listener.frame(
        chunk[from - PREFIX_SIZE]!,
        sliceMessage(chunk, from, at, start),
        PREFIX_SIZE + length,
        start,
      );
    }
    return at < chunk.length ? this.#reassemble(chunk, at) : 0;
  }

  /** The slow path, for messages that span chunks. */
  #reassemble(chunk: Uint8Array, at: number): number {
    this.#head ??= new Uint8Array(PREFIX_SIZE);
    const head = this.#head;
    while (at < chunk.length) {
      const from = at;
      if (this.#headLength < PREFIX_SIZE) {
        while (this.#headLength < PREFIX_SIZE && at < chunk.length)
          head[this.#headLength++] = chunk[at++]!;
        if (this.#headLength < PREFIX_SIZE) return at - from;
        const length = this.#size(head, 0);
        const start = this.#listener.headroom ?? 0;
        this.#bodyStart = start;
        if (chunk.length - at >= length) {
          at += length;
          this.#emit(sliceMessage(chunk, at - length, at, start), at - from);
          continue;
        }
        this.#body = new Uint8Array(start + length);
        this.#bodyLength = start;
      }
      const body = this.#body!;
      const take = Math.min(body.length - this.#bodyLength, chunk.length - at);
      body.set(chunk.subarray(at, at + take), this.#bodyLength);
      this.#bodyLength += take;
      at += take;
      if (this.#bodyLength < body.length) return at - from;
      this.#body = undefined;
      this.#emit(body, at - from);
    }
    return 0;
  }

  #size(b: Uint8Array, at: number): number {
    const length = ((b[at + 1]! << 24) | (b[at + 2]! << 16) | (b[at + 3]! << 8) | b[at + 4]!) >>> 0;
    if (length > this.#maxSize) throw tooLarge(length, this.#maxSize);
    return length;
  }

  #emit(data: Uint8Array, cost: number): void {
    this.#headLength = 0;
    this.#listener.frame(this.#head![0]!, data, cost, this.#bodyStart);
  }
}

/** Copies small messages, because a view would keep the whole chunk alive. */
function sliceMessage(chunk: Uint8Array, from: number, to: number, headroom: number): Uint8Array {
  if (headroom > 0) {
    const message = new Uint8Array(headroom + to - from);
    message.set(chunk.subarray(from, to), headroom);
    return message;
  }
  return (to - from) * 2 < chunk.buffer.byteLength
    ? copyBytes(chunk, from, to)
    : chunk.subarray(from, to);
}

export const tooLargeToSend = (size: number, max: number) =>
  new RpcError(
    Code.ResourceExhausted,
    `trying to send message larger than max (${size} vs. ${max})`,
  );

export const tooLarge = (size: number, max: number) =>
  new RpcError(
    Code.ResourceExhausted,
    `grpc: received message larger than max (${size} vs. ${max})`,
  );
