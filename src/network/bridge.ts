// The network of a cluster whose hosts share a link: pods of a node hang on its
// bridge, and hosts have routes to each other's pods. Between machines those lead through an overlay.

import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { familyOf } from "../api/rules/ip.ts";
import type { CniPlugin } from "./cni.ts";
import { IpRoute } from "./iproute.ts";
import { OVERLAY_PORT, overlayLink, overlayOverhead, removeOverlay, syncOverlay } from "./machine-overlay.ts";
import { type NetworkNode, overUdp, type PodNetwork } from "./pod-network.ts";

/** On each node. The machine has the first node's address there, too, and makes it before there is a pod. */
export const bridgeName = (clusterId: string) => `kb-${clusterId}`;

/** Tells our routes from those of others, and lets every other route to the same network win. */
const METRIC = 4278198272;

interface Route {
  dst: string;
  metric?: number;
}

/** Commands that delete the unreachable routes of a cluster's nodes. */
async function leaving(ip: IpRoute, clusterPodCidr: string): Promise<string[]> {
  const [routes] = await ip.list<Route>("ip", [`route show table all type unreachable root ${clusterPodCidr}`]);
  return routes!.rows.filter((r) => r.metric === METRIC).map((r) => `route del unreachable ${r.dst} metric ${METRIC}`);
}

export interface BridgeOptions extends Pick<NetworkNode, "clusterId" | "podCidr" | "podCidrV6" | "ipamDir"> {
  /** Of pods. */
  mtu?: number;
}

/** Connects pods to the node's bridge, with addresses of the node's share. */
export const bridgePlugin = ({ clusterId, podCidr, podCidrV6, ipamDir, mtu }: BridgeOptions): CniPlugin => ({
  type: "bridge",
  bridge: bridgeName(clusterId),
  isGateway: true,
  hairpinMode: true,
  ...(mtu ? { mtu } : {}),
  ipam: {
    type: "host-local",
    dataDir: ipamDir,
    ranges: [[{ subnet: podCidr }], ...(podCidrV6 ? [[{ subnet: podCidrV6 }]] : [])],
    routes: [{ dst: familyOf(podCidr) === "IPv4" ? "0.0.0.0/0" : "::/0" }, ...(podCidrV6 ? [{ dst: "::/0" }] : [])],
  },
});

/** Prepares a host for pods on its bridge. Packets for pods that are gone end there, instead of following the default route. */
export async function prepareBridge({
  podCidr,
  clusterPodCidr,
  ipamDir,
}: Pick<NetworkNode, "podCidr" | "clusterPodCidr" | "ipamDir">): Promise<void> {
  mkdirSync(dirname(ipamDir), { recursive: true });
  const ip = new IpRoute();
  // Earlier versions refused those of nodes that are not there, too.
  await ip.must("ip", [...(await leaving(ip, clusterPodCidr)), `route replace unreachable ${podCidr} metric ${METRIC}`]);
}

export const bridge: PodNetwork = {
  // Replies between two pods of one bridge must pass conntrack, which rewrites service addresses.
  sysctls: { "net/bridge/bridge-nf-call-iptables": "1" },
  betweenMachines: { ...overUdp(OVERLAY_PORT), links: (clusterId) => [overlayLink(clusterId)] },
  lacking: async () => undefined,
  links: () => [],
  routes: (others) => others.map(({ podCidr, address }) => ({ to: podCidr, via: address })),
  async join(node) {
    await prepareBridge(node);
    // Pods of the first machine may be older than the overlay. Their host reports its smaller MTU to them.
    const mtu = node.mtu - (node.hasJoined ? overlayOverhead(node) : 0);
    return { plugins: () => [bridgePlugin({ ...node, mtu })], connect: (uplink, peers) => syncOverlay(node, uplink, peers) };
  },
  async remove({ clusterId, clusterPodCidr }) {
    await removeOverlay(clusterId);
    const ip = new IpRoute();
    await ip.apply("ip", await leaving(ip, clusterPodCidr));
  },
};
