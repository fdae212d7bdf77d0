// Undoes what a cluster did to the machine. Works from what is on disk and in
// the kernel, so that it makes no difference whether kubun still runs, crashed,
// or had only half started; a second call finds nothing to do.

import { Firewall } from "../network/firewall/firewall.ts";
import { removeCgroup } from "../platform/linux/cgroup.ts";
import { clearFaults } from "./hosts/hosts.ts";
import { removeHosts } from "./hosts/namespaces.ts";
import { removeBridge } from "./machine/bridge.ts";
import { finishStop } from "./machine/finish-stop.ts";
import { unmountRuntimeFs } from "./machine/runtime-fs.ts";
import { type ClusterFile, hasOutdatedNamespaces, namespacesOf } from "./model/cluster-file.ts";
import type { DataDir } from "./model/data-dir.ts";
import { podNetwork } from "./model/network-choice.ts";
import {
  cgroupRootOf,
  flowTable,
  hostDnsTable,
  machineFirewallTag,
  nodeHomes,
  policyTable,
  proxyTable,
} from "./model/node-layout.ts";
import { isInClusterNamespaces, isRoot } from "./model/user.ts";
import { stopNamespacedCluster } from "./namespaces/namespaces.ts";
import { stopNodes } from "./node/stop-nodes.ts";
import type { PodStopOptions } from "./node/stop-pods.ts";
import { terminateGroup } from "./processes/process-group.ts";
import { terminateMainProcess } from "./processes/supervisor.ts";

/**
 * Removes the links, rules, cgroups and mounts of a cluster whose processes and containers have
 * ended.
 */
async function cleanUpMachine(
  dir: DataDir,
  cluster: ClusterFile,
  nodeCount: number,
): Promise<void> {
  if (nodeCount > 1 || (cluster.controlPlanes ?? 1) > 1 || (nodeCount > 0 && cluster.network))
    await removeHosts(cluster.id);
  if (nodeCount > 0) {
    const [proxy, felix] = await Promise.all([
      import("../proxy/mod.ts"),
      import("../calico/felix/mod.ts"),
    ]);
    await proxy.cleanup(proxyTable(cluster.id));
    await new Firewall(machineFirewallTag(cluster.id)).removeRules();
    for (const table of [policyTable, flowTable, hostDnsTable])
      await felix.cleanup(table(cluster.id));
    await removeBridge(cluster.id);
    await (await podNetwork(cluster)).remove({
      clusterId: cluster.id,
      clusterPodCidr: cluster.podCidr,
      clusterPodCidrV6: cluster.ipv6?.podCidr,
    });
    await removeCgroup(cgroupRootOf(cluster.id));
  }
  unmountRuntimeFs(dir);
}

/**
 * Stops the cluster and removes its resources from the machine. Returns false if `dir` has no
 * cluster.
 */
export async function takeDown(dir: DataDir, options: PodStopOptions = {}): Promise<boolean> {
  const cluster = dir.readActive();
  if (!cluster) return false;
  if ((namespacesOf(cluster).cgroup || cluster.isolateNodes) && !isInClusterNamespaces()) {
    await stopNamespacedCluster(dir, cluster, options.gracePeriod);
    return true;
  }
  await terminateMainProcess(dir, cluster);
  await Promise.all([
    terminateGroup(dir, "addon"),
    terminateGroup(dir, "balancer"),
    terminateGroup(dir, "node"),
  ]);
  if (isRoot()) {
    const homes = nodeHomes(dir, cluster);
    // Pods may need the network to shut down gracefully.
    if (!hasOutdatedNamespaces(cluster)) await clearFaults(cluster);
    await terminateGroup(dir, "control-plane");
    await stopNodes(dir, cluster, homes, options);
    // What a cluster has made in its own namespaces disappears with them.
    if (!isInClusterNamespaces()) await cleanUpMachine(dir, cluster, homes.length);
  }
  await finishStop(dir, cluster);
  return true;
}
