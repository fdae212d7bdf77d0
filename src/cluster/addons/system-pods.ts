// Mirror pods in kube-system for the components, which test frameworks wait for and people read
// logs from.
import { join } from "node:path";
import type { ApiTransport } from "../../client/transport.ts";
import type { ComponentLogs } from "../../kubelet/mod.ts";
import type { Component } from "../../platform/component.ts";
import { nodeLogFile, replicaLogFile } from "../logs/files.ts";
import { nodeName } from "../model/node-layout.ts";
import type { ClusterSpec } from "../model/spec.ts";
import { collectStatuses } from "../processes/status-socket.ts";
import type { ControlPlaneContext } from "./addon.ts";
import { systemPodLogs } from "./system-pods/logs.ts";
import { SystemPodPublisher } from "./system-pods/publisher.ts";
import { controlPlanePods, nodePods, withCidrFlags } from "./system-pods/table.ts";

/**
 * Publishes the control plane and DNS as pods of this machine's first node. An external etcd gets
 * none, as with kubeadm.
 */
export async function publishControlPlane(
  { api, cluster, statusComponents, addHiddenComponent }: ControlPlaneContext,
  ip: string,
): Promise<void> {
  const publisher = new SystemPodPublisher({
    transport: api,
    nodeName: nodeName(cluster, 0),
    ip,
    templates: controlPlanePods
      .filter(({ prefix }) => !(cluster.etcd && prefix === "etcd"))
      .map((pod) => withCidrFlags(pod, cluster)),
    health: () => collectStatuses(statusComponents, ""),
  });
  addHiddenComponent(publisher);
  await publisher.start();
}

/**
 * Returns the publisher of a node's own pods, not yet started, and the logs of all system pods on
 * the node.
 */
export function nodeSystemPods(
  { kubelet, nodeName }: { kubelet: ApiTransport; nodeName: string },
  { dataDir, index, address }: { dataDir: string; index: number; address: string },
  cluster: Pick<ClusterSpec, "network" | "disable">,
  components: () => readonly Component[],
): { publisher: Component; logs: ComponentLogs } {
  const templates = nodePods(cluster);
  const fileOf = (host: string): string | undefined => {
    if (host === nodeName) return join(dataDir, nodeLogFile(index));
    const replica = /^control-plane-(\d+)$/.exec(host)?.[1];
    return replica && join(dataDir, replicaLogFile(Number(replica) - 1));
  };
  return {
    publisher: new SystemPodPublisher({
      transport: kubelet,
      nodeName,
      ip: address,
      templates,
      health: () => collectStatuses(components(), ""),
    }),
    logs: systemPodLogs(index === 0 ? [...templates, ...controlPlanePods] : templates, fileOf),
  };
}
