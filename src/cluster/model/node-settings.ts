// What a node is configured with: the cluster's settings, and its own. Both are plain JSON.
import type * as core from "../../api/gen/core/v1.ts";
import type { ClusterFile } from "./cluster-file.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import { nodeName } from "./node-layout.ts";
import type { RuntimeKind } from "./spec.ts";

/** The node's arguments take precedence over the cluster's. Neither names a configuration file: see `expandNodeArguments`. */
export interface NodeSettings extends Pick<ClusterFile, "kubeletArgs" | "proxyArgs"> {
  cluster: ClusterSettings;
  runtime: RuntimeKind;
  /** The CRI socket of an external runtime. */
  runtimeEndpoint: string;
  labels?: Readonly<Record<string, string>>;
  /** Set when the Node is created. */
  taints?: readonly core.Taint[];
}

/** @param hostCidr the network of its hosts in network namespaces, if it has any now */
export function clusterSettings(cluster: ClusterFile, hostCidr: string | undefined, nodes: number): ClusterSettings {
  const { id, podCidr, serviceCidr, ipv6, clusterDomain, network, kubernetesVersion, featureGates, disable, kubeletArgs, proxyArgs } =
    cluster;
  return {
    clusterId: id,
    firstNode: nodeName(cluster, 0),
    podCidr,
    serviceCidr,
    ipv6,
    clusterDomain,
    network,
    wireguard: cluster.wireguard,
    kubernetesVersion,
    featureGates,
    disable,
    systemPods: cluster.systemPods,
    kubeletArgs,
    proxyArgs,
    serviceLoadBalancing: cluster.serviceLoadBalancing,
    hostCidr,
    hasNamespaces: nodes > 1 || (cluster.controlPlanes ?? 1) > 1,
  };
}
