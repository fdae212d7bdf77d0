// The part of Node's Buffer that the control plane uses, on Web APIs. Each method behaves as Node
// documents it. scripts/checks/check-imports.ts rejects the use of a method that is missing here.
import { type EncodingName, textEncodings } from "./text-encodings.ts";

const utf8Encoder = new TextEncoder();
const strictUtf8Decoder = new TextDecoder("utf-8", { fatal: true });

const dataViewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/**
 * Uint8Array without the types of its static methods, because `Buffer.from` has other parameters
 * than `Uint8Array.from`.
 */
const ByteArray = Uint8Array as new (
  source: number | ArrayLike<number> | ArrayBufferLike,
  offset?: number,
  length?: number,
) => Uint8Array<ArrayBuffer>;

export class Buffer extends ByteArray {
  /** Encodes text, copies an array, or makes a view of an ArrayBuffer. */
  static from(
    source: string | ArrayLike<number> | ArrayBufferLike,
    encodingOrOffset?: EncodingName | number,
    length?: number,
  ): Buffer {
    if (typeof source === "object" && source !== null)
      return new Buffer(source, encodingOrOffset as number | undefined, length);
    if (typeof source !== "string")
      throw new TypeError(`Buffer.from needs text or bytes: got ${source}`);
    const bytes =
      textEncodings[typeof encodingOrOffset === "string" ? encodingOrOffset : "utf8"].toBytes(
        source,
      );
    return new Buffer(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  static alloc(size: number, fillByte = 0): Buffer {
    return new Buffer(size).fill(fillByte);
  }

  static allocUnsafe(size: number): Buffer {
    return new Buffer(size);
  }

  static allocUnsafeSlow(size: number): Buffer {
    return new Buffer(size);
  }

  static isBuffer(value: unknown): value is Buffer {
    return value instanceof Buffer;
  }

  static byteLength(value: string | Uint8Array, encoding: EncodingName = "utf8"): number {
    if (typeof value !== "string") return value.byteLength;
    const isAscii = encoding === "utf8" && !/[\u0080-\uffff]/.test(value);
    return isAscii ? value.length : textEncodings[encoding].toBytes(value).length;
  }

  static concat(
    parts: readonly Uint8Array[],
    length = parts.reduce((sum, part) => sum + part.length, 0),
  ): Buffer {
    const joined = new Buffer(length);
    let offset = 0;
    for (const part of parts) offset += copyWhatFits(part, joined, offset);
    return joined;
  }

  static compare(a: Uint8Array, b: Uint8Array): number {
    return Buffer.prototype.compare.call(a, b);
  }

  compare(
    other: Uint8Array,
    otherStart = 0,
    otherEnd = other.length,
    start = 0,
    end = this.length,
  ): number {
    const length = end - start;
    const otherLength = otherEnd - otherStart;
    for (let i = 0; i < length && i < otherLength; i++) {
      const difference = this[start + i]! - other[otherStart + i]!;
      if (difference !== 0) return Math.sign(difference);
    }
    return Math.sign(length - otherLength);
  }

  equals(other: Uint8Array): boolean {
    return this.length === other.length && this.compare(other) === 0;
  }

  copy(target: Uint8Array, targetStart = 0, start = 0, end = this.length): number {
    return copyWhatFits(this.subarray(start, end), target, targetStart);
  }

  /** Returns a view, where Uint8Array's method returns a copy. */
  override slice(start?: number, end?: number): Buffer {
    return this.subarray(start, end) as Buffer;
  }

  override indexOf(value: number | string | Uint8Array, from = 0, encoding?: EncodingName): number {
    if (typeof value === "number") return super.indexOf(value, from);
    const wanted = Buffer.from(value, encoding);
    if (wanted.length === 0) return Math.min(from, this.length);
    let at = super.indexOf(wanted[0]!, from);
    while (at >= 0 && !containsAt(this, wanted, at)) at = super.indexOf(wanted[0]!, at + 1);
    return at;
  }

  override lastIndexOf(
    value: number | string | Uint8Array,
    from = this.length,
    encoding?: EncodingName,
  ): number {
    if (typeof value === "number") return super.lastIndexOf(value, from);
    const wanted = Buffer.from(value, encoding);
    for (let at = Math.min(from < 0 ? this.length + from : from, this.length); at >= 0; at--)
      if (containsAt(this, wanted, at)) return at;
    return -1;
  }

  override includes(
    value: number | string | Uint8Array,
    from = 0,
    encoding?: EncodingName,
  ): boolean {
    return this.indexOf(value, from, encoding) >= 0;
  }

  override toString(encoding: EncodingName = "utf8", start = 0, end = this.length): string {
    return textEncodings[encoding].toText(this.subarray(Math.max(0, start), Math.max(0, end)));
  }

  /**
   * Returns the number of bytes written. The offset and the maximum length are optional, and the
   * encoding comes last.
   */
  write(text: string, ...options: (number | EncodingName)[]): number {
    const [offset = 0, maxLength = this.length] = options.filter(
      (option) => typeof option === "number",
    );
    const encoding = textEncodings[options.find((option) => typeof option === "string") ?? "utf8"];
    const target = this.subarray(offset, offset + maxLength);
    return encoding === textEncodings.utf8
      ? utf8Encoder.encodeInto(text, target).written
      : copyWhatFits(encoding.toBytes(text), target, 0);
  }

  latin1Slice(start?: number, end?: number): string {
    return textEncodings.latin1.toText(this.subarray(start, end));
  }

  latin1Write(text: string, offset = 0, maxLength = text.length): number {
    return copyWhatFits(textEncodings.latin1.toBytes(text.slice(0, maxLength)), this, offset);
  }

  swap16(): this {
    for (let at = 0; at < this.length; at += 2) this.writeUInt16LE(this.readUInt16BE(at), at);
    return this;
  }

  writeUInt8(value: number, offset = 0): number {
    dataViewOf(this).setUint8(offset, value);
    return offset + 1;
  }

  readUInt16BE(offset = 0): number {
    return dataViewOf(this).getUint16(offset);
  }

  writeUInt16BE(value: number, offset = 0): number {
    dataViewOf(this).setUint16(offset, value);
    return offset + 2;
  }

  readUInt16LE(offset = 0): number {
    return dataViewOf(this).getUint16(offset, true);
  }

  writeUInt16LE(value: number, offset = 0): number {
    dataViewOf(this).setUint16(offset, value, true);
    return offset + 2;
  }

  readUInt32BE(offset = 0): number {
    return dataViewOf(this).getUint32(offset);
  }

  writeUInt32BE(value: number, offset = 0): number {
    dataViewOf(this).setUint32(offset, value);
    return offset + 4;
  }

  readUInt32LE(offset = 0): number {
    return dataViewOf(this).getUint32(offset, true);
  }

  writeUInt32LE(value: number, offset = 0): number {
    dataViewOf(this).setUint32(offset, value, true);
    return offset + 4;
  }

  readInt32LE(offset = 0): number {
    return dataViewOf(this).getInt32(offset, true);
  }

  readDoubleLE(offset = 0): number {
    return dataViewOf(this).getFloat64(offset, true);
  }

  writeDoubleLE(value: number, offset = 0): number {
    dataViewOf(this).setFloat64(offset, value, true);
    return offset + 8;
  }

  readBigUInt64LE(offset = 0): bigint {
    return dataViewOf(this).getBigUint64(offset, true);
  }
}

const containsAt = (bytes: Uint8Array, wanted: Uint8Array, offset: number): boolean =>
  wanted.every((byte, i) => bytes[offset + i] === byte);

/** Returns the number of bytes copied. */
function copyWhatFits(source: Uint8Array, target: Uint8Array, offset: number): number {
  const count = Math.min(source.length, target.length - offset);
  if (count <= 0) return 0;
  target.set(count === source.length ? source : source.subarray(0, count), offset);
  return count;
}

/** Whether the bytes are well-formed UTF-8. */
export function isUtf8(bytes: Uint8Array): boolean {
  try {
    strictUtf8Decoder.decode(bytes);
    return true;
  } catch {
    return false;
  }
}
