// Computes the routes to remote pods in VXLAN and IPIP pools. With CrossSubnet, hosts in the same
// subnet are reached directly.
import {
  type Address,
  contains,
  type Family,
  formatAddress,
  formatNetwork,
  isSubnetOf,
  type Network,
} from "../../api/rules/ip.ts";
import type { Vtep } from "../../network/kernel/neighbors.ts";
import type { Route } from "../../network/kernel/routes.ts";
import type { Encapsulation } from "../ipam/model/resources.ts";

export interface OverlayHost {
  name: string;
  /** The address at which other hosts reach this host. */
  address: Address;
  /** The host's VXLAN tunnel endpoint, once it is published. */
  vtep?: { address: Address; mac: string };
}

export interface OverlayPool {
  network: Network;
  vxlan: Encapsulation;
  ipip: Encapsulation;
}

/** A node's block, or an address that it has borrowed. */
export interface NodeNetwork {
  network: Network;
  host: string;
}

/** The input from which the overlay routes of one IP family are computed. */
export interface OverlayTopology {
  family: Family;
  /** This host, and the network that its address is in. */
  self: { name: string; subnet: Network };
  hosts: readonly OverlayHost[];
  pools: readonly OverlayPool[];
  nodeNetworks: readonly NodeNetwork[];
  /** Interface names. Without an IPIP device, packets to IPIP pools are not encapsulated. */
  links: { uplink: string; vxlan: string; ipip?: string };
}

export const isEncapsulationEnabled = (mode: Encapsulation) =>
  mode === "Always" || mode === "CrossSubnet";

/** Returns the pools that use VXLAN or IPIP. Routes to unencapsulated pools come from BGP. */
export const encapsulatedPools = (pools: readonly OverlayPool[]): OverlayPool[] =>
  pools.filter(({ vxlan, ipip }) => isEncapsulationEnabled(vxlan) || isEncapsulationEnabled(ipip));

export interface OverlayRoutes {
  routes: Route[];
  vteps: Vtep[];
  /** Messages about unreachable nodes. */
  problems: string[];
}

export function overlayRoutes({
  self,
  hosts,
  pools,
  nodeNetworks,
  links,
}: OverlayTopology): OverlayRoutes {
  const known = new Map(hosts.map((host) => [host.name, host]));
  const found: OverlayRoutes = { routes: [], vteps: [], problems: [] };
  const vteps = new Map<string, Vtep>();
  for (const { network: subnet, host: name } of nodeNetworks) {
    const pool = encapsulatedPools(pools).find(({ network }) => isSubnetOf(subnet, network));
    const host = known.get(name);
    if (!pool || !host || name === self.name) continue;
    const via = formatAddress(host.address);
    const isSameSubnet = contains(self.subnet, host.address);
    const encapsulates = (mode: Encapsulation) =>
      mode === "Always" || (mode === "CrossSubnet" && !isSameSubnet);
    if (encapsulates(pool.vxlan)) {
      if (!host.vtep) {
        found.problems.push(
          `no route to ${formatNetwork(subnet)}: node ${name} has not published its VXLAN tunnel address`,
        );
        continue;
      }
      const gateway = formatAddress(host.vtep.address);
      vteps.set(gateway, { gateway, mac: host.vtep.mac, host: via });
      found.routes.push({ subnet, via: gateway, dev: links.vxlan, onlink: true });
    } else if (encapsulates(pool.ipip) && links.ipip)
      found.routes.push({ subnet, via, dev: links.ipip, onlink: true });
    else found.routes.push({ subnet, via, dev: links.uplink, onlink: !isSameSubnet });
  }
  return { ...found, vteps: [...vteps.values()] };
}
