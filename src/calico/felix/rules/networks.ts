// Normalizes networks and ranges for nftables sets, whose elements must not overlap.
import { addressBits, type Family, formatNetwork, type Network } from "../../../api/rules/ip.ts";

/**
 * Returns a family's networks sorted by address, omitting each network that is contained in another
 * network of the list.
 */
export function withoutNestedNetworks(networks: readonly Network[], family: Family): Network[] {
  const sorted = networks
    .filter((n) => n.family === family)
    .sort((a, b) => (a.base < b.base ? -1 : a.base > b.base ? 1 : a.prefix - b.prefix));
  const found: Network[] = [];
  let end = -1n;
  for (const network of sorted) {
    if (network.base <= end) continue;
    found.push(network);
    end = network.base + (1n << BigInt(addressBits(family) - network.prefix)) - 1n;
  }
  return found;
}

/** Omits the prefix length of a single address, as nft does. */
export const networkText = (network: Network): string =>
  network.prefix === addressBits(network.family)
    ? formatNetwork(network).split("/")[0]!
    : formatNetwork(network);

export interface Range {
  readonly first: number;
  readonly last: number;
}

/** Sorts ranges, and merges overlapping or adjacent ranges. */
export function mergeRanges(ranges: readonly Range[]): Range[] {
  const found: Range[] = [];
  for (const range of [...ranges].sort((a, b) => a.first - b.first)) {
    const last = found.at(-1);
    if (last && range.first <= last.last + 1)
      found[found.length - 1] = { first: last.first, last: Math.max(last.last, range.last) };
    else found.push(range);
  }
  return found;
}

export const rangeText = ({ first, last }: Range): string =>
  first === last ? `${first}` : `${first}-${last}`;
/**
 * Formats a single value as it is, and several values as an anonymous nftables set: "{ 80, 443 }".
 */
export const oneOf = (values: readonly string[]): string =>
  values.length === 1 ? values[0]! : `{ ${values.join(", ")} }`;
