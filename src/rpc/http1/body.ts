import { Http1Error } from "./error.ts";
import type { Input } from "./input.ts";

const SIZE_LINE = /^([0-9a-fA-F]{1,12})[ \t]*(?:;[\t\x20-\x7e\x80-\xff]*)?$/;
const MAX_LINE = 4096;
/**
 * The maximum bytes of trailers and excess chunk framing in a body. It stops a peer from sending
 * mostly chunk extensions.
 */
const MAX_OVERHEAD = 16 * 1024;
/**
 * Each chunk may have this many framing bytes, plus twice its data size, before they count towards
 * MAX_OVERHEAD.
 */
const FREE_OVERHEAD = 16;

/** Reads a body incrementally, by Content-Length or chunked (RFC 9112, sections 6 and 7). */
export class BodyReader {
  #remaining: number;
  #state: "size" | "data" | "end" | "trailers";
  readonly #chunked: boolean;
  #overhead = 0;
  done = false;

  constructor(length: number | "chunked") {
    this.#chunked = length === "chunked";
    this.#remaining = length === "chunked" ? 0 : length;
    this.#state = this.#chunked ? "size" : "data";
    this.done = length === 0;
  }

  /** The remaining bytes, or undefined for a chunked body. */
  get remaining(): number | undefined {
    return this.#chunked ? undefined : this.#remaining;
  }

  /** Counts bytes that were read elsewhere. They must be fewer than `remaining`. */
  skip(count: number): void {
    this.#remaining -= count;
  }

  /**
   * Takes the next part from `input`, or returns undefined if more bytes are needed. A part may be
   * empty. `done` is set after the last one.
   * @throws {Http1Error}
   */
  read(input: Input): Uint8Array | undefined {
    while (!this.done) {
      if (this.#state === "data") {
        const take = Math.min(this.#remaining, input.length);
        if (take === 0) return undefined;
        this.#remaining -= take;
        if (this.#remaining === 0) {
          if (this.#chunked) this.#state = "end";
          else this.done = true;
        }
        return input.take(take);
      }
      const line = input.takeLine();
      if (line === undefined) {
        if (input.length > MAX_LINE) throw new Http1Error(400, "malformed chunk");
        return undefined;
      }
      this.#parseLine(line);
    }
    return empty;
  }

  #parseLine(line: string): void {
    if (line.length > MAX_LINE) throw new Http1Error(400, "malformed chunk");
    if (this.#state === "size") {
      const size = SIZE_LINE.exec(line)?.[1];
      if (size === undefined) throw new Http1Error(400, "malformed chunk");
      this.#remaining = Number.parseInt(size, 16);
      this.#state = this.#remaining > 0 ? "data" : "trailers";
      this.#overhead = Math.max(
        0,
        this.#overhead + line.length + 4 - FREE_OVERHEAD - 2 * this.#remaining,
      );
    } else if (this.#state === "end") {
      if (line !== "") throw new Http1Error(400, "malformed chunk");
      this.#state = "size";
    } else if (line === "") this.done = true;
    else {
      if (!TRAILER.test(line)) throw new Http1Error(400, "malformed trailer");
      this.#overhead += line.length + 2;
    }
    if (this.#overhead > MAX_OVERHEAD)
      throw new Http1Error(400, "more around the chunks than in them");
  }
}

const TRAILER = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+:[\t\x20-\x7e\x80-\xff]*$/;
const empty = new Uint8Array(0);
