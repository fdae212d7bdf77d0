// A dual-stack cluster's IPv6 CIDRs, which follow the IPv4 ones in `--pod-cidr` and
// `--service-cidr`.

import { UsageError } from "../../api/options/usage-error.ts";
import {
  familyOf,
  formatNetwork,
  nthAddressInCidr,
  nthSubnet,
  overlaps,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { checkClusterCidrs, parseCidr } from "./cidr.ts";

/** Both are set in a dual-stack cluster. */
export interface CidrsV6 {
  podCidr?: string | undefined;
  serviceCidr?: string | undefined;
}

interface ClusterCidrs {
  podCidr: string;
  serviceCidr: string;
  ipv6?: CidrsV6 | undefined;
}

const EXAMPLE = "10.244.0.0/16,fd00:10:244::/56";

/**
 * Reads one CIDR of either family, and with dual stack "10.244.0.0/16,fd00:10:244::/56". Throws a
 * RangeError.
 */
export function parseCidrPair(text: string): { primary: string; ipv6?: string } {
  const [first = "", ipv6, more] = text.split(",");
  const primary = formatNetwork(parseCidr(first));
  if (ipv6 === undefined) return { primary };
  const network = parseNetwork(ipv6);
  if (familyOf(primary) !== "IPv4" || network.family !== "IPv6" || more !== undefined)
    throw new RangeError(`must be one CIDR, or an IPv4 and an IPv6 CIDR such as "${EXAMPLE}"`);
  return { primary, ipv6: formatNetwork(network) };
}

export const isIPv6Only = ({ podCidr }: Pick<ClusterCidrs, "podCidr">): boolean =>
  familyOf(podCidr) === "IPv6";

/** Whether the cluster is dual-stack or IPv6-only. */
export const hasIPv6 = (cluster: Pick<ClusterCidrs, "podCidr" | "ipv6">): boolean =>
  cluster.ipv6 !== undefined || isIPv6Only(cluster);

/**
 * Returns the pod or Service CIDRs as a list with one CIDR per IP family, the primary family first.
 */
export const cidrsOf = (cluster: ClusterCidrs, kind: keyof CidrsV6): string[] =>
  [cluster[kind], cluster.ipv6?.[kind]].filter((text) => text !== undefined);

/**
 * Throws a UsageError if a new cluster cannot use these IPv6 CIDRs. `others` are those of this
 * machine's running clusters.
 */
export function checkIPv6({ podCidr, serviceCidr }: CidrsV6, others: readonly CidrsV6[]): void {
  if (podCidr === undefined && serviceCidr === undefined) return;
  if (podCidr === undefined || serviceCidr === undefined)
    throw new SpecError(
      "dual stack needs an IPv6 CIDR in both {networking.podCIDR} and {networking.serviceCIDR}",
    );
  checkClusterCidrs(podCidr, serviceCidr);
  for (const other of others.flatMap((o) => [o.podCidr, o.serviceCidr]))
    for (const own of [podCidr, serviceCidr])
      if (other !== undefined && overlaps(parseNetwork(other), parseNetwork(own)))
        throw new UsageError(
          `${own} overlaps ${other}, which another kubun cluster on this machine uses: choose another CIDR`,
        );
}

/**
 * Throws a UsageError if the IPv6 pod CIDR has too few subnets for the nodes. The last subnet is
 * reserved for the hosts.
 */
export function checkNodeCountV6({ podCidr }: CidrsV6, nodes: number): void {
  if (podCidr === undefined || nodes === 1) return;
  const maxNodes = 2 ** (64 - parseNetwork(podCidr).prefix) - 1;
  if (nodes > maxNodes)
    throw new SpecError(
      `{networking.podCIDR} ${podCidr} has no /64 for each of ${nodes} nodes, and one for their hosts: choose a larger CIDR`,
    );
}

/** The n-th node's subnet of the IPv6 pod CIDR, and its own address in it. */
export function nodeSubnetV6(podCidr: string, index: number): { podCidr: string; address: string } {
  const subnet = formatNetwork(nthSubnet(parseNetwork(podCidr), 64, index));
  return { podCidr: subnet, address: nthAddressInCidr(subnet, 1) };
}

/**
 * The hosts' IPv6 network, which is the last subnet of the pod CIDR. Undefined if the pod CIDR is a
 * single /64.
 */
export function hostCidrV6({ podCidr }: CidrsV6 = {}): string | undefined {
  const all = podCidr === undefined ? undefined : parseNetwork(podCidr);
  return all && all.prefix < 64
    ? formatNetwork(nthSubnet(all, 64, 2 ** (64 - all.prefix) - 1))
    : undefined;
}
