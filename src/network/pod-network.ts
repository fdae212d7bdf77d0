// The interface of a pod network, which connects a node's pods and routes to those of other nodes.
// `up --network` selects one.
//
// Start here. bridge.ts is the default implementation. The rest of this package is shared by the
// pod networks and kube-proxy: nftables (table.ts, nft.ts), iproute2 (iproute.ts, kernel/), CNI and
// the host's firewall.

import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import type { CniPlugin, InProcessCniPlugins } from "./cni.ts";
import type { LinkConfig } from "./kernel/links.ts";
import type { PodPools } from "./pod-pools.ts";

/** The interface that leads to the other hosts. */
export interface Uplink {
  link: string;
  /**
   * The host's address on the interface. It is only set if the uplink leads to other machines, and
   * not just to local network namespaces.
   */
  address?: string | undefined;
  /** The host's IPv6 address, if `address` is an IPv4 address. */
  addressV6?: string | undefined;
  /** The interface's MTU, which is set if `address` is. */
  mtu?: number | undefined;
}

/** The network between the nodes of one machine. Its IPv6 part can be inside the pod CIDR. */
export interface HostsNetwork {
  cidrs: readonly string[];
  /** The bridge that connects them. Its traffic passes the first node's rules. */
  bridge: string;
}

/** The node settings that a pod network needs. */
export interface NetworkNode {
  /** The name of the Node object. */
  name: string;
  /**
   * Eight hex digits, which are in the name of everything that the cluster creates on the machine.
   */
  clusterId: string;
  /** This node's pod CIDR; IPv6 in an IPv6-only cluster. */
  podCidr: string;
  /** The IPv6 pod CIDR of a dual-stack node. */
  podCidrV6?: string | undefined;
  clusterPodCidr: string;
  clusterPodCidrV6?: string | undefined;
  hosts?: HostsNetwork | undefined;
  /** The data directory of the host-local IPAM plugin. */
  ipamDir: string;
  /** The path of the WireGuard private key, which is created on first use. */
  wireguardKeyFile: string;
  /** A directory for state that need not survive a reboot. */
  runDir: string;
  /** Eight hex digits that all machines of the cluster share, from which VNIs are derived. */
  networkId: string;
  /** The node's InternalIP. */
  address: string;
  /** Whether the node's machine joined a cluster that was started on another machine. */
  hasJoined: boolean;
  /** The underlay's MTU. The pod MTU is this value minus any tunnel overhead. */
  mtu: number;
  /** False on a node that runs without nftables. kube-proxy then masquerades egress. */
  hasNftables?: boolean;
  /** Returns an API transport with the permissions of the node's agent. */
  transport(): ApiTransport;
}

/** A part of the guard's state: see model/model.ts. */
export interface Routing {
  allowedSources: readonly string[];
  exported: readonly string[];
  ownPorts: readonly { protocol: string; port: number }[];
}

/** A pod network's implementation on one node. */
export interface NodeNetwork {
  /** Creates the network's daemon, such as flanneld. Called again when the uplink changes. */
  daemon?(uplink: Uplink): Component;
  /** Programs the routes to other machines, for a network without a daemon. */
  syncPeers?(uplink: Uplink, peers: readonly PeerMachine[]): Promise<void>;
  /**
   * The CNI plugin chain. Valid once the daemon has started. Called again when the uplink changes.
   */
  plugins(uplink?: Uplink): readonly CniPlugin[];
  /**
   * The links and routes that `join` has added. The node restores them if another program removes
   * them.
   */
  readonly linkConfig?: LinkConfig;
  /** The plugins that run in the runtime's process. */
  readonly inProcessPlugins?: InProcessCniPlugins;
  /** Whether the network masquerades pod egress itself, so that kube-proxy does not. */
  readonly masquerades?: boolean;
  /** The interface pattern of local pods, unless they are on the bridge. */
  readonly podLinks?: string;
  /** Set if pods can have addresses outside the cluster's pod CIDR. */
  readonly pools?: PodPools;
  /** Reports what the user's routing settings add to the machine's guard, after each change. */
  watchRouting?(report: (routing: Routing) => void): void;
}

/** Another host's pod CIDR and address. */
export interface PodHost {
  podCidr: string;
  /** The address at which other hosts reach this host. */
  address: string;
}

export interface PodRoute {
  to: string;
  via: string;
}

/** Another machine with a node. */
export interface PeerMachine {
  /** The name of its Node. */
  name: string;
  /** The address at which this machine reaches it. */
  address: string;
  podCidrs: readonly string[];
  /** Other CIDRs that are routed through this machine. */
  routedCidrs: readonly string[];
}

/** The traffic that a pod network needs between machines. */
export interface UnderlayRequirements {
  ports: readonly { protocol: "tcp" | "udp"; port: number }[];
  /** Whether pod traffic arrives on the uplink without encapsulation. */
  isRouted: boolean;
  /** Links that exist only while there are other machines. */
  links?(clusterId: string): readonly string[];
  /** Explains the requirement to a user whose pods cannot connect. */
  requirement: string;
}

/** The requirements of a UDP overlay. */
export const udpOverlayRequirements = (port: number): UnderlayRequirements => ({
  ports: [{ protocol: "udp", port }],
  isRouted: false,
  requirement: `the overlay needs UDP port ${port} between the machines, in both directions and without NAT`,
});

export const wireGuardRequirements: UnderlayRequirements = {
  ports: [51820, 51821].map((port) => ({ protocol: "udp", port })),
  isRouted: false,
  requirement:
    "WireGuard needs UDP port 51820 (IPv6: 51821) to be reachable on at least one machine of each pair",
};

/** Seconds between WireGuard keepalives, as wg(8) recommends for keeping a NAT mapping alive. */
export const NAT_KEEPALIVE = 25;

export interface NetworkCluster {
  clusterId: string;
  clusterPodCidr: string;
  clusterPodCidrV6?: string | undefined;
}

export interface PodNetwork {
  /**
   * The traffic that this network needs between machines. Undefined if a user-installed CNI plugin
   * connects the machines.
   */
  readonly underlayRequirements?: UnderlayRequirements;
  /** Whether pods get their addresses without regard to the pod CIDR of their Node. */
  readonly hasOwnIpam?: true;
  /** Kernel settings that every node needs, by their path below /proc/sys. */
  readonly sysctls: Readonly<Record<string, string>>;
  /** Describes a missing kernel feature and its remedy, or returns undefined. */
  checkKernel(): Promise<string | undefined>;
  /**
   * The interfaces, other than the pod bridge and the uplink, whose traffic the host firewall must
   * accept.
   */
  links(clusterId: string): readonly string[];
  /** The static routes to other hosts, for a network without a daemon. */
  routes(others: readonly PodHost[]): readonly PodRoute[];
  /** Creates the API objects that the network needs. Idempotent. */
  install?(api: ApiTransport, cluster: NetworkCluster & { wireguard: boolean }): Promise<void>;
  /** Prepares this host. Idempotent. */
  join(node: NetworkNode): Promise<NodeNetwork>;
  /** Removes the network from this machine, also after a crash or a partial start. */
  remove(cluster: NetworkCluster & Pick<NetworkNode, "runDir">): Promise<void>;
  /** Plugins that can tear down pods after the cluster has stopped. */
  readonly teardownPlugins?: InProcessCniPlugins;
}
