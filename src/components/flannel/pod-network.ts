// Flannel as a cluster's pod network: each node's subnet is its podCIDR, and pods attach to a
// bridge with the backend's MTU. Devices and tables carry the cluster's ID, so that they do not
// conflict with another flannel on the machine.

import { closeSync, existsSync, openSync } from "node:fs";
import { join } from "node:path";
import { familyOf, parseNetwork } from "../../api/rules/ip.ts";
import { Flannel, type FlannelOptions } from "../../flannel/flannel.ts";
import type { TableNames } from "../../flannel/masquerade.ts";
import { FLANNEL_ROUTE_PROTOCOL } from "../../flannel/model/protocol.ts";
import type { BackendConfig } from "../../flannel/model/types.ts";
import { NodeSubnetManager } from "../../flannel/subnets/mod.ts";
import { bridge, bridgePlugin, prepareBridge } from "../../network/bridge.ts";
import { readSubnetFile } from "../../network/flannel-subnet-file.ts";
import { probeLinkType } from "../../network/host.ts";
import { IpRoute } from "../../network/iproute.ts";
import { type ListedRoute, routeChanges } from "../../network/kernel/routes.ts";
import { Nft } from "../../network/nft.ts";
import {
  NAT_KEEPALIVE,
  type PodNetwork,
  type UnderlayRequirements,
  type Uplink,
  udpOverlayRequirements,
  wireGuardRequirements,
} from "../../network/pod-network.ts";

type BackendType = BackendConfig["type"];

/** The tunnel device names. */
const devicesOf = (clusterId: string) => ({ IPv4: `kf-${clusterId}`, IPv6: `kf6-${clusterId}` });

const tablesOf = (clusterId: string): TableNames => ({
  IPv4: `kubun-flannel-${clusterId}`,
  IPv6: `kubun-flannel-v6-${clusterId}`,
});

export const flannelNames = (clusterId: string): FlannelOptions["names"] => ({
  devices: devicesOf(clusterId),
  tables: tablesOf(clusterId),
});

/**
 * The kernel allows one device per VNI and port, so avoid flannel's default of 1. Upstream's
 * flanneld, which may run on another node, needs at most seven digits to fit flannel.VNI into 15
 * characters.
 */
const vniOf = (clusterId: string) => 2 + (Number.parseInt(clusterId, 16) % 9_999_998);

/** The kernel feature that each backend needs, and its module. */
const requirements: Record<
  BackendType,
  { what: string; module: string; probe(): Promise<string | undefined> } | undefined
> = {
  vxlan: {
    what: "vxlan devices",
    module: "vxlan",
    probe: () => probeLinkType("vxlan id 1 dstport 4789"),
  },
  wireguard: {
    what: "WireGuard devices",
    module: "wireguard",
    probe: () => probeLinkType("wireguard"),
  },
  udp: {
    what: "TUN devices",
    module: "tun",
    probe: async () => {
      try {
        closeSync(openSync("/dev/net/tun", "r+"));
        return undefined;
      } catch (error) {
        return (error as Error).message;
      }
    },
  },
  "host-gw": undefined,
};

const requirementsByBackend: Record<BackendType, UnderlayRequirements> = {
  vxlan: udpOverlayRequirements(8472),
  udp: udpOverlayRequirements(8285),
  wireguard: wireGuardRequirements,
  "host-gw": {
    ports: [],
    isRouted: true,
    requirement:
      "Flannel's host-gw backend needs all machines in one subnet that lets packets with pod addresses through",
  },
};

/** Runs after encryption is disabled. Deleting the devices also deletes their routes. */
async function removeWireGuardDevices(clusterId: string): Promise<void> {
  const ip = new IpRoute();
  const [links] = await ip.list<{ ifname: string }>("ip", ["link show type wireguard"]);
  const existing = Object.values(devicesOf(clusterId)).filter((name) =>
    links!.rows.some(({ ifname }) => ifname === name),
  );
  await ip.apply(
    "ip",
    existing.map((name) => `link del ${name}`),
  );
}

export function flannelNetwork(backend: BackendType): PodNetwork {
  return {
    underlayRequirements: requirementsByBackend[backend],
    sysctls: bridge.sysctls,
    links: (clusterId) => (backend === "host-gw" ? [] : Object.values(devicesOf(clusterId))),
    // The daemon adds the routes.
    routes: () => [],
    async checkKernel() {
      const requirement = requirements[backend];
      const why = await requirement?.probe();
      return requirement && why !== undefined
        ? `the kernel has no ${requirement.what} (${why}): try 'modprobe ${requirement.module}'`
        : undefined;
    },
    async join(node) {
      const linkConfig = await prepareBridge(node);
      if (backend !== "wireguard" && existsSync(node.wireguardKeyFile))
        await removeWireGuardDevices(node.clusterId);
      const { clusterId, clusterPodCidr, clusterPodCidrV6, name, transport, runDir } = node;
      const subnetFile = join(runDir, "flannel/subnet.env");
      const Backend = {
        Type: backend,
        ...(backend === "vxlan" ? { VNI: vniOf(node.networkId) } : {}),
        ...(backend === "wireguard" ? { PersistentKeepaliveInterval: NAT_KEEPALIVE } : {}),
      };
      const ipv6 = clusterPodCidrV6 ? { EnableIPv6: true, IPv6Network: clusterPodCidrV6 } : {};
      const networks =
        familyOf(clusterPodCidr) === "IPv4"
          ? { Network: clusterPodCidr, ...ipv6 }
          : { EnableIPv4: false, EnableIPv6: true, IPv6Network: clusterPodCidr };
      const netConf = { text: JSON.stringify({ ...networks, Backend }) };
      const daemon = ({ link, address }: Uplink) =>
        new Flannel({
          subnets: new NodeSubnetManager({ transport: transport(), nodeName: name, netConf }),
          interface: { names: [address ?? link] },
          subnetFile,
          wireguardKeyFile: node.wireguardKeyFile,
          names: flannelNames(clusterId),
          // kube-proxy opens the firewall and masquerades egress, but treats hosts as part of the
          // cluster. Flannel must masquerade between hosts and pods, because replies would
          // otherwise take another path and arrive from an unexpected address.
          traffic: node.hasNftables !== false && {
            masquerade: true,
            forward: false,
            hosts: node.hosts,
          },
        });
      return {
        daemon,
        linkConfig,
        plugins: () => {
          const { mtu } = readSubnetFile(subnetFile);
          return [bridgePlugin({ ...node, ...(mtu ? { mtu } : {}) })];
        },
      };
    },
    async remove(cluster) {
      const ip = new IpRoute();
      const devices = Object.values(devicesOf(cluster.clusterId));
      const networks = [cluster.clusterPodCidr, cluster.clusterPodCidrV6]
        .filter((n) => n !== undefined)
        .map(parseNetwork);
      const scope = { protocol: FLANNEL_ROUTE_PROTOCOL, networks, devices };
      const [routes] = await ip.list<ListedRoute>("ip", ["route show table all"]);
      await ip.apply("ip", [
        ...routeChanges([], routes!.rows, scope),
        ...devices.map((device) => `link del ${device}`),
      ]);
      const tables = tablesOf(cluster.clusterId);
      await new Nft().deleteIfPresent({ family: "ip", name: tables.IPv4 });
      if (networks.some(({ family }) => family === "IPv6"))
        await new Nft().deleteIfPresent({ family: "ip6", name: tables.IPv6 });
      await bridge.remove(cluster);
    },
  };
}
