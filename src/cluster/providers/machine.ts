// The first node is the machine itself, and the other nodes are network namespaces of it. A cluster
// without a node has this provider too.
import { existsSync } from "node:fs";
import { familyOf } from "../../api/rules/ip.ts";
import { bridgeName } from "../../network/bridge.ts";
import { Firewall } from "../../network/firewall/firewall.ts";
import { removeCgroup } from "../../platform/linux/cgroup.ts";
import { removeBridge } from "../machine/bridge.ts";
import {
  type ChosenCidrs,
  checkNetworks,
  chooseNetworks,
  ipv6OverlapWarnings,
} from "../machine/choose-networks.ts";
import { cidrsUsedByClusters, cidrsUsedOnMachine } from "../machine/claims.ts";
import { newGuard } from "../machine/guard.ts";
import { hostNamespace, removeHosts } from "../machine/hosts/namespaces.ts";
import { localClusterAllocations } from "../machine/neighbours.ts";
import { unmountRuntimeFs } from "../machine/runtime-fs.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { checkIPv6 } from "../model/dual-stack.ts";
import { podNetwork } from "../model/network-choice.ts";
import {
  cgroupRootOf,
  flowTable,
  hostDnsTable,
  machineFirewallTag,
  podCidrOf,
  policyTable,
  proxyTable,
} from "../model/node-layout.ts";
import { stopSharedNodes } from "../node/node-hosts.ts";
import { stopPods } from "../node/stop-pods.ts";
import { directAccess } from "./access.ts";
import type { CidrRequest, HostProvider } from "./provider.ts";

function chooseCidrs({ stored, spec, request, reserved, isAfterStop }: CidrRequest): ChosenCidrs {
  const { podCidr, serviceCidr } = spec;
  // A cluster without a node does not route its CIDRs, so they cannot conflict.
  const hasNode = spec.runtime !== "none";
  const usedCidrs = cidrsUsedOnMachine(stored?.id);
  if (!stored) {
    const fixed = {
      podCidr: request.podCidr && podCidr,
      serviceCidr: request.serviceCidr && serviceCidr,
    };
    const avoidsStopped = hasNode && !fixed.podCidr && !fixed.serviceCidr;
    const avoided = avoidsStopped ? cidrsUsedByClusters(reserved) : [];
    const chosen = chooseNetworks(fixed, [...usedCidrs, ...avoided], familyOf(podCidr));
    if (hasNode) chosen.notes.push(...ipv6OverlapWarnings(spec.ipv6 ?? {}, usedCidrs));
    return chosen;
  }
  const nodePodCidrs = Array.from({ length: spec.nodes }, (_, i) => podCidrOf(podCidr, i));
  // While the bridge exists, so do the routes to other machines' pods, which would be mistaken for
  // conflicting routes.
  const bridgeExists = existsSync(`/proc/sys/net/ipv4/conf/${bridgeName(stored.id)}`);
  // On the default network, none of them leads into the first node's CIDR.
  const whileUp = isAfterStop && !spec.network ? nodePodCidrs.slice(0, 1) : [];
  const checked = bridgeExists ? whileUp : nodePodCidrs;
  const notes = hasNode ? checkNetworks(spec, checked, usedCidrs) : [];
  return { podCidr, serviceCidr, notes };
}

/**
 * Removes the links, rules, cgroups and mounts of a cluster whose processes and containers have
 * ended.
 */
async function cleanUpMachine(
  dir: DataDir,
  cluster: ClusterFile,
  nodeCount: number,
): Promise<void> {
  const hasHostBridge = nodeCount > 0 && (cluster.network || cluster.hasSeparateComponents);
  if (nodeCount > 1 || (cluster.controlPlanes ?? 1) > 1 || hasHostBridge)
    await removeHosts(cluster.id);
  if ((cluster.controlPlanes ?? 1) > 1)
    await (await import("../machine/hosts/replica-egress.ts")).removeReplicaEgress(cluster);
  if (nodeCount > 0) {
    const proxy = await import("../../proxy/mod.ts");
    const tables = await import("../../network/policy-tables.ts");
    await proxy.cleanup(proxyTable(cluster.id));
    for (const table of [policyTable, flowTable, hostDnsTable])
      await tables.cleanup(table(cluster.id));
    await removeBridge(cluster.id);
    await (await podNetwork(cluster)).remove({
      clusterId: cluster.id,
      runDir: cluster.runDir,
      clusterPodCidr: cluster.podCidr,
      clusterPodCidrV6: cluster.ipv6?.podCidr,
    });
    await removeCgroup(cgroupRootOf(cluster.id));
  }
  if (nodeCount > 0 || (cluster.controlPlanes ?? 1) > 1) {
    await new Firewall(machineFirewallTag(cluster.id)).removeRules();
    await newGuard(cluster).remove();
  }
  unmountRuntimeFs(dir);
}

export const machineProvider: HostProvider = {
  access: directAccess,
  refusals: {},
  hasOwnNodes: false,
  hasControlPlaneProcess: false,

  allocateCidrs(request) {
    const chosen = chooseCidrs(request);
    const others = localClusterAllocations().filter(({ id }) => id !== request.stored?.id);
    checkIPv6(
      request.spec.ipv6 ?? {},
      others.map((other) => other.ipv6 ?? other),
    );
    return chosen;
  },

  async prepare(context) {
    const { prepareMachine } = await import("../steps/machine.ts");
    return prepareMachine(context);
  },

  async hostOf(dir, cluster, index, file) {
    const { firstHost, namespaceHost } = await import("../node/host.ts");
    if (index > 0) return namespaceHost(dir, cluster, index, file.ip);
    if (roleOf(cluster) !== "control-plane")
      return firstHost(dir, cluster, file.hostNetworks ?? []);
    const { machineHost } = await import("../node/machine-host.ts");
    return machineHost(dir, cluster, file.ip);
  },

  stopPods: (_dir, cluster, homes, options) => stopPods(homes, cluster, options),

  async tearDown(dir, cluster, homes, options) {
    await stopSharedNodes(cluster, homes, options);
    await cleanUpMachine(dir, cluster, homes.length);
  },

  async execOn(cluster, index) {
    // Unlike nsenter, `ip netns exec` shows the host's links in /sys.
    const prefix = index === 0 ? [] : ["ip", "netns", "exec", hostNamespace(cluster.id, index)];
    return { prefix, programPid: (pid) => pid };
  },
};
