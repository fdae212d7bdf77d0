// The MTU of a cluster's links. If it exceeds the uplink's MTU, large downloads in pods hang
// wherever ICMP "fragmentation needed" is dropped.

import { SpecError } from "../../components/model/spec-error.ts";
import { removeCniConfig } from "../../network/cni.ts";
import { IpRoute } from "../../network/iproute.ts";
import { type ClusterFile, DEFAULT_MTU } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { hasIPv6 } from "../model/dual-stack.ts";
import { cniConfDirOf, nodeHomes } from "../model/node-layout.ts";

/** Flannel and Calico subtract at most this many bytes for their unencrypted tunnels. */
const MAX_OVERHEAD = 70;
const WIREGUARD_OVERHEAD = 80;
const MAX_MTU = 65_535;

interface Route {
  dev: string;
  metrics?: { mtu?: number }[];
}

/**
 * The MTU of the route to the internet, including a VPN's policy routing; undefined without such a
 * route. Sends no packet.
 */
export async function uplinkMtu(ip = new IpRoute()): Promise<number | undefined> {
  const [ipv4, ipv6, links] = await ip.list<Route & { ifname: string; mtu: number }>("ip", [
    // Addresses reserved for documentation follow the default route.
    "route get 203.0.113.255",
    "route get 2001:db8:ffff::1",
    "link show",
  ]);
  const route: Route | undefined = ipv4!.rows[0] ?? ipv6!.rows[0];
  const link = links!.rows.find(({ ifname }) => ifname === route?.dev);
  return link && Math.min(link.mtu, route?.metrics?.[0]?.mtu || MAX_MTU);
}

/**
 * The MTU that the user set, else the uplink's. It leaves pods the minimum that IPv4 (576) or
 * IPv6 (1280) needs: below that, the kernel removes a link's IPv6 addresses.
 *
 * @throws UsageError if the user's MTU is too small
 */
export function chooseMtu(
  { mtu, ipv6, network, wireguard, podCidr = "" }: Partial<ClusterFile>,
  uplink: number | undefined,
): number {
  const min =
    (hasIPv6({ podCidr, ipv6 }) ? 1280 : 576) +
    (wireguard ? WIREGUARD_OVERHEAD : network ? MAX_OVERHEAD : 0);
  if (mtu && mtu < min)
    throw new SpecError(
      `{networking.mtu} ${mtu}: this cluster's network needs at least ${min}; 0 uses the uplink's MTU`,
    );
  return mtu || Math.max(min, uplink ?? DEFAULT_MTU);
}

/** Returns the MTU for this start. */
export async function prepareLinkMtu(
  dir: DataDir,
  cluster: ClusterFile,
): Promise<number | undefined> {
  if (cluster.runtime === "none") return cluster.linkMtu;
  const linkMtu = chooseMtu(cluster, await uplinkMtu());
  // Flannel and Calico write their CNI configuration after the kubelet has started. Remove the old
  // one, so that no pod gets the old MTU.
  if (linkMtu !== (cluster.linkMtu ?? DEFAULT_MTU))
    for (const home of nodeHomes(dir, cluster)) removeCniConfig(cniConfDirOf(home));
  return linkMtu;
}
