// Allocates simulated IP addresses from the reserved 240.0.0.0/4, so that traffic to them reaches
// no real host.
import { SIMULATED_NODE_NETWORK } from "../api/rules/simulated.ts";

const formatIPv4 = (n: number): string =>
  [n >>> 24, (n >>> 16) & 255, (n >>> 8) & 255, n & 255].join(".");

export class SimulatedIpAllocator {
  readonly #first: number;
  readonly #count: number;
  #next = 0;

  private constructor(firstByte: number, prefixLength: number) {
    this.#first = firstByte * 2 ** 24 + 1;
    this.#count = 2 ** (32 - prefixLength) - 2;
  }

  static forPods(): SimulatedIpAllocator {
    return new SimulatedIpAllocator(240, 5);
  }

  static forNodes(): SimulatedIpAllocator {
    return new SimulatedIpAllocator(SIMULATED_NODE_NETWORK, 8);
  }

  /** Advances the allocator past an address that is already in use, for example after a restart. */
  markUsed(address: string | undefined): void {
    const parts = address?.split(".").map(Number) ?? [];
    const n = parts.reduce((sum, part) => sum * 256 + part, 0) - this.#first;
    if (parts.length === 4 && n >= this.#next && n < this.#count) this.#next = n + 1;
  }

  allocate(): string {
    return formatIPv4(this.#first + (this.#next++ % this.#count));
  }
}
