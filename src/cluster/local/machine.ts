// What the node of a local cluster changes on the machine. It has the names and the layout of a
// node of `up`, so that `down` finds all of it.

import { existsSync, mkdirSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { calicoNetwork } from "../../components/calico/pod-network.ts";
import { flannelNetwork } from "../../components/flannel/pod-network.ts";
import { bridge, bridgeName } from "../../network/bridge.ts";
import type { Guard } from "../../network/guard/guard.ts";
import type { Component } from "../../platform/component.ts";
import { serviceLink } from "../../proxy/userspace-names.ts";
import type { NodeFacts } from "../doctor/node-facts.ts";
import { type BridgedNode, ensurePodBridge } from "../machine/bridge.ts";
import { checkNetworks } from "../machine/choose-networks.ts";
import { cidrsUsedOnMachine } from "../machine/claims.ts";
import { guardOf, installGuard } from "../machine/guard.ts";
import { hostCidrOf, hostNetworkOf } from "../machine/hosts/addresses.ts";
import { ensureHostNamespaces, hostBridge } from "../machine/hosts/namespaces.ts";
import { chooseMtu, uplinkMtu } from "../machine/mtu.ts";
import { lockNetworkAllocation, recordClusterAllocation } from "../machine/neighbours.ts";
import { firewallReconciler, prepareForPods } from "../machine/prepare.ts";
import { enableRuntimeFs } from "../machine/runtime-fs.ts";
import { shareMounts } from "../machine/shared-mounts.ts";
import { forwardingSysctlsV4, procFile, repairSysctls, setSysctl } from "../machine/sysctls.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { firstNodeAddress, firstPodCidrs, nodeHome, proxyTable } from "../model/node-layout.ts";
import { Checklist } from "../processes/checklist.ts";
import { changeCluster, type LocalCluster, type LocalPart, lockDirectory } from "./directory.ts";
import { say } from "./parts.ts";

const nodeOf = (cluster: ClusterFile): BridgedNode => ({
  address: firstNodeAddress(cluster),
  podCidrs: firstPodCidrs(cluster),
});

/** The pod network and kube-proxy's mode may be chosen later. */
const linksOf = ({ id }: ClusterFile): string[] => [
  bridgeName(id),
  hostBridge(id),
  serviceLink(proxyTable(id)),
  ...flannelNetwork("udp").links(id),
  ...calicoNetwork.links(id),
];

/** Each of the node's components installs it, so it holds whichever of them runs. */
const guardMachine = (cluster: ClusterFile): Promise<Guard | undefined> =>
  installGuard(cluster, {
    links: linksOf(cluster),
    networks: [flannelNetwork("udp"), flannelNetwork("vxlan"), calicoNetwork],
    podCidrs: firstPodCidrs(cluster),
    hostCidr: cluster.hostCidr,
  });

function reserveNetworks({ dir, cluster }: LocalCluster): void {
  using _ = lockNetworkAllocation();
  for (const note of checkNetworks(cluster, firstPodCidrs(cluster), cidrsUsedOnMachine(cluster.id)))
    say(note);
  recordClusterAllocation(dir.path, cluster);
}

/** Calico's policies may name the nodes' addresses, and no API server need be running to move them. */
function keptHostCidr(stored: ClusterFile): string {
  const hostCidr = hostCidrOf(stored);
  if (stored.network?.name === "calico" && hostCidr !== stored.hostCidr)
    throw new UsageError(
      `this machine now uses ${stored.hostCidr}, the network of the cluster's nodes: remove its route to that network`,
    );
  return hostCidr;
}

/** Checks the machine, and gives the node its address. Each of the node's components calls it. */
export async function prepareMachine(
  local: LocalPart,
  check: () => Promise<NodeFacts>,
): Promise<void> {
  const { dir, index } = local;
  mkdirSync(dir.file("node"), { recursive: true, mode: 0o700 });
  using _ = await lockDirectory(dir.file("node"));
  const hasLink = (name: string): boolean => existsSync(procFile(`net/ipv4/conf/${name}`));
  if (!hasLink(bridgeName(local.cluster.id))) {
    const facts = await check();
    reserveNetworks(local);
    if (facts.overlay) enableRuntimeFs(dir);
  }
  const mtu = await uplinkMtu();
  // This also copies the record to the run directory, for a `down` after the data was deleted.
  const cluster = await changeCluster(dir, (stored) =>
    hasLink(hostBridge(stored.id))
      ? {}
      : { hostCidr: keptHostCidr(stored), linkMtu: chooseMtu(stored, mtu) },
  );
  await guardMachine(cluster).catch((error: Error) => {
    throw new UsageError(
      `a node of separate components needs nftables, which 'kubun up' does not: ${error.message}`,
    );
  });
  await ensurePodBridge(cluster, nodeOf(cluster));
  if (local.part === "kubelet") await prepareForPods(dir, cluster, bridge, new Checklist());
  shareMounts();
  const home = nodeHome(dir, cluster, index);
  for (const path of [home.dir, home.runDir]) mkdirSync(path, { recursive: true, mode: 0o700 });
  await ensureHostNamespaces(
    cluster,
    hostNetworkOf(cluster, cluster.hostCidr!),
    index > 0 ? [{ index }] : [],
  );
}

/** Returns the component that keeps the pods' traffic flowing through the machine. */
export async function machineReconciler(cluster: ClusterFile): Promise<Component> {
  const guard = guardOf(cluster);
  await guard?.ensure();
  repairSysctls(forwardingSysctlsV4, setSysctl);
  return firewallReconciler(cluster, nodeOf(cluster), guard);
}
