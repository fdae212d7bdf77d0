// Chooses a host's subnet: its current one, its previous one, or a random free one.
import {
  addressBits,
  addressCount,
  type Network,
  overlaps,
  parseNetwork,
} from "../../api/rules/ip.ts";
import type { NetworkConfig, SubnetRange } from "../model/types.ts";
import type { SubnetPair } from "./keys.ts";

/** A lease as it is stored in etcd. */
export interface StoredLease extends SubnetPair {
  /** Undefined if the value is invalid. The subnet still counts as leased. */
  publicIP?: string;
  /** The store's revision when the lease was first taken. */
  createRevision: number;
}

export type SubnetDecision<T extends StoredLease> =
  /** The host's existing lease is still valid. */
  | { action: "own"; lease: T }
  /**
   * The host's lease no longer fits the configuration, or overlaps an older one. Delete it and
   * choose again.
   */
  | { action: "away"; lease: T }
  | { action: "new"; subnets: SubnetPair };

/** As upstream, a new subnet is picked at random from the first CANDIDATES free subnets. */
const CANDIDATES = 100;

/**
 * Chooses as upstream does (LocalManager.tryAcquireLease).
 *
 * @param previous the host's subnets from its previous run, read from subnet.env
 * @param random returns a random number in [0, 1)
 * @throws Error "out of subnets"
 */
export function chooseSubnet<T extends StoredLease>(
  config: NetworkConfig,
  table: readonly T[],
  publicIP: string,
  previous: Partial<SubnetPair> | undefined,
  random: () => number,
): SubnetDecision<T> {
  // A crash during an earlier acquisition may have left a second lease.
  const ownLeases = table.filter((lease) => lease.publicIP === publicIP);
  const own =
    ownLeases.find((lease) => previous?.ipv4 && sameNetwork(lease.ipv4, previous.ipv4)) ??
    ownLeases[0];
  if (own)
    return {
      action:
        isSubnetConfigCompat(config, own) &&
        !table.some((lease) => isOlderOverlappingLease(lease, own))
          ? "own"
          : "away",
      lease: own,
    };
  if (previous?.ipv4) {
    const previousSubnets = { ...previous, ipv4: previous.ipv4 };
    if (
      isSubnetConfigCompat(config, previousSubnets) &&
      !table.some((lease) => subnetsOverlap(lease, previousSubnets))
    )
      return { action: "new", subnets: previousSubnets };
  }
  const pick = (range: SubnetRange, taken: (Network | undefined)[]): Network => {
    const free = freeSubnets(range, taken, CANDIDATES);
    if (free.length === 0) throw new Error("out of subnets");
    return {
      family: range.network.family,
      base: free[Math.floor(random() * free.length)]!,
      prefix: range.subnetLen,
    };
  };
  // Subnets must not contain the hosts' public IPs.
  const hosts = [publicIP, ...table.map((lease) => lease.publicIP)].map((ip) =>
    ip ? parseNetwork(`${ip}/32`) : undefined,
  );
  const ipv4 = pick(config.ipv4!, [...table.map((lease) => lease.ipv4), ...hosts]);
  if (!config.ipv6) return { action: "new", subnets: { ipv4 } };
  const ipv6 = pick(
    config.ipv6,
    table.map((lease) => lease.ipv6),
  );
  return { action: "new", subnets: { ipv4, ipv6 } };
}

export const sameNetwork = (a: Network, b: Network) => a.base === b.base && a.prefix === b.prefix;

/**
 * Whether `lease` overlaps `other` and is older. etcd's keys prevent identical leases, but not
 * overlaps in only one family or between different lengths.
 */
export const isOlderOverlappingLease = (lease: StoredLease, other: StoredLease): boolean =>
  lease.createRevision < other.createRevision && subnetsOverlap(lease, other);

/** Whether two leases share an address, of either family. */
export const subnetsOverlap = (a: SubnetPair, b: SubnetPair): boolean =>
  overlaps(a.ipv4, b.ipv4) ||
  (a.ipv6 !== undefined && b.ipv6 !== undefined && overlaps(a.ipv6, b.ipv6));

/** Whether the subnets have the configured SubnetLen and lie between SubnetMin and SubnetMax. */
export const isSubnetConfigCompat = (config: NetworkConfig, { ipv4, ipv6 }: SubnetPair): boolean =>
  within(config.ipv4, ipv4) && within(config.ipv6, ipv6);

const within = (range: SubnetRange | undefined, subnet: Network | undefined): boolean =>
  range && subnet
    ? subnet.prefix === range.subnetLen &&
      subnet.base >= range.subnetMin &&
      subnet.base <= range.subnetMax
    : !range && !subnet;

/** The first `limit` subnets of the range that overlap none of `taken`. */
export function freeSubnets(
  range: SubnetRange,
  taken: readonly (Network | undefined)[],
  limit: number,
): bigint[] {
  const size = 1n << BigInt(addressBits(range.network.family) - range.subnetLen);
  const blocks = taken
    .filter((n) => n !== undefined)
    .sort((a, b) => (a.base < b.base ? -1 : a.base > b.base ? 1 : 0));
  const free: bigint[] = [];
  let at = range.subnetMin;
  const fillUpTo = (end: bigint) => {
    for (; at + size <= end && at <= range.subnetMax && free.length < limit; at += size)
      free.push(at);
  };
  for (const block of blocks) {
    fillUpTo(block.base);
    const end = block.base + addressCount(block);
    // Round up, because the block may be larger than a subnet, or unaligned.
    if (end > at) at = ((end + size - 1n) / size) * size;
  }
  fillUpTo(range.subnetMax + size);
  return free;
}
