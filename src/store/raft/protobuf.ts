// A minimal protobuf writer for Raft's messages. It creates no intermediate objects, because there
// may be 100 000 entries per second.
import { copyBytes } from "../../platform/bytes.ts";

const VARINT = 0;
const FIXED64 = 1;
const BYTES = 2;

/** Returns the size of a varint. */
export function varintBytes(n: number): number {
  let bytes = 1;
  for (let rest = n; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes++;
  return bytes;
}

export class Writer {
  #bytes = new Uint8Array(4096);
  #view = new DataView(this.#bytes.buffer);
  #at = 0;

  /** Returns a copy of the written bytes, and resets the writer. */
  finish(): Uint8Array {
    const out = copyBytes(this.#bytes, 0, this.#at);
    this.#at = 0;
    if (this.#bytes.length > 4 << 20) this.#resize(4096);
    return out;
  }

  /** Writes a non-negative safe integer. The default value, 0, is omitted. */
  uint(field: number, n: number): void {
    if (n === 0) return;
    this.#ensureCapacity(20);
    this.#varint((field << 3) | VARINT);
    this.#varint(n);
  }

  bool(field: number, b: boolean): void {
    this.uint(field, b ? 1 : 0);
  }

  fixed64(field: number, n: bigint): void {
    if (n === 0n) return;
    this.#ensureCapacity(16);
    this.#varint((field << 3) | FIXED64);
    this.#view.setBigUint64(this.#at, n, true);
    this.#at += 8;
  }

  double(field: number, n: number): void {
    if (n === 0) return;
    this.#ensureCapacity(16);
    this.#varint((field << 3) | FIXED64);
    this.#view.setFloat64(this.#at, n, true);
    this.#at += 8;
  }

  /** @param repeated an element of a list, which is written also when it is empty */
  bytes(field: number, b: Uint8Array, repeated = false): void {
    if (b.length === 0 && !repeated) return;
    this.#ensureCapacity(20 + b.length);
    this.#varint((field << 3) | BYTES);
    this.#varint(b.length);
    this.#bytes.set(b, this.#at);
    this.#at += b.length;
  }

  packedFixed64(field: number, ids: readonly bigint[]): void {
    if (ids.length === 0) return;
    this.#ensureCapacity(20 + ids.length * 8);
    this.#varint((field << 3) | BYTES);
    this.#varint(ids.length * 8);
    for (const id of ids) {
      this.#view.setBigUint64(this.#at, id, true);
      this.#at += 8;
    }
  }

  /** Starts a nested message of a known length. */
  messageHeader(field: number, length: number): void {
    this.#ensureCapacity(20);
    this.#varint((field << 3) | BYTES);
    this.#varint(length);
  }

  /** Writes a nested message, and inserts its length afterwards. */
  message(field: number, write: () => void): void {
    this.#ensureCapacity(20);
    this.#varint((field << 3) | BYTES);
    const start = this.#at;
    write();
    const length = this.#at - start;
    this.#ensureCapacity(8);
    const head = varintBytes(length);
    this.#bytes.copyWithin(start + head, start, this.#at);
    this.#at = start;
    this.#varint(length);
    this.#at = start + head + length;
  }

  #varint(n: number): void {
    let rest = n;
    // Shifts only work up to 32 bits.
    if (n <= 0x7fff_ffff)
      for (; rest >= 0x80; rest >>>= 7) this.#bytes[this.#at++] = (rest & 0x7f) | 0x80;
    else
      for (; rest >= 0x80; rest = Math.floor(rest / 0x80))
        this.#bytes[this.#at++] = (rest % 0x80) | 0x80;
    this.#bytes[this.#at++] = rest;
  }

  #ensureCapacity(n: number): void {
    if (this.#at + n <= this.#bytes.length) return;
    const before = this.#bytes;
    this.#resize(Math.max(before.length * 2, this.#at + n));
    this.#bytes.set(before.subarray(0, this.#at));
  }

  #resize(length: number): void {
    this.#bytes = new Uint8Array(length);
    this.#view = new DataView(this.#bytes.buffer);
  }
}
