/**
 * A larger buffer is released when it empties, so that a burst does not hold memory for the life of
 * the connection.
 */
const MAX_RETAINED = 64 * 1024;
/**
 * The size of a pooled buffer. It holds a whole burst, because senders stop one frame past 256 KiB.
 */
const POOLED_SIZE = 512 * 1024;
const MAX_POOLED = 8;
/** A pool of buffers of POOLED_SIZE bytes, shared by all connections. */
const pool: Uint8Array[] = [];

const latin1Write = Buffer.prototype.latin1Write as (
  this: Uint8Array,
  text: string,
  at: number,
  length: number,
) => number;

/** A connection's output buffer. */
export class Output {
  /** The buffer, whose data runs from `start` to `end`. It is replaced when it grows. */
  bytes: Uint8Array;
  start = 0;
  end = 0;
  /** The buffer to return to after a burst. */
  #baseBuffer: Uint8Array;

  constructor(capacity = 4096) {
    this.bytes = this.#baseBuffer = new Uint8Array(capacity);
  }

  get length(): number {
    return this.end - this.start;
  }

  /** Reserves `count` bytes at the end, and returns their offset. */
  reserve(count: number): number {
    const at = this.end;
    if (at + count > this.bytes.length) return this.#grow(count);
    this.end = at + count;
    return at;
  }

  #grow(count: number): number {
    const length = this.end - this.start;
    const before = this.bytes;
    if (length + count > before.length || this.start < before.length / 2) {
      this.bytes = this.#allocate(length + count);
      this.bytes.set(before.subarray(this.start, this.end));
    } else before.copyWithin(0, this.start, this.end);
    this.start = 0;
    this.end = length + count;
    return length;
  }

  #allocate(atLeast: number): Uint8Array {
    let capacity = this.bytes.length * 2;
    while (capacity < atLeast) capacity *= 2;
    if (capacity <= MAX_RETAINED) {
      this.#baseBuffer = new Uint8Array(capacity);
      return this.#baseBuffer;
    }
    if (capacity > POOLED_SIZE) return new Uint8Array(capacity);
    return pool.pop() ?? new Uint8Array(POOLED_SIZE);
  }

  byte(value: number): void {
    const at = this.reserve(1);
    this.bytes[at] = value;
  }

  append(data: Uint8Array): void {
    const at = this.reserve(data.length);
    this.bytes.set(data, at);
  }

  appendLatin1(text: string): void {
    const at = this.reserve(text.length);
    latin1Write.call(this.bytes, text, at, text.length);
  }

  /** Drops the first `count` bytes, after they have been written to the socket. */
  markWritten(count: number): void {
    this.start += count;
    if (this.start < this.end) return;
    this.start = this.end = 0;
    if (this.bytes === this.#baseBuffer) return;
    if (this.bytes.length === POOLED_SIZE && pool.length < MAX_POOLED) pool.push(this.bytes);
    this.bytes = this.#baseBuffer;
  }
}
