// The allocated node ports in upstream's storage format: a bitmap, encoded as a
// big-endian integer without leading zero bytes
// (k8s.io/kubernetes/pkg/registry/core/service/allocator, AllocationBitmap).

import { Buffer } from "../../platform/buffer.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { AllocationError, type PortRange } from "./allocator.ts";

export class PortBitmap {
  readonly range: PortRange;
  /** The bitmap in little-endian order: port `range.from + n` is bit n % 8 of byte n / 8. */
  readonly #bits: Uint8Array;

  constructor(range: PortRange, bits = new Uint8Array(Math.ceil((range.to - range.from + 1) / 8))) {
    this.range = range;
    this.#bits = bits;
  }

  /**
   * Decodes a stored bitmap, keeping the ports within `range`. Throws an AllocationError if the
   * stored range is malformed.
   */
  static decode(range: PortRange, stored: { range: string; data?: string }): PortBitmap {
    const m = /^(\d+)-(\d+)$/.exec(stored.range);
    if (!m)
      throw new AllocationError(
        `the stored range ${JSON.stringify(stored.range)} is not a range of ports`,
      );
    const bytes = Buffer.from(stored.data ?? "", "base64").reverse();
    const bitmap = new PortBitmap(range);
    for (let port = Number(m[1]); port <= Number(m[2]); port++) {
      const n = port - Number(m[1]);
      if (((bytes[n >> 3] ?? 0) >> (n & 7)) & 1) bitmap.set(port);
    }
    return bitmap;
  }

  encode(): { range: string; data: string } {
    const length = this.#bits.findLastIndex((byte) => byte !== 0) + 1;
    return {
      range: formatPortRange(this.range),
      data: Buffer.from(this.#bits.subarray(0, length)).reverse().toString("base64"),
    };
  }

  has(port: number): boolean {
    const n = this.#bitIndex(port);
    return n >= 0 && ((this.#bits[n >> 3]! >> (n & 7)) & 1) === 1;
  }

  /** Marks a port as allocated. Ports outside the range are ignored. */
  set(port: number): void {
    const n = this.#bitIndex(port);
    if (n >= 0) this.#bits[n >> 3]! |= 1 << (n & 7);
  }

  clear(port: number): void {
    const n = this.#bitIndex(port);
    if (n >= 0) this.#bits[n >> 3]! &= ~(1 << (n & 7));
  }

  /** The allocated ports, in order. */
  *ports(): Generator<number> {
    for (let port = this.range.from; port <= this.range.to; port++) if (this.has(port)) yield port;
  }

  copy(): PortBitmap {
    return new PortBitmap(this.range, copyBytes(this.#bits));
  }

  equals(other: PortBitmap): boolean {
    return Buffer.compare(this.#bits, other.#bits) === 0;
  }

  #bitIndex(port: number): number {
    return port > this.range.to ? -1 : port - this.range.from;
  }
}

export const formatPortRange = (range: PortRange): string => `${range.from}-${range.to}`;
