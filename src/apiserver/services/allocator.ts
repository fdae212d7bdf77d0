// Picks and checks cluster IPs and node ports
// (k8s.io/kubernetes/pkg/registry/core/service/{ipallocator,portallocator}). No I/O.
import {
  addressCount,
  contains,
  formatAddress,
  formatNetwork,
  type Network,
  nthAddress,
  parseAddress,
} from "../../api/rules/ip.ts";

/** An allocation failed. */
export class AllocationError extends Error {
  override name = "AllocationError";
}

/**
 * The size of the lower band, which is preferred for static allocation. By default a sixteenth,
 * between 16 and 256.
 */
export function staticBandSize(size: number, min = 16, max = 256, divisor = 16): number {
  return size <= min ? 0 : Math.min(Math.max(min, Math.floor(size / divisor)), max);
}

type Random = () => number;

/**
 * Picks a random free number, from the dynamic (upper) band if possible, else from the static band.
 * Undefined if the range is full.
 */
function pick(
  from: number,
  to: number,
  reserved: number,
  isTaken: (n: number) => boolean,
  random: Random,
): number | undefined {
  for (const [low, high] of [
    [from + reserved, to],
    [from, from + reserved],
  ] as const) {
    const width = high - low;
    if (width <= 0) continue;
    const start = Math.floor(random() * width);
    for (let i = 0; i < width; i++) {
      const n = low + ((start + i) % width);
      if (!isTaken(n)) return n;
    }
  }
  return undefined;
}

/** Caps the usable size of large CIDRs, such as an IPv6 /64. */
const MAX_ADDRESSES = 2 ** 20;

/** A free address in a CIDR, other than the network address and the IPv4 broadcast address. */
export function pickFreeAddress(
  network: Network,
  isTaken: (ip: string) => boolean,
  random: Random = Math.random,
): string {
  const size = Math.min(Number(addressCount(network)), MAX_ADDRESSES);
  const last = network.family === "IPv4" ? size - 1 : size;
  const text = (n: number) => formatAddress(nthAddress(network, n));
  const found = pick(1, last, staticBandSize(size), (n) => isTaken(text(n)), random);
  if (found === undefined) throw new AllocationError("range is full");
  return text(found);
}

/**
 * Returns the canonical form of a requested cluster IP. Throws an AllocationError if it is not a
 * usable address in the CIDRs.
 */
export function checkAddress(networks: readonly Network[], ip: string): string {
  const address = parseAddress(ip);
  const network = networks.find((n) => address && contains(n, address));
  if (
    !address ||
    !network ||
    address.value === network.base ||
    (network.family === "IPv4" && address.value === network.base + addressCount(network) - 1n)
  )
    throw new AllocationError(
      `the provided network does not match the current range: the provided IP (${ip}) is not in the valid range. The range of valid IPs is ${networks.map(formatNetwork).join(",")}`,
    );
  return formatAddress(address);
}

export interface PortRange {
  readonly from: number;
  readonly to: number;
}

export function pickFreePort(
  range: PortRange,
  isTaken: (port: number) => boolean,
  random: Random = Math.random,
): number {
  const size = range.to - range.from + 1;
  const found = pick(range.from, range.to + 1, staticBandSize(size, 16, 128, 32), isTaken, random);
  if (found === undefined) throw new AllocationError("range is full");
  return found;
}

export function checkPort(range: PortRange, port: number): void {
  if (port < range.from || port > range.to)
    throw new AllocationError(
      `provided port is not in the valid range. The range of valid ports is ${range.from}-${range.to}`,
    );
}
