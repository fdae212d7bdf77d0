import { copyBytes } from "../../platform/bytes.ts";
import { Http1Error } from "./error.ts";

const CR = 13;
const LF = 10;
const empty = new Uint8Array(0);
/**
 * Parts of a chunk up to this size are copies. A view would cost more, because the engine first
 * moves such an array to an ArrayBuffer.
 */
const MAX_COPIED = 1000;
const MIN_FREED = 32 * 1024;

const latin1Slice = Buffer.prototype.latin1Slice as (
  this: Uint8Array,
  from: number,
  to: number,
) => string;

/** A buffer of received, unparsed bytes. Bytes that it has handed out stay valid until `free`. */
export class Input {
  #bytes: Uint8Array = empty;
  #start = 0;
  #end = 0;
  /** Whether this class allocated #bytes, and may therefore append in place. */
  #ownsBuffer = false;
  /** Where the search for the end of the head resumes. */
  #searched = 0;

  get length(): number {
    return this.#end - this.#start;
  }

  push(chunk: Uint8Array): void {
    const { length } = this;
    if (length === 0) {
      this.#bytes = chunk;
      this.#start = this.#searched = 0;
      this.#end = chunk.length;
      this.#ownsBuffer = false;
      return;
    }
    if (!this.#ownsBuffer || this.#end + chunk.length > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(1024, 2 * (length + chunk.length)));
      larger.set(this.#bytes.subarray(this.#start, this.#end));
      this.#bytes = larger;
      this.#searched = Math.max(0, this.#searched - this.#start);
      this.#start = 0;
      this.#end = length;
      this.#ownsBuffer = true;
    }
    this.#bytes.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /**
   * Skips the empty lines that may precede a request (RFC 9112, section 2.2), and returns their
   * number.
   */
  skipEmptyLines(): number {
    const from = this.#start;
    while (
      this.length >= 2 &&
      this.#bytes[this.#start] === CR &&
      this.#bytes[this.#start + 1] === LF
    )
      this.#start += 2;
    return (this.#start - from) / 2;
  }

  /**
   * Takes a request head and returns it without the final empty line, or undefined if it is
   * incomplete.
   * @throws {Http1Error} if a line ends in a bare LF
   */
  takeRequestHead(): string | undefined {
    const bytes = this.#bytes;
    const start = this.#start;
    for (
      let at = this.#findLf(Math.max(start, this.#searched));
      at >= 0;
      at = this.#findLf(at + 1)
    ) {
      if (at === start || bytes[at - 1] !== CR)
        throw new Http1Error(400, "a line ends in a bare LF");
      if (at < start + 3 || bytes[at - 2] !== LF) continue;
      this.#start = this.#searched = at + 1;
      return latin1Slice.call(bytes, start, at - 3);
    }
    this.#searched = this.#end;
    return undefined;
  }

  /**
   * Like `takeRequestHead`, for a response. Bare LFs, which servers written in shell often send,
   * are converted to CRLF (RFC 9112, section 2.2).
   */
  takeResponseHead(): string | undefined {
    const bytes = this.#bytes;
    // Bytes that an earlier call scanned are not scanned again, so assume that they contain a bare
    // LF.
    let mayHaveBareLf = this.#searched > this.#start;
    for (
      let at = this.#findLf(Math.max(this.#start, this.#searched));
      at >= 0;
      at = this.#findLf(at + 1)
    ) {
      mayHaveBareLf ||= bytes[at - 1] !== CR;
      const last = bytes[at + 1] === CR ? at + 2 : at + 1;
      if (last >= this.#end || bytes[last] !== LF) continue;
      const text = latin1Slice.call(
        bytes,
        this.#start,
        Math.max(this.#start, bytes[at - 1] === CR ? at - 1 : at),
      );
      this.#start = this.#searched = last + 1;
      return mayHaveBareLf ? text.replace(/\r?\n/g, "\r\n") : text;
    }
    this.#searched = Math.max(this.#start, this.#end - 2);
    return undefined;
  }

  /** Takes a line and returns it without its CRLF, or undefined if it is incomplete. */
  takeLine(): string | undefined {
    const start = this.#start;
    for (let at = this.#findLf(start + 1); at >= 0; at = this.#findLf(at + 1)) {
      if (this.#bytes[at - 1] !== CR) continue;
      this.#start = at + 1;
      return latin1Slice.call(this.#bytes, start, at - 1);
    }
    return undefined;
  }

  take(count: number): Uint8Array {
    const start = this.#start;
    this.#start += count;
    return this.#bytes.length <= MAX_COPIED
      ? copyBytes(this.#bytes, start, this.#start)
      : this.#bytes.subarray(start, this.#start);
  }

  /**
   * Frees a large chunk if all bytes have been taken, which empties the parts that were handed out.
   * The chunk must have a buffer of its own, as those of a RawSocket do.
   * The next chunk then gets the same memory: after a garbage collection, it would be fresh pages.
   */
  free(): void {
    if (this.length > 0 || this.#bytes.length < MIN_FREED) return;
    (this.#bytes.buffer as ArrayBuffer).transfer(0);
    this.#bytes = empty;
    this.#start = this.#end = this.#searched = 0;
  }

  /** Returns the buffered bytes without consuming them. */
  peek(): Uint8Array {
    return this.#bytes.subarray(this.#start, this.#end);
  }

  /** Returns the offset of the next LF, or -1. */
  #findLf(from: number): number {
    const bytes = this.#bytes;
    const end = this.#end;
    for (let at = from; at < end; at++) if (bytes[at] === LF) return at;
    return -1;
  }
}
