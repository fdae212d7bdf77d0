// Flattens nested CIDRs into disjoint ranges, so that a longest-prefix match becomes a binary
// search.
import { addressBits, addressCount, type Family, type Network } from "../../api/rules/ip.ts";

export interface Range {
  /** The range's first address. A range ends where the next one starts. */
  start: bigint;
  /** Index of the next hop, or -1. */
  hop: number;
}

export interface RoutedNetwork {
  network: Network;
  hop: number;
}

/**
 * Returns sorted ranges that cover an IP family's whole address space. If a network is listed
 * twice, the last entry wins.
 */
export function toRanges(family: Family, networks: readonly RoutedNetwork[]): Range[] {
  const sorted = networks
    .filter(({ network }) => network.family === family)
    .sort((a, b) =>
      a.network.base < b.network.base
        ? -1
        : a.network.base > b.network.base
          ? 1
          : a.network.prefix - b.network.prefix,
    );
  const ranges: Range[] = [];
  const startRange = (start: bigint, hop: number) => {
    const last = ranges.at(-1);
    // Drop an empty range.
    if (last?.start === start) ranges.pop();
    if (ranges.at(-1)?.hop !== hop) ranges.push({ start, hop });
  };
  startRange(0n, -1);
  /** The stack of enclosing networks, innermost last. */
  const enclosing: { end: bigint; hop: number }[] = [];
  const closeNetworks = (until: bigint) => {
    while (enclosing.length > 0 && enclosing.at(-1)!.end <= until) {
      const { end } = enclosing.pop()!;
      startRange(end, enclosing.at(-1)?.hop ?? -1);
    }
  };
  for (const { network, hop } of sorted) {
    closeNetworks(network.base);
    enclosing.push({ end: network.base + addressCount(network), hop });
    startRange(network.base, hop);
  }
  closeNetworks(1n << BigInt(addressBits(family)));
  // Drop a range that would start past the last address.
  if (ranges.length > 1 && ranges.at(-1)!.start === 1n << BigInt(addressBits(family))) ranges.pop();
  return ranges;
}

/** The maximum number of buckets, which grows with the ranges up to 1 MiB. */
const bucketsFor = (ranges: number) => Math.min(Math.max(4 * ranges, 4096), 2 ** 18);

export interface Buckets {
  /** `first` is the lowest address that has a next hop, and `first + span` is the highest. */
  first: number;
  span: number;
  /** A bucket has 1 << shift addresses. */
  shift: number;
  /** Each bucket's next hop, -1 for none, or -2 - r if it spans several ranges from index r. */
  nextHops: number[];
}

/**
 * Indexes the routed IPv4 addresses by bucket. With equal-sized subnets, as in flannel, each bucket
 * is one subnet and needs no search.
 */
export function toBuckets(ranges: readonly Range[]): Buckets {
  const first = ranges.findIndex((r) => r.hop >= 0);
  if (first < 0) return { first: 0, span: 0, shift: 0, nextHops: [-1] };
  const last = ranges.findLastIndex((r) => r.hop >= 0);
  const starts = ranges.slice(first, last + 2).map((r) => Number(r.start));
  if (last + 1 === ranges.length) starts.push(2 ** 32);
  const start = starts[0]!;
  const span = starts.at(-1)! - 1 - start;
  let shift = 0;
  while (shift < 31 && starts.every((s) => (s - start) % 2 ** (shift + 1) === 0)) shift++;
  while (span >>> shift >= bucketsFor(ranges.length)) shift++;
  const nextHops: number[] = [];
  let range = first;
  for (let at = start; at <= start + span; at += 2 ** shift) {
    while (range < last && ranges[range + 1]!.start <= at) range++;
    const isSingleRange = range === last || ranges[range + 1]!.start >= at + 2 ** shift;
    nextHops.push(isSingleRange ? ranges[range]!.hop : -2 - range);
  }
  return { first: start, span, shift, nextHops };
}
