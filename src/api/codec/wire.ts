// The protobuf wire format. Messages are written from their end to their beginning, so that the
// length of a nested one is known when its tag is written.
import { Buffer } from "../../platform/buffer.ts";
import { copyBytes } from "../../platform/bytes.ts";

export enum Wire {
  Varint = 0,
  Fixed64 = 1,
  Bytes = 2,
  Fixed32 = 5,
}

/** The last writer's buffer, for the next writer to reuse. */
let spare: Buffer | undefined;
/** Larger buffers are not reused. */
const MAX_SPARE_BYTES = 1 << 20;
/** Up to this length, a copy loop is faster than a native call. */
const SHORT_STRING_LENGTH = 32;

const latin1Write = Buffer.prototype.latin1Write as (
  this: Buffer,
  text: string,
  offset: number,
  length: number,
) => number;

/**
 * Writes backwards into a buffer that grows at its front. The writer must not be used after
 * finish().
 */
export class ReverseWriter {
  #buffer: Buffer;
  #offset: number;

  constructor(size = 4096) {
    this.#buffer = spare && spare.length >= size ? spare : Buffer.allocUnsafeSlow(size);
    spare = undefined;
    this.#offset = this.#buffer.length;
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#buffer.length - this.#offset;
  }

  /** Returns a new array that holds `prefix` followed by the written bytes. */
  finish(prefix?: Uint8Array): Uint8Array<ArrayBuffer> {
    if (prefix) this.raw(prefix);
    if (this.#buffer.length <= MAX_SPARE_BYTES) spare = this.#buffer;
    return this.copyOfLast(this.length);
  }

  /** Copies the `size` bytes that were written last. */
  copyOfLast(size: number): Uint8Array<ArrayBuffer> {
    return copyBytes(this.#buffer, this.#offset, this.#offset + size);
  }

  /** Reserves space and returns its offset. May replace the buffer. */
  #reserve(size: number): number {
    if (this.#offset < size) this.#grow(size);
    this.#offset -= size;
    return this.#offset;
  }

  #grow(size: number): void {
    const used = this.length;
    const grown = Buffer.allocUnsafeSlow(Math.max(this.#buffer.length * 2, used + size));
    this.#buffer.copy(grown, grown.length - used, this.#offset);
    this.#offset = grown.length - used;
    this.#buffer = grown;
  }

  /** A non-negative safe integer. */
  varint(value: number): void {
    if (value < 128 && this.#offset > 0) {
      this.#buffer[--this.#offset] = value;
      return;
    }
    let size = 1;
    for (let rest = value; rest >= 128; rest = Math.floor(rest / 128)) size++;
    let offset = this.#reserve(size);
    while (value >= 128) {
      this.#buffer[offset++] = (value % 128) | 128;
      value = Math.floor(value / 128);
    }
    this.#buffer[offset] = value;
  }

  /**
   * Writes an int32 or int64 as a varint. Negative values use 64-bit two's complement, which takes
   * 10 bytes.
   */
  int(value: number): void {
    if (value >= 0) this.varint(value);
    else this.int64(BigInt(value));
  }

  /** Like `int`, for any 64-bit integer. */
  int64(value: bigint): void {
    let rest = BigInt.asUintN(64, value);
    let offset = this.#reserve(value < 0n ? 10 : Math.ceil(rest.toString(2).length / 7));
    for (; rest >= 128n; rest >>= 7n) this.#buffer[offset++] = Number(rest & 127n) | 128;
    this.#buffer[offset] = Number(rest);
  }

  double(value: number): void {
    const offset = this.#reserve(8);
    this.#buffer.writeDoubleLE(value, offset);
  }

  /** Writes bytes without a length prefix. */
  raw(value: Uint8Array): void {
    const offset = this.#reserve(value.length);
    this.#buffer.set(value, offset);
  }

  bytes(value: Uint8Array): void {
    this.raw(value);
    this.varint(value.length);
  }

  string(value: string): void {
    const { length } = value;
    if (length <= SHORT_STRING_LENGTH) {
      const offset = this.#reserve(length);
      const buffer = this.#buffer;
      let i = 0;
      for (; i < length; i++) {
        const code = value.charCodeAt(i);
        if (code > 127) break;
        buffer[offset + i] = code;
      }
      if (i === length) return this.varint(length);
      this.#offset += length;
    }
    const size = Buffer.byteLength(value);
    const offset = this.#reserve(size);
    // This is twice as fast for ASCII, because it has no arguments to sort out.
    if (size === length) latin1Write.call(this.#buffer, value, offset, size);
    else this.#buffer.write(value, offset, size, "utf8");
    this.varint(size);
  }

  base64(value: string): void {
    const size = Buffer.byteLength(value, "base64");
    const offset = this.#reserve(size);
    this.#buffer.write(value, offset, size, "base64");
    this.varint(size);
  }

  tag(number: number, wire: Wire): void {
    this.varint(number * 8 + wire);
  }

  /** Writes a length-delimited field. The `write` callback produces the field's content. */
  nested(number: number, write: () => void): void {
    const before = this.length;
    write();
    this.varint(this.length - before);
    this.tag(number, Wire.Bytes);
  }

  stringField(number: number, value: string): void {
    this.string(value);
    this.tag(number, Wire.Bytes);
  }
}

/** The input is not a valid protobuf message. */
export class WireError extends Error {
  override name = "WireError";
}

/** Strings up to this size are interned in a direct-mapped cache. */
const MAX_INTERNED_BYTES = 64;
const SLOTS = 8192;
const internedStrings: (string | undefined)[] = new Array(SLOTS).fill(undefined);

/**
 * Interns a string. Objects of one kind repeat most of their strings, which account for a third of
 * their memory.
 */
function internString(text: string, hash: number): string {
  const slot = hash & (SLOTS - 1);
  const known = internedStrings[slot];
  if (known === text) return known;
  internedStrings[slot] = text;
  return text;
}

/**
 * Reads the fields of one message. Throws a WireError if the input is truncated or has an
 * unexpected wire type.
 */
export class Reader {
  /** The whole input buffer. This reader's message may be only a part of it. */
  readonly source: Uint8Array;
  #asBuffer: Buffer | undefined;
  #offset: number;
  readonly #end: number;
  /** The wire type of the current field. */
  #wire: number | undefined;
  /** The result will not be modified, so equal messages may share one value. */
  readonly internMessages: boolean;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length, internMessages = false) {
    this.source = bytes;
    this.#offset = start;
    this.#end = end;
    this.internMessages = internMessages;
  }

  get done(): boolean {
    return this.#offset >= this.#end;
  }

  /** The offset in `source` of what is read next. */
  get position(): number {
    return this.#offset;
  }

  /**
   * The number of the next field, 0 at the end. The value that is read next must have that field's
   * wire type.
   */
  nextField(): number {
    if (this.done) return 0;
    const tag = this.#varint();
    if (tag < 8 || tag > 0xffff_ffff) throw new WireError(`proto: illegal tag ${tag}`);
    this.#wire = tag & 7;
    return tag >>> 3;
  }

  /** The Buffer is created lazily, because most etcd messages have no string. */
  get #buffer(): Buffer {
    const { source } = this;
    this.#asBuffer ??= Buffer.isBuffer(source)
      ? source
      : Buffer.from(source.buffer, source.byteOffset, source.byteLength);
    return this.#asBuffer;
  }

  #expect(wire: Wire): void {
    if (this.#wire !== undefined && this.#wire !== wire)
      throw new WireError(`proto: wrong wireType = ${this.#wire}`);
  }

  #advance(size: number): number {
    const offset = this.#offset;
    if (size < 0 || offset + size > this.#end) throw new WireError("unexpected EOF");
    this.#offset = offset + size;
    return offset;
  }

  #varint(): number {
    const start = this.#offset;
    // Most tags and lengths take one byte.
    if (start < this.#end && this.source[start]! < 128) return this.source[this.#offset++]!;
    let value = 0;
    for (let factor = 1; factor < 2 ** 49; factor *= 128) {
      const byte = this.source[this.#advance(1)]!;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
    // Only negative numbers and possibly unsafe integers need more than 49 bits.
    this.#offset = start;
    return Number(this.#int64());
  }

  #int64(): bigint {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = this.source[this.#advance(1)]!;
      const part = byte & 127;
      if (shift < 32) low |= part << shift;
      if (shift >= 28) high |= shift === 28 ? part >> 4 : part << (shift - 32);
      if (byte < 128)
        return high === 0 ? BigInt(low >>> 0) : (BigInt(high) << 32n) | BigInt(low >>> 0);
    }
    throw new WireError("proto: integer overflow");
  }

  /** A signed number, rounded beyond 2^53. */
  varint(): number {
    this.#expect(Wire.Varint);
    return this.#varint();
  }

  /** A safe integer that is not negative. */
  uint(): number {
    const value = this.varint();
    if (value < 0 || value > Number.MAX_SAFE_INTEGER)
      throw new WireError("proto: integer out of range");
    return value;
  }

  bool(): boolean {
    return this.varint() !== 0;
  }

  int64(): bigint {
    this.#expect(Wire.Varint);
    return this.#int64();
  }

  fixed64(): bigint {
    this.#expect(Wire.Fixed64);
    return this.#buffer.readBigUInt64LE(this.#advance(8));
  }

  double(): number {
    this.#expect(Wire.Fixed64);
    return this.#buffer.readDoubleLE(this.#advance(8));
  }

  /**
   * Skips a length-delimited value and returns its start offset in `source`. Afterwards, `position`
   * is its end offset.
   */
  skipDelimited(): number {
    this.#expect(Wire.Bytes);
    return this.#advance(this.#varint());
  }

  string(): string {
    const offset = this.skipDelimited();
    const size = this.#offset - offset;
    // Go's encoder writes every unset string.
    if (size === 0) return "";
    const buffer = this.#buffer;
    const text = buffer.toString("utf8", offset, offset + size);
    if (size > MAX_INTERNED_BYTES) return text;
    const first = buffer[offset]!;
    const middle = buffer[offset + (size >> 1)]!;
    const last = buffer[offset + size - 1]!;
    return internString(text, size * 523 + first * 31 + middle * 131 + last * 1031);
  }

  /**
   * Reads a bytes field without copying. The result is a view, which keeps all of `source` in
   * memory.
   */
  bytes(): Uint8Array {
    return this.source.subarray(this.skipDelimited(), this.#offset);
  }

  copyBytes(): Uint8Array {
    const offset = this.skipDelimited();
    // A Buffer's own slice() returns a view.
    return Buffer.isBuffer(this.source)
      ? new Uint8Array(this.source.subarray(offset, this.#offset))
      : copyBytes(this.source, offset, this.#offset);
  }

  base64(): string {
    return this.#buffer.toString("base64", this.skipDelimited(), this.#offset);
  }

  /** The remaining bytes as Latin-1; undefined if they are empty or exceed the limit. */
  peekLatin1(max: number): string | undefined {
    const size = this.#end - this.#offset;
    return size === 0 || size > max
      ? undefined
      : this.#buffer.toString("latin1", this.#offset, this.#end);
  }

  /** A reader for the nested message at this position. */
  nested(): Reader {
    const reader = new Reader(this.source, this.skipDelimited(), this.#offset, this.internMessages);
    reader.#asBuffer = this.#asBuffer;
    return reader;
  }

  /** Adds the elements of a repeated field, packed or not. */
  readRepeatedFixed64(to: bigint[]): void {
    if (this.#wire === Wire.Fixed64) to.push(this.fixed64());
    else for (const packed = this.nested(); !packed.done;) to.push(packed.fixed64());
  }

  /** Skips the value of an unknown field. */
  skip(wire = this.#wire): void {
    if (wire === Wire.Varint) this.#varint();
    else if (wire === Wire.Fixed64) this.#advance(8);
    else if (wire === Wire.Bytes) this.#advance(this.#varint());
    else if (wire === Wire.Fixed32) this.#advance(4);
    else throw new WireError(`proto: illegal wireType ${wire}`);
  }
}

/**
 * Created once, because leaving a fast path is no error, and a stack trace would cost more than the
 * slow path.
 */
const fastPathExit = new WireError("an uncommon message");

/**
 * Aborts the `read` callback of {@link tryFastDecode}, so that the caller falls back to the general
 * decoder.
 */
export function leaveFastPath(): never {
  throw fastPathExit;
}

/**
 * Runs a fast decoder for a message's common forms. Returns undefined for other or malformed bytes,
 * which protobuf-es then decodes.
 */
export function tryFastDecode<T>(
  bytes: Uint8Array,
  start: number,
  read: (reader: Reader) => T,
): T | undefined {
  try {
    return read(new Reader(bytes, start));
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
