import {
  addressBits,
  addressCount,
  formatNetwork,
  type Network,
  nthSubnet,
} from "../../api/rules/ip.ts";

/** Allocates subnets of one mask size from a CIDR, lowest first. */
export class CidrSet {
  readonly #range: Network;
  readonly #maskSize: number;
  readonly #used = new Set<number>();
  /** No subnet with a lower index is free. */
  #lowest = 0;

  /**
   * Throws a RangeError if the subnets are larger than the CIDR, or there would be more than 2^16.
   */
  constructor(range: Network, size: number) {
    if (size < range.prefix || size > addressBits(range.family))
      throw new RangeError(`a mask size of ${size} is invalid for ${formatNetwork(range)}`);
    if (size - range.prefix > 16)
      throw new RangeError(
        `the mask size ${size} is more than 16 bits below ${formatNetwork(range)}`,
      );
    this.#range = range;
    this.#maskSize = size;
  }

  get capacity(): number {
    return 2 ** (this.#maskSize - this.#range.prefix);
  }

  get used(): number {
    return this.#used.size;
  }

  /** Returns undefined if no subnet is free. */
  allocate(): Network | undefined {
    for (let i = this.#lowest; i < this.capacity; i++) {
      if (this.#used.has(i)) continue;
      this.#used.add(i);
      this.#lowest = i + 1;
      return nthSubnet(this.#range, this.#maskSize, i);
    }
    return undefined;
  }

  /** Marks the subnets that overlap `cidr` as used. Returns false if it is outside the range. */
  occupy(cidr: Network): boolean {
    const indexes = this.#indexRange(cidr);
    if (!indexes) return false;
    for (let i = indexes[0]; i <= indexes[1]; i++) this.#used.add(i);
    return true;
  }

  release(cidr: Network): void {
    const indexes = this.#indexRange(cidr);
    if (!indexes) return;
    for (let i = indexes[0]; i <= indexes[1]; i++) this.#used.delete(i);
    this.#lowest = Math.min(this.#lowest, indexes[0]);
  }

  #indexRange(cidr: Network): [first: number, last: number] | undefined {
    if (cidr.family !== this.#range.family) return undefined;
    const unit = BigInt(addressBits(cidr.family) - this.#maskSize);
    const first = (cidr.base - this.#range.base) >> unit;
    const last = (cidr.base + addressCount(cidr) - 1n - this.#range.base) >> unit;
    const maxIndex = BigInt(this.capacity - 1);
    if (last < 0n || first > maxIndex) return undefined;
    return [Number(first < 0n ? 0n : first), Number(last > maxIndex ? maxIndex : last)];
  }
}
