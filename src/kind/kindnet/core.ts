// What a node's part of kind's pod network consists of: a veth for each pod, a route to each other
// node, and masquerading.
import type * as core from "../../api/gen/core/v1.ts";
import { familyOf } from "../../api/rules/ip.ts";
import type { CniPlugin } from "../../network/cni.ts";

/** The host's side of the `ptp` plugin's interfaces. */
export const KINDNET_LINKS = "veth*";

/** Marks the routes to other nodes. */
export const ROUTE_PROTOCOL = 106;

export interface Route {
  dst: string;
  gateway?: string;
}

const portmap: CniPlugin = { type: "portmap", capabilities: { portMappings: true } };

export const kindnetPlugins = (
  podCidrs: readonly string[],
  mtu: number,
  hostPortPlugins: readonly CniPlugin[] = [portmap],
): CniPlugin[] => [
  {
    type: "ptp",
    mtu,
    ipam: {
      type: "host-local",
      // No pod survives a restart of the node, so no address may.
      dataDir: "/run/cni-ipam-state",
      ranges: podCidrs.map((subnet) => [{ subnet }]),
      routes: podCidrs.map((cidr) => ({ dst: familyOf(cidr) === "IPv4" ? "0.0.0.0/0" : "::/0" })),
    },
  },
  ...hostPortPlugins,
];

/** A route for each pod CIDR whose node has an InternalIP of that family. */
export function routesTo({ spec, status }: core.Node): Route[] {
  const addresses = (status?.addresses ?? [])
    .filter(({ type }) => type === "InternalIP")
    .map(({ address }) => address);
  return (spec?.podCIDRs ?? []).flatMap((dst) => {
    const gateway = addresses.find((address) => familyOf(address) === familyOf(dst));
    return gateway ? [{ dst, gateway }] : [];
  });
}

/** The `ip` commands that turn the routes that were found into the desired ones. */
export function routeChanges(desired: readonly Route[], found: readonly Route[]): string[] {
  const destinations = new Set(desired.map(({ dst }) => dst));
  const gateways = new Map(found.map(({ dst, gateway }) => [dst, gateway]));
  const stale = found.filter(({ dst }) => !destinations.has(dst));
  const missing = desired.filter(({ dst, gateway }) => gateways.get(dst) !== gateway);
  return [
    ...stale.map(({ dst }) => `route del ${dst} proto ${ROUTE_PROTOCOL}`),
    ...missing.map(
      ({ dst, gateway }) => `route replace ${dst} via ${gateway} proto ${ROUTE_PROTOCOL}`,
    ),
  ];
}

/** The nftables script that lets pods reach other networks, also without kube-proxy. */
export function masqueradeScript(clusterPodCidr: string): string {
  const ip = familyOf(clusterPodCidr) === "IPv4" ? "ip" : "ip6";
  return `add table ${ip} kindnet
flush table ${ip} kindnet
add chain ${ip} kindnet postrouting { type nat hook postrouting priority srcnat + 1; }
add rule ${ip} kindnet postrouting ${ip} saddr ${clusterPodCidr} ${ip} daddr != ${clusterPodCidr} masquerade
`;
}
