// Carries the bridge network between machines in VXLAN. Plain routes would require all machines to
// be on one subnet, and even then most clouds drop packets with pod IPs.
import { familyOf, formatAddress, type Network, parseNetwork } from "../api/rules/ip.ts";
import { trySetDeviceSysctl } from "./device-sysctl.ts";
import { runCommands } from "./host.ts";
import { IpRoute } from "./iproute.ts";
import { addressChanges } from "./kernel/addresses.ts";
import { vtepMac } from "./kernel/mac.ts";
import {
  forwardingChanges,
  type ListedForwarding,
  type ListedNeighbor,
  neighborChanges,
  type Vtep,
} from "./kernel/neighbors.ts";
import { type ListedRoute, type Route, routeChanges } from "./kernel/routes.ts";
import { deviceChanges, type ListedDevice } from "./kernel/vxlan.ts";
import type { NetworkNode, PeerMachine, Uplink } from "./pod-network.ts";

/** Linux's default VXLAN UDP port, which Flannel uses too. */
export const OVERLAY_PORT = 8472;
/** Bytes of the Ethernet, VXLAN, UDP and IP headers. */
export const overlayOverhead = ({ podCidr }: Pick<NetworkNode, "podCidr">): number =>
  familyOf(podCidr) === "IPv4" ? 50 : 70;
/** The rtm_protocol of these routes. It is unassigned in iproute2's rt_protos. */
const PROTOCOL = "106";

export const overlayLink = (clusterId: string): string => `kx-${clusterId}`;

/** Derives a VTEP's MAC address from the node's name, so that no machine has to publish it. */
const macOf = (nodeName: string): string => vtepMac("0E-4B", nodeName);

/** The overlay address of a machine's VTEP. */
const gatewayOf = ({ family, base }: Network): string => formatAddress({ family, value: base });

/** The kernel entries that are needed to reach these machines. */
export function overlayEntries(
  dev: string,
  peers: readonly PeerMachine[],
): { vteps: Vtep[]; routes: Route[] } {
  const peerCidrs = peers.flatMap((peer) =>
    peer.podCidrs.map((cidr) => ({ peer, podCidr: parseNetwork(cidr) })),
  );
  return {
    vteps: peerCidrs.map(({ peer, podCidr }) => ({
      gateway: gatewayOf(podCidr),
      mac: macOf(peer.name),
      host: peer.address,
    })),
    routes: peerCidrs.flatMap(({ peer, podCidr }) =>
      [
        podCidr,
        ...peer.routedCidrs.map(parseNetwork).filter(({ family }) => family === podCidr.family),
      ].map((subnet) => ({
        subnet,
        via: gatewayOf(podCidr),
        dev,
        onlink: true,
      })),
    ),
  };
}

async function syncDevice(
  ip: IpRoute,
  node: NetworkNode,
  { link, address }: Uplink,
): Promise<void> {
  const name = overlayLink(node.clusterId);
  const [device, lower] = await ip.list<ListedDevice>("ip", [
    `address show dev ${name}`,
    `address show dev ${link}`,
  ]);
  const desired = {
    name,
    mac: macOf(node.name),
    mtu: Math.min(node.mtu, lower!.rows[0]?.mtu ?? node.mtu) - overlayOverhead(node),
    vni: 1 + (Number.parseInt(node.networkId, 16) % 0xfffffe),
    port: OVERLAY_PORT,
    gbp: false,
    learning: false,
    link,
    local: address!,
  };
  const [found] = device!.rows;
  const { commands, recreateReason } = deviceChanges(desired, parseNetwork(node.podCidr), found);
  const v6 = node.podCidrV6
    ? addressChanges(
        name,
        parseNetwork(node.podCidrV6),
        recreateReason === undefined ? found : undefined,
      )
    : [];
  await ip.applyOrThrow("ip", [...commands, ...v6]);
  // A client of --allow-from may come through another machine, and get its replies directly.
  trySetDeviceSysctl(`ipv4/conf/${name}/rp_filter`, "2");
}

export async function removeOverlay(clusterId: string): Promise<void> {
  await new IpRoute().apply("ip", [`link del ${overlayLink(clusterId)}`]);
}

/**
 * Syncs the device and its routes with the peers. Without peers there is no device, and no open
 * port.
 */
export async function syncOverlay(
  node: NetworkNode,
  uplink: Uplink,
  peers: readonly PeerMachine[],
): Promise<void> {
  if (peers.length === 0) return removeOverlay(node.clusterId);
  const [ip, name] = [new IpRoute(), overlayLink(node.clusterId)];
  await syncDevice(ip, node, uplink);
  const [[listedRoutes, neighbors], [forwarding]] = await Promise.all([
    ip.list("ip", ["route show table all", `neighbour show dev ${name}`]),
    ip.list<ListedForwarding>("bridge", [`fdb show dev ${name}`]),
  ]);
  const { vteps, routes } = overlayEntries(name, peers);
  const deviceRoutes = (listedRoutes!.rows as ListedRoute[]).filter(({ dev }) => dev === name);
  const scope = {
    protocol: PROTOCOL,
    networks: ["0.0.0.0/0", "::/0"].map(parseNetwork),
    devices: [name],
  };
  const failures: string[] = [];
  await runCommands(ip, "bridge", forwardingChanges(name, vteps, forwarding!.rows), failures);
  // Add routes last, or the kernel would send ARP requests for the gateway that nothing answers.
  await runCommands(
    ip,
    "ip",
    [
      ...neighborChanges(name, vteps, neighbors!.rows as ListedNeighbor[]),
      ...routeChanges(routes, deviceRoutes, scope),
    ],
    failures,
  );
  if (failures.length > 0) throw new Error(failures.join("; "));
}
