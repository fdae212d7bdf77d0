import {
  addressBits,
  addressCount,
  formatNetwork,
  type Network,
  nthSubnet,
} from "../../api/rules/ip.ts";

type Span = readonly [first: number, last: number];

/**
 * Allocates subnets of one mask size from a CIDR. It takes them in turn, so that a released subnet,
 * to which routes may still lead, is reused last.
 */
export class CidrSet {
  readonly #range: Network;
  readonly #maskSize: number;
  /** The number of holders of each subnet, by its index. */
  readonly #holders = new Map<number, number>();
  /** The held CIDRs that cover several subnets. */
  readonly #spans: Span[] = [];
  #next = 0;

  /**
   * Throws a RangeError if the subnets are larger than the CIDR, or an IPv6 CIDR would have more
   * than 2^16.
   */
  constructor(range: Network, size: number) {
    if (size < range.prefix || size > addressBits(range.family))
      throw new RangeError(`a mask size of ${size} is invalid for ${formatNetwork(range)}`);
    if (range.family === "IPv6" && size - range.prefix > 16)
      throw new RangeError(
        `the mask size ${size} is more than 16 bits below ${formatNetwork(range)}`,
      );
    this.#range = range;
    this.#maskSize = size;
  }

  get capacity(): number {
    return 2 ** (this.#maskSize - this.#range.prefix);
  }

  /** Returns the next subnet that nobody holds, which the caller must occupy. */
  nextFree(): Network | undefined {
    for (let skipped = 0; skipped < this.capacity;) {
      const index = (this.#next + skipped) % this.capacity;
      const span = this.#spans.find(([first, last]) => first <= index && index <= last);
      if (!span && !this.#holders.has(index)) {
        this.#next = index + 1;
        return nthSubnet(this.#range, this.#maskSize, index);
      }
      skipped += span ? span[1] - index + 1 : 1;
    }
    return undefined;
  }

  /** Holds the subnets that overlap `cidr`, until it is released as often as it was occupied. */
  occupy(cidr: Network): void {
    const span = this.#indexRange(cidr);
    if (!span) return;
    const [first, last] = span;
    if (first < last) this.#spans.push(span);
    else this.#holders.set(first, (this.#holders.get(first) ?? 0) + 1);
  }

  /** `cidr` must have been occupied. */
  release(cidr: Network): void {
    const span = this.#indexRange(cidr);
    if (!span) return;
    const [first, last] = span;
    const holders = this.#holders.get(first) ?? 0;
    if (first < last) {
      const position = this.#spans.findIndex((held) => held[0] === first && held[1] === last);
      this.#spans.splice(position, 1);
    } else if (holders > 1) this.#holders.set(first, holders - 1);
    else this.#holders.delete(first);
  }

  #indexRange(cidr: Network): Span | undefined {
    if (cidr.family !== this.#range.family) return undefined;
    const unit = BigInt(addressBits(cidr.family) - this.#maskSize);
    const first = (cidr.base - this.#range.base) >> unit;
    const last = (cidr.base + addressCount(cidr) - 1n - this.#range.base) >> unit;
    const maxIndex = BigInt(this.capacity - 1);
    if (last < 0n || first > maxIndex) return undefined;
    return [Number(first < 0n ? 0n : first), Number(last > maxIndex ? maxIndex : last)];
  }
}
