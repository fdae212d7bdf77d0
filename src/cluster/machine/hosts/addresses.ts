// Allocates the network and addresses of the additional nodes' namespaces.

import {
  formatNetwork,
  type Network,
  nthAddressInCidr,
  nthSubnet,
  overlaps,
  parseNetwork,
} from "../../../api/rules/ip.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import { hostCidrV6, isIPv6Only } from "../../model/dual-stack.ts";
import { cidrsUsedOnMachine, type UsedCidr } from "../claims.ts";

export interface HostNetwork {
  cidr: string;
  /** The address of the first node, which is the machine unless it is isolated. */
  gateway: string;
  /** The address of node `index`, 1 and up. */
  address(index: number): string;
  /** The IPv6 network of a dual-stack cluster. */
  v6?: HostNetwork;
}

export function hostNetwork(cidr: string, cidrV6?: string): HostNetwork {
  const v6 = cidrV6 === undefined ? {} : { v6: hostNetwork(cidrV6) };
  return {
    cidr,
    gateway: nthAddressInCidr(cidr, 1),
    address: (index) => nthAddressInCidr(cidr, index + 1),
    ...v6,
  };
}

/**
 * The ranges for host networks: the shared address space (RFC 6598), which VPNs also use, and then
 * the benchmarking range (RFC 2544).
 */
const hostRanges = ["100.64.0.0/10", "198.18.0.0/15"].map(parseNetwork);

/**
 * Returns the stored network if it is still free, or else the first free /24 in `hostRanges`. The
 * search starts at an offset derived from the cluster ID. Throws RangeError if every /24 is taken.
 */
export function chooseHostNetwork(
  clusterId: string,
  stored: string | undefined,
  taken: readonly UsedCidr[],
): string {
  const isFree = (net: Network) => !taken.some((t) => overlaps(t.cidr, net));
  if (stored !== undefined && isFree(parseNetwork(stored))) return stored;
  const startIndex = Number.parseInt(clusterId, 16);
  // Prefer unused ranges: a VPN that uses part of a range may route or filter all of it.
  const ranges = hostRanges.filter(
    (range) => !taken.some((t) => t.cluster === undefined && overlaps(t.cidr, range)),
  );
  for (const range of [...ranges, ...hostRanges]) {
    const count = 2 ** (24 - range.prefix);
    for (let i = 0; i < count; i++) {
      const net = nthSubnet(range, 24, (startIndex + i) % count);
      if (isFree(net)) return formatNetwork(net);
    }
  }
  throw new RangeError(
    "no network is left for the hosts of worker nodes: remove routes to 100.64.0.0/10 or 198.18.0.0/15",
  );
}

/** The cluster ID makes this a unique local network (RFC 4193). */
const uniqueLocalCidr = ({ id }: ClusterFile): string =>
  formatNetwork(parseNetwork(`fd6b:${id.slice(0, 4)}:${id.slice(4)}::/64`));

/**
 * Returns the CIDR for the nodes' network namespaces. It must not overlap any other network on this
 * machine.
 */
export function hostCidrOf(
  cluster: ClusterFile,
  used: readonly UsedCidr[] = cidrsUsedOnMachine(cluster.id),
): string {
  if (isIPv6Only(cluster)) return uniqueLocalCidr(cluster);
  const own = [cluster.podCidr, cluster.serviceCidr].map((text) => ({
    link: "",
    cidr: parseNetwork(text),
    description: "",
    cluster: cluster.id,
  }));
  return chooseHostNetwork(cluster.id, cluster.hostCidr, [...used, ...own]);
}

/**
 * Returns the hosts' network in `cidr`, with its IPv6 part. That part is outside the pod CIDR if
 * the first node is.
 */
export const hostNetworkOf = (cluster: ClusterFile, cidr: string): HostNetwork =>
  hostNetwork(
    cidr,
    cluster.firstNodeIp && cluster.ipv6 ? uniqueLocalCidr(cluster) : hostCidrV6(cluster.ipv6),
  );
