// Prepares the machine for a start: kernel, file system, links and firewall.

import { bridgeName } from "../../network/bridge.ts";
import type { FirewallReconciler } from "../../network/firewall/reconciler.ts";
import type { Guard } from "../../network/guard/guard.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import { backgroundComponent } from "../../platform/component.ts";
import { type BridgedNode, ensurePodBridge } from "../machine/bridge.ts";
import { guardJoinedMachine, installGuard } from "../machine/guard.ts";
import { hostCidrOf, hostNetworkOf } from "../machine/hosts/addresses.ts";
import { hostBridge, keepHostNamespaces } from "../machine/hosts/namespaces.ts";
import { firewallReconciler, prepareForPods } from "../machine/prepare.ts";
import { type ClusterFile, joinedAddress, roleOf } from "../model/cluster-file.ts";
import { podNetwork } from "../model/network-choice.ts";
import { firstNodeIp, firstPodCidrs } from "../model/node-layout.ts";
import { sharedHosts } from "../node/node-hosts.ts";
import type { PreparedMachine, StartupContext } from "./start.ts";

/** A network add-on has the pod CIDR alone, so pods reach the control plane at the node's own IP. */
const firstNode = ({ cluster, distribution }: StartupContext): BridgedNode =>
  distribution.nodes.hasNetworkAddon && cluster.nodeIp
    ? { address: cluster.nodeIp, podCidrs: [] }
    : { address: firstNodeIp(cluster.podCidr), podCidrs: firstPodCidrs(cluster) };

export async function prepareMachine(context: StartupContext): Promise<PreparedMachine> {
  const { cluster, distribution } = context;
  const nodeHosts = sharedHosts(cluster);
  const network = cluster.runtime === "none" ? undefined : await podNetwork(cluster);
  if (network) await prepareForPods(context.dir, cluster, network, context.progress);
  // On a joined machine, the node creates the bridge once the cluster has assigned its pod CIDR.
  if (roleOf(cluster) === "control-plane") {
    if (network) await guardJoinedMachine(cluster, network, []);
    return {
      network,
      nodeIp: joinedAddress(cluster),
      hosts: undefined,
      nodeHosts,
      firewallOpened: undefined,
    };
  }
  const nodeIp = network && firstNode(context).address;
  // Flannel, Calico and user-installed CNI plugins need the inter-node interface at startup, even
  // with one node.
  const needsNodeNetwork =
    network !== undefined && cluster.network !== undefined && !distribution.nodes.hasNetworkAddon;
  const hosts =
    needsNodeNetwork || (network && cluster.nodes > 1) || cluster.controlPlanes > 1
      ? hostNetworkOf(cluster, hostCidrOf(cluster))
      : undefined;
  const links = [
    ...(network ? [bridgeName(cluster.id), ...network.links(cluster.id)] : []),
    ...(hosts ? [hostBridge(cluster.id)] : []),
  ];
  const guard = links.length > 0 ? await closeMachine(cluster, network, links, hosts) : undefined;
  if (nodeIp) await ensurePodBridge(cluster, firstNode(context));
  // Create the hosts' bridge now, because the API server may listen on its address.
  if (hosts)
    context.group.adopt(
      backgroundComponent("host network", await keepHostNamespaces(cluster, hosts, [])),
    );
  return {
    network,
    nodeIp,
    hosts,
    nodeHosts,
    firewallOpened: links.length > 0 ? openFirewall(context, network, hosts, guard) : undefined,
    async guardChosenPort(port) {
      if (links.length > 0) await closeMachine({ ...cluster, port }, network, links, hosts);
      // The reconciler may just be applying the earlier settings.
      await guard?.ensure();
    },
  };
}

const closeMachine = (
  cluster: ClusterFile,
  network: PodNetwork | undefined,
  links: readonly string[],
  hosts: PreparedMachine["hosts"],
): Promise<Guard | undefined> =>
  installGuard(cluster, {
    links,
    networks: network ? [network] : [],
    podCidrs: firstPodCidrs(cluster),
    hostCidr: hosts?.cidr,
  });

/**
 * Lets the cluster's links through the machine's own firewall, and keeps watching it. Reports
 * failures.
 */
async function openFirewall(
  context: StartupContext,
  network: PodNetwork | undefined,
  hosts: PreparedMachine["hosts"],
  guard: Guard | undefined,
): Promise<FirewallReconciler> {
  const { cluster, group, progress } = context;
  const ensureEgress =
    hosts &&
    cluster.etcd &&
    (await (await import("../machine/hosts/replica-egress.ts")).replicaEgress(cluster, hosts));
  const reconciler = await firewallReconciler(
    cluster,
    network && firstNode(context),
    guard,
    ensureEgress,
  );
  group.adopt(reconciler);
  await reconciler.start();
  const problem = reconciler.notReady();
  if (problem) progress.step({ name: reconciler.name, state: "failed", note: problem, took: 0 });
  return reconciler;
}
