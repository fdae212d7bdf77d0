// What a pod network is made of: how a node's pods are connected, and how packets
// get to those of other nodes. `up --network` chooses one; cluster/ makes the
// hosts that it runs on.
import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import type { CniPlugin, CniPrograms } from "./cni.ts";

/** The interface that leads to the other hosts. */
export interface Uplink {
  link: string;
  /** Set if it leads to other machines, and not only to network namespaces of this one. */
  address?: string | undefined;
  /** Only beside an IPv4 `address`. */
  addressV6?: string | undefined;
}

/** A node as its pod network knows it. */
export interface NetworkNode {
  /** Of its Node object. */
  name: string;
  /** Eight hex digits, which all carries that is made on the machine. */
  clusterId: string;
  /** This node's share of the cluster's pod network; IPv6 in an IPv6-only cluster. */
  podCidr: string;
  /** The same of IPv6, with dual stack. */
  podCidrV6?: string | undefined;
  clusterPodCidr: string;
  clusterPodCidrV6?: string | undefined;
  /** Where host-local keeps which address is taken. */
  ipamDir: string;
  /** Of the private key, which is created when it is first needed. */
  wireguardKeyFile: string;
  /** Folder of what a restart of the machine may delete. */
  runDir: string;
  /** Eight hex digits that all machines of the cluster share, for the numbers of its overlays. */
  networkId: string;
  /** The node's InternalIP. */
  address: string;
  /** Whether its machine joined another's cluster. */
  hasJoined: boolean;
  /** Of the links between hosts and to the outside. Pods get it, less any tunnel's overhead. */
  mtu: number;
  /** With the permissions of the node's agent. */
  transport(): ApiTransport;
}

/** What a network does on one node. */
export interface NodeNetwork {
  /** Makes what has to run for it, such as flannel's daemon. Called again when the uplink changes. */
  daemon?(uplink: Uplink): Component;
  /** Brings the kernel to what the way to other machines needs, where no daemon does. */
  connect?(uplink: Uplink, peers: readonly PeerMachine[]): Promise<void>;
  /** What connects a pod. Known once the daemon has started. */
  plugins(): readonly CniPlugin[];
  /** Those of them that run in the runtime's process. */
  readonly programs?: CniPrograms;
  /** Whether it gives pods' packets to the outside this host's address, where they need one; the proxy does without. */
  readonly translates?: boolean;
  /** How policies tell this node's pods from others; by the bridge without it. */
  readonly podLinks?: string;
}

/** A host with pods, as others see it. */
export interface PodHost {
  podCidr: string;
  /** Where the other hosts reach it. */
  address: string;
}

export interface PodRoute {
  to: string;
  via: string;
}

/** Another machine with a node. */
export interface PeerMachine {
  /** Of its Node. */
  name: string;
  /** The address at which this machine reaches it. */
  address: string;
  podCidrs: readonly string[];
  /** Other networks that it forwards to. */
  behind: readonly string[];
}

/** What a network needs between machines. */
export interface BetweenMachines {
  ports: readonly { protocol: "tcp" | "udp"; port: number }[];
  /** Whether packets of pods arrive on the uplink as they are. */
  isRouted: boolean;
  /** Links that exist only while there are other machines. */
  links?(clusterId: string): readonly string[];
  /** For a user whose pods don't get through. */
  requirement: string;
}

/** Of a network that wraps packets in UDP. */
export const overUdp = (port: number): BetweenMachines => ({
  ports: [{ protocol: "udp", port }],
  isRouted: false,
  requirement: `the overlay needs UDP port ${port} between the machines, in both directions and without NAT`,
});

export const overWireGuard: BetweenMachines = {
  ports: [51820, 51821].map((port) => ({ protocol: "udp", port })),
  isRouted: false,
  requirement: "WireGuard needs UDP port 51820 (IPv6: 51821) to be reachable on at least one machine of each pair",
};

/** Seconds between WireGuard's keepalives, which wg(8) recommends to keep the mapping of a NAT. */
export const NAT_KEEPALIVE = 25;

/** What of a cluster matters to its network. */
export interface NetworkCluster {
  clusterId: string;
  clusterPodCidr: string;
  clusterPodCidrV6?: string | undefined;
}

export interface PodNetwork {
  /** Absent where the user's own plugin connects machines. */
  readonly betweenMachines?: BetweenMachines;
  /** Whether pods get their addresses without regard to the pod CIDR of their Node. */
  readonly hasOwnIpam?: true;
  /** Kernel settings that every node needs, by their path below /proc/sys. */
  readonly sysctls: Readonly<Record<string, string>>;
  /** What this machine's kernel lacks for it, and what helps; undefined when nothing. */
  lacking(): Promise<string | undefined>;
  /** The links of a host, besides the bridge of its pods and its uplink, that a firewall has to let through. */
  links(clusterId: string): readonly string[];
  /** The routes that a host needs to these others, where no daemon makes them. */
  routes(others: readonly PodHost[]): readonly PodRoute[];
  /** Has the cluster's API hold what its nodes need. Idempotent. */
  install?(api: ApiTransport, cluster: NetworkCluster & { wireguard: boolean }): Promise<void>;
  /** Prepares this host. Idempotent. */
  join(node: NetworkNode): Promise<NodeNetwork>;
  /** Undoes on this machine what a cluster's network did, also after a crash or half a start. */
  remove(cluster: NetworkCluster): Promise<void>;
  /** Plugins for the time when nothing of the cluster runs any more, and pods still have to be taken off the network. */
  readonly endingPrograms?: CniPrograms;
}
