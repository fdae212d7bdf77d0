// Extracts one IP family's peers from other hosts' leases.
import { type Family, formatNetwork, type Network } from "../../api/rules/ip.ts";
import { canonicalAddress, isInside } from "../../network/kernel/routes.ts";
import type { Lease, LeaseAttributes } from "./types.ts";

export interface Peer {
  subnet: Network;
  /** The peer's public IP. */
  host: string;
  /** The lease's backend data. */
  data: unknown;
}

export const subnetOf = (lease: Lease, family: Family): Network | undefined =>
  family === "IPv4" ? lease.ipv4 : lease.ipv6;

/**
 * The leased subnets outside the configured networks: those of hosts that have not yet moved to a
 * new configuration.
 */
export const subnetsOutside = (networks: readonly Network[], leases: readonly Lease[]): Network[] =>
  leases
    .flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6].filter((subnet) => subnet !== undefined))
    .filter((subnet) => !isInside(subnet, networks));

export const backendDataOf = (attributes: Partial<LeaseAttributes>, family: Family): unknown =>
  family === "IPv4" ? attributes.backendData : attributes.backendV6Data;

/**
 * Returns the peers that this backend can reach, and adds a message to `errors` for each lease that
 * it cannot reach.
 * @param underlayFamily The family of the underlay, if it differs from the subnets'.
 */
export function peersOf(
  leases: readonly Lease[],
  family: Family,
  type: LeaseAttributes["backendType"],
  errors: string[],
  underlayFamily = family,
): Peer[] {
  const peers = new Map<string, Peer>();
  for (const lease of leases) {
    const subnet = subnetOf(lease, family);
    if (!subnet) continue;
    const key = formatNetwork(subnet);
    const { backendType, publicIP, publicIPv6 } = lease.attributes;
    const host = underlayFamily === "IPv4" ? publicIP : publicIPv6;
    if (backendType !== type)
      errors.push(
        `no route to ${key}: its host uses the backend ${backendType}, and this host uses ${type}`,
      );
    else if (host === undefined)
      errors.push(`no route to ${key}: its lease has no public ${underlayFamily} address`);
    else if (peers.has(key))
      errors.push(`no route to ${key} at ${host}: ${peers.get(key)!.host} has the same subnet`);
    else
      peers.set(key, {
        subnet,
        host: canonicalAddress(host),
        data: backendDataOf(lease.attributes, family),
      });
  }
  return [...peers.values()];
}

/** Some leases got no route because of their contents. This host itself works. */
export class SkippedLeasesError extends Error {
  override name = "SkippedLeasesError";
}

/**
 * @param refused the changes that the kernel has refused
 * @param skipped why leases got no route
 */
export function throwSyncErrors(refused: readonly string[], skipped: readonly string[]): void {
  if (refused.length > 0) throw new Error([...refused, ...skipped].join("; "));
  if (skipped.length > 0) throw new SkippedLeasesError(skipped.join("; "));
}
