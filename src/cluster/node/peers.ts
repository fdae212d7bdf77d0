// Derives the cluster's other machines from their Nodes.

import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import {
  formatAddress,
  formatNetwork,
  isSubnetOf,
  type Network,
  nthAddressInCidr,
  overlaps,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { MACHINE_ADDRESS_ANNOTATION } from "../../api/rules/node-join.ts";
import type { PeerMachine } from "../../network/pod-network.ts";
import { type ClusterSettings, hasSeveralHosts } from "../model/cluster-settings.ts";
import { cidrsOf, isIPv6Only } from "../model/dual-stack.ts";
import { podCidrsOf } from "./registration.ts";

export interface Peer extends PeerMachine {
  addressV6: string | undefined;
  /** Set for a Ready node whose kubelet listens in the pod network, as the first node's does. */
  probeTarget: { host: string; port: number } | undefined;
}

const byAge = ({ metadata: a }: core.Node, { metadata: b }: core.Node): number =>
  `${a.creationTimestamp} ${a.name}` < `${b.creationTimestamp} ${b.name}` ? -1 : 1;

/**
 * Parses a node's address annotation. The node writes it itself, so invalid entries are ignored.
 */
function addressesOf({ metadata }: core.Node): Partial<Record<"IPv4" | "IPv6", string>> {
  const addresses = (metadata.annotations?.[MACHINE_ADDRESS_ANNOTATION] ?? "")
    .split(",")
    .flatMap((text) => parseAddress(text) ?? []);
  return Object.fromEntries(addresses.map((address) => [address.family, formatAddress(address)]));
}

/**
 * Returns the peers, oldest first. A pod CIDR is ignored if it is outside the cluster's, or
 * overlaps that of this or an older node.
 */
export function peersOf(
  nodes: readonly core.Node[],
  self: { name: string; podCidrs: readonly string[] },
  cluster: ClusterSettings,
): Peer[] {
  const ranges = cidrsOf(cluster, "podCidr");
  const taken = self.podCidrs.map(parseNetwork);
  const isFree = (cidr: Network) =>
    ranges.map(parseNetwork).some((range) => isSubnetOf(cidr, range)) &&
    !taken.some((other) => overlaps(other, cidr));
  return nodes.toSorted(byAge).flatMap((node): Peer[] => {
    const { IPv4, IPv6 } = addressesOf(node);
    const [address, addressV6] = isIPv6Only(cluster) ? [IPv6] : [IPv4, IPv6];
    const name = node.metadata.name!;
    if (name === self.name || address === undefined) return [];
    const validCidrs = podCidrsOf(node).map(parseNetwork).filter(isFree);
    taken.push(...validCidrs);
    const podCidrs = validCidrs.map(formatNetwork);
    const { addresses = [], daemonEndpoints } = node.status ?? {};
    const [host, port] = [
      podCidrs[0] && nthAddressInCidr(podCidrs[0], 1),
      daemonEndpoints?.kubeletEndpoint?.Port,
    ];
    const listensInPodNetwork =
      host && port && isReady(node) && addresses.some((a) => a.address === host);
    // Nodes in network namespaces are reached by routing the whole pod CIDR to the first machine.
    // Other machines have more specific routes.
    const routedCidrs =
      name === cluster.firstNode && hasSeveralHosts(cluster) && cluster.hostCidr
        ? [cluster.hostCidr, ...ranges]
        : [];
    return [
      {
        name,
        address,
        addressV6,
        podCidrs,
        routedCidrs,
        probeTarget: listensInPodNetwork ? { host, port } : undefined,
      },
    ];
  });
}
