// Derives the cluster's topology from its objects, including the node annotations of flannel and
// Calico.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { MACHINE_LABEL } from "../../api/rules/node-join.ts";
import type { TopologyResponseSchema } from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";

type Topology = MessageInitShape<typeof TopologyResponseSchema>;
type Node = NonNullable<Topology["nodes"]>[number];

interface Peer {
  peerIP: string;
  type: string;
  state: string;
  since: string;
}

/** The fields of a CalicoNodeStatus that the topology uses. */
export interface NodeStatus extends KubeObject {
  spec: { node: string };
  status?: {
    lastUpdated?: string;
    bgp?: { peersV4?: Peer[] | null; peersV6?: Peer[] | null } | null;
  };
}

/** The fields of a Calico IPPool that the topology uses. */
export interface Pool extends KubeObject {
  spec: { vxlanMode?: string; ipipMode?: string };
}

export interface StoredHost {
  address: string | undefined;
  /** Absent for a host of Calico. */
  flannelBackend?: string;
}

/** What Flannel and Calico have in etcd. */
export interface StoredNetwork {
  /** By address. */
  hosts: ReadonlyMap<string | undefined, StoredHost>;
  pools: readonly Pool[];
}

export interface ClusterObjects {
  nodes: readonly core.Node[];
  pods: readonly core.Pod[];
  nodeStatuses: readonly NodeStatus[];
  pools: readonly Pool[];
  /** Undefined in a cluster with kubun's default network. */
  stored: StoredNetwork | undefined;
}

type Network = Pick<Node, "network" | "tunnelAddress">;

const FLANNEL = "flannel.alpha.coreos.com/";
const CALICO = "projectcalico.org/";

const isOn = (mode: string | undefined) => mode !== undefined && mode !== "Never";

const flannelNetwork = (backend: string, address = ""): Network => ({
  network: `flannel ${backend}`,
  tunnelAddress: backend === "host-gw" ? "" : address,
});

function calicoNetwork(pools: readonly Pool[], address = ""): Network {
  if (pools.some(({ spec }) => isOn(spec.vxlanMode)))
    return { network: "calico vxlan", tunnelAddress: address };
  if (pools.some(({ spec }) => isOn(spec.ipipMode)))
    return { network: "calico ipip", tunnelAddress: address };
  return { network: "calico bgp", tunnelAddress: "" };
}

const storedHostOf = (node: core.Node, { hosts }: StoredNetwork): StoredHost | undefined =>
  node.status?.addresses?.map(({ address }) => hosts.get(address)).find(Boolean);

export function isCalicoHost(node: core.Node, stored: StoredNetwork): boolean {
  const host = storedHostOf(node, stored);
  return host !== undefined && host.flannelBackend === undefined;
}

const isMachine = ({ metadata }: core.Node): boolean => Boolean(metadata.labels?.[MACHINE_LABEL]);

/** A node's pod network backend and tunnel address. */
function networkOf(node: core.Node, { pools, stored }: ClusterObjects, machines: number): Network {
  const { annotations = {} } = node.metadata;
  const flannel = annotations[`${FLANNEL}backend-type`];
  if (flannel) return flannelNetwork(flannel, annotations[`${FLANNEL}public-ip`]);
  const calico = annotations[`${CALICO}IPv4Address`] ?? annotations[`${CALICO}IPv6Address`];
  if (calico) return calicoNetwork(pools, calico.split("/")[0]);
  if (!stored)
    return { network: machines > 1 && isMachine(node) ? "vxlan" : "routes", tunnelAddress: "" };
  const host = storedHostOf(node, stored);
  if (!host) return { network: "unknown", tunnelAddress: "" };
  return host.flannelBackend
    ? flannelNetwork(host.flannelBackend, host.address)
    : calicoNetwork(stored.pools, host.address);
}

const podOf = ({ metadata, spec, status }: core.Pod) => ({
  namespace: metadata.namespace,
  name: metadata.name,
  phase: status?.phase,
  ips: (status?.podIPs ?? []).map(({ ip }) => ip),
  hostNetwork: spec.hostNetwork ?? false,
});

export function topologyOf(objects: ClusterObjects): Topology {
  const { nodes, pods, nodeStatuses } = objects;
  const machines = nodes.filter(isMachine).length;
  const byNode = Map.groupBy(pods, (pod) => pod.spec.nodeName ?? "");
  const nodeOf = (node: core.Node): Node => {
    const name = node.metadata.name!;
    const { conditions = [], addresses = [] } = node.status ?? {};
    const unavailable = conditions.find(
      ({ type, status }) => type === "NetworkUnavailable" && status === "True",
    );
    // If a node has several CalicoNodeStatus objects, use the newest.
    const [newest] = nodeStatuses
      .filter(({ spec, status }) => spec.node === name && status?.bgp)
      .sort((a, b) => (b.status!.lastUpdated ?? "").localeCompare(a.status!.lastUpdated ?? ""));
    const { peersV4, peersV6 } = newest?.status?.bgp ?? {};
    return {
      name,
      ready: conditions.some(({ type, status }) => type === "Ready" && status === "True"),
      pressures: conditions
        .filter(({ type, status }) => type.endsWith("Pressure") && status === "True")
        .map(({ type }) => type),
      addresses: addresses
        .filter(({ type }) => type === "InternalIP")
        .map(({ address }) => address),
      podCidrs: node.spec?.podCIDRs ?? [],
      ...networkOf(node, objects, machines),
      networkProblem: unavailable && (unavailable.message || unavailable.reason || "not available"),
      peers: [...(peersV4 ?? []), ...(peersV6 ?? [])].map(({ peerIP: ip, type, state, since }) => ({
        ip,
        type,
        state,
        since,
      })),
      pods: (byNode.get(name) ?? []).map(podOf),
    };
  };
  return { nodes: nodes.map(nodeOf), pending: (byNode.get("") ?? []).map(podOf) };
}
