// What a node of a cluster is made of.
import { addressIn } from "../../api/rules/ip.ts";
import { type ClusterFile, DEFAULT_MTU, type RunState } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { NetworksV6 } from "../model/dual-stack.ts";
import { cniConfDirOf, type NodeHome, nodeHome, nodeName, podCidrOf } from "../model/node-layout.ts";

/** `index` is its position among the cluster's nodes; those after 0 have a network namespace of their own. */
export interface NodeSpec extends NodeHome {
  name: string;
  ip: string;
  clusterId: string;
  owner: ClusterFile["owner"];
  /** This node's share of the pod network. */
  podCidr: string;
  clusterPodCidr: string;
  serviceCidr: string;
  /** With dual stack. */
  ipv6: NetworksV6 | undefined;
  clusterDomain: string;
  featureGates: ClusterFile["featureGates"];
  disable: ClusterFile["disable"];
  network: ClusterFile["network"];
  mtu: number;
  dnsIp: string;
  cniConfDir: string;
  runtime: RunState["runtime"];
  externalEndpoint: string;
  /** Networks besides pods' whose traffic to the outside leaves under this machine's address. */
  hostNetworks: readonly string[];
}

export interface NodeSettings {
  index: number;
  ip: string;
  runtime: NodeSpec["runtime"];
  endpoint: string;
  hostNetworks: readonly string[];
}

export function nodeSpec(dir: DataDir, cluster: ClusterFile, { index, ip, runtime, endpoint, hostNetworks }: NodeSettings): NodeSpec {
  const home = nodeHome(dir, cluster, index);
  return {
    ...home,
    name: nodeName(cluster, index),
    ip,
    clusterId: cluster.id,
    owner: cluster.owner,
    podCidr: podCidrOf(cluster.podCidr, index),
    clusterPodCidr: cluster.podCidr,
    clusterDomain: cluster.clusterDomain,
    network: cluster.network,
    disable: cluster.disable,
    mtu: cluster.linkMtu ?? DEFAULT_MTU,
    featureGates: cluster.featureGates,
    serviceCidr: cluster.serviceCidr,
    ipv6: cluster.ipv6,
    dnsIp: addressIn(cluster.serviceCidr, 10),
    cniConfDir: cniConfDirOf(home),
    runtime,
    externalEndpoint: endpoint,
    hostNetworks,
  };
}
