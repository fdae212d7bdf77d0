import { Http1Error } from "./error.ts";

const headEnd = Buffer.from("\r\n\r\n");
const crlf = Buffer.from("\r\n");
const empty = Buffer.alloc(0);

/** A buffer of received, unparsed bytes. Bytes that it has handed out are never overwritten. */
export class Input {
  #bytes: Buffer = empty;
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
      this.#bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
      this.#start = this.#searched = 0;
      this.#end = chunk.length;
      this.#ownsBuffer = false;
      return;
    }
    if (!this.#ownsBuffer || this.#end + chunk.length > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(1024, 2 * (length + chunk.length)));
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

  /** Skips the empty lines that may precede a request (RFC 9112, section 2.2), and returns their number. */
  skipEmptyLines(): number {
    const from = this.#start;
    while (this.length >= 2 && this.#bytes[this.#start] === 13 && this.#bytes[this.#start + 1] === 10) this.#start += 2;
    return (this.#start - from) / 2;
  }

  /**
   * Takes a request head and returns it without the final empty line, or undefined if it is incomplete.
   * @throws {Http1Error} if a line ends in a bare LF
   */
  takeRequestHead(): string | undefined {
    const from = Math.max(this.#start, this.#searched);
    const at = this.#find(headEnd, from);
    if (at < 0) {
      this.#checkLineEnds(from);
      this.#searched = Math.max(this.#start, this.#end - 3);
      return undefined;
    }
    const text = this.#bytes.toString("latin1", this.#start, at);
    this.#start = this.#searched = at + 4;
    return text;
  }

  /** Like `takeRequestHead`, for a response. Bare LFs, which servers written in shell often send, are converted to CRLF (RFC 9112, section 2.2). */
  takeResponseHead(): string | undefined {
    const bytes = this.#bytes;
    // Bytes that an earlier call scanned are not scanned again, so assume that they contain a bare LF.
    let mayHaveBareLf = this.#searched > this.#start;
    for (let at = Math.max(this.#start, this.#searched); at < this.#end; at++) {
      if (bytes[at] !== 10) continue;
      mayHaveBareLf ||= bytes[at - 1] !== 13;
      const last = bytes[at + 1] === 13 ? at + 2 : at + 1;
      if (last >= this.#end || bytes[last] !== 10) continue;
      const text = bytes.toString("latin1", this.#start, bytes[at - 1] === 13 ? at - 1 : at);
      this.#start = this.#searched = last + 1;
      return mayHaveBareLf ? text.replace(/\r?\n/g, "\r\n") : text;
    }
    this.#searched = Math.max(this.#start, this.#end - 2);
    return undefined;
  }

  #checkLineEnds(from: number): void {
    const bytes = this.#bytes;
    for (let at = from; at < this.#end; at++)
      if (bytes[at] === 10 && (at === this.#start || bytes[at - 1] !== 13)) throw new Http1Error(400, "a line ends in a bare LF");
  }

  /** Takes a line and returns it without its CRLF, or undefined if it is incomplete. */
  takeLine(): string | undefined {
    const at = this.#find(crlf, this.#start);
    if (at < 0) return undefined;
    const text = this.#bytes.toString("latin1", this.#start, at);
    this.#start = at + 2;
    return text;
  }

  take(count: number): Uint8Array {
    const part = new Uint8Array(this.#bytes.buffer, this.#bytes.byteOffset + this.#start, count);
    this.#start += count;
    return part;
  }

  /** Returns the buffered bytes without consuming them. */
  peek(): Uint8Array {
    return this.#bytes.subarray(this.#start, this.#end);
  }

  #find(needle: Buffer, from: number): number {
    const bytes = this.#bytes;
    return (this.#end === bytes.length ? bytes : bytes.subarray(0, this.#end)).indexOf(needle, from);
  }
}
