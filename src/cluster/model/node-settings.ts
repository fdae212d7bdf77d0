// What a node is configured with: the cluster's settings, and its own. Both are plain JSON.
import type * as core from "../../api/gen/core/v1.ts";
import type { ClusterFile, RunState } from "./cluster-file.ts";
import { nodeName } from "./node-layout.ts";

/** The same on every node. The control plane publishes them in the cluster. */
export interface ClusterSettings
  extends Pick<ClusterFile, "podCidr" | "serviceCidr" | "ipv6" | "clusterDomain" | "network" | "featureGates" | "disable" | "hostCidr"> {
  /** The ID of the data directory in which the cluster was created. */
  clusterId: string;
  /** The node of that machine, which forwards to the network namespaces in `hostCidr`. */
  firstNode: string;
}

export interface NodeSettings {
  cluster: ClusterSettings;
  runtime: RunState["runtime"];
  /** The CRI socket of an external runtime. */
  runtimeEndpoint: string;
  labels?: Readonly<Record<string, string>>;
  /** Set when the Node is created. */
  taints?: readonly core.Taint[];
}

/** @param hostCidr the network of its hosts in network namespaces, if it has any now */
export function clusterSettings(cluster: ClusterFile, hostCidr: string | undefined): ClusterSettings {
  const { id, podCidr, serviceCidr, ipv6, clusterDomain, network, featureGates, disable } = cluster;
  return {
    clusterId: id,
    firstNode: nodeName(cluster, 0),
    podCidr,
    serviceCidr,
    ipv6,
    clusterDomain,
    network,
    featureGates,
    disable,
    hostCidr,
  };
}
