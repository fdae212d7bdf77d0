// What a node is configured with: the cluster's settings, and its own. Both are plain JSON.
import type * as core from "../../api/gen/core/v1.ts";
import { isReservedNodeLabel } from "../../api/rules/node-labels.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { type ClusterSettings, type PublishedKey, publishedKeys } from "./cluster-settings.ts";
import { nodeName } from "./node-layout.ts";
import { labelsAndTaints } from "./node-spec.ts";
import type { NodeOverrides } from "./per-node.ts";
import type { RuntimeKind } from "./spec.ts";

/**
 * The node's arguments take precedence over the cluster's. Neither names a configuration file: see
 * `expandNodeArguments`.
 */
export interface NodeSettings extends Pick<ClusterFile, "kubeletArgs" | "proxyArgs"> {
  cluster: ClusterSettings;
  runtime: RuntimeKind;
  /** The CRI socket of an external runtime. */
  runtimeEndpoint: string;
  labels?: Readonly<Record<string, string>>;
  /** Set when the Node is created. */
  taints?: readonly core.Taint[];
}

/**
 * @param hostCidr the CIDR of the nodes and control plane replicas that run in network namespaces,
 *   if there are any
 */
export function clusterSettings(
  cluster: ClusterFile,
  hostCidr: string | undefined,
  nodes: number,
): ClusterSettings {
  const published = publishedKeys.map((key) => [key, cluster[key]]);
  return {
    clusterId: cluster.id,
    firstNode: nodeName(cluster, 0),
    ...(Object.fromEntries(published) as Pick<ClusterFile, PublishedKey>),
    hostCidr,
    hasLoopbackMetrics: cluster.hasLoopbackMetrics,
    hasNamespaces: nodes > 1 || (cluster.controlPlanes ?? 1) > 1,
    hasSimulatedNodes: cluster.simulatedNodes ? true : undefined,
  };
}

export function withOverrides(
  settings: NodeSettings,
  node: NodeOverrides | undefined,
): NodeSettings {
  if (!node) return settings;
  const taints = [
    ...(settings.taints ?? []),
    ...(labelsAndTaints({ nodeTaints: node.taints }).taints ?? []),
  ];
  // Only the control plane may set the reserved labels, which it does when it creates the Node.
  const labels = Object.entries(node.labels ?? {}).filter(([key]) => !isReservedNodeLabel(key));
  return {
    ...settings,
    labels: { ...settings.labels, ...Object.fromEntries(labels) },
    taints: [...new Map(taints.map((taint) => [`${taint.key}:${taint.effect}`, taint])).values()],
    kubeletArgs: node.kubeletArgs,
  };
}
