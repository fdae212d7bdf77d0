// Allocates simulated pod IPs from the reserved 240.0.0.0/5, so that traffic to them reaches no real host.
const FIRST = 240 * 2 ** 24 + 1;
const COUNT = 2 ** 27 - 2;

const text = (n: number) => [n >>> 24, (n >>> 16) & 255, (n >>> 8) & 255, n & 255].join(".");

export class PodAddresses {
  #next = 0;

  /** Skips past an address that a pod has from an earlier run. */
  markUsed(address: string | undefined): void {
    const parts = address?.split(".").map(Number) ?? [];
    if (parts.length !== 4 || parts[0]! < 240 || parts[0]! > 247) return;
    const n = parts.reduce((sum, part) => sum * 256 + part, 0) - FIRST;
    if (n >= this.#next) this.#next = n + 1;
  }

  allocate(): string {
    return text(FIRST + (this.#next++ % COUNT));
  }
}
