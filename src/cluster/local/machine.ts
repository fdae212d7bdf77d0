// What the node of a local cluster changes on the machine. It has the names and the layout of a
// node of `up`, so that `down` finds all of it.
import { existsSync, mkdirSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { calicoNetwork } from "../../calico/pod-network.ts";
import { bridge, bridgeName } from "../../network/bridge.ts";
import { FirewallReconciler } from "../../network/firewall/reconciler.ts";
import { Nft } from "../../network/nft.ts";
import { StaticTables } from "../../network/static-tables.ts";
import type { NftTableId } from "../../network/table.ts";
import type { Component } from "../../platform/component.ts";
import { nftablesGeneration } from "../../platform/linux/nft-generation.ts";
import { preflight } from "../doctor/preflight.ts";
import { type BridgedNode, desiredBridgeConfig, ensurePodBridge } from "../machine/bridge.ts";
import { checkNetworks } from "../machine/choose-networks.ts";
import { cidrsUsedOnMachine } from "../machine/claims.ts";
import { lockNetworkAllocation, recordClusterAllocation } from "../machine/neighbours.ts";
import { prepareForPods } from "../machine/prepare.ts";
import { enableRuntimeFs } from "../machine/runtime-fs.ts";
import { shareMounts } from "../machine/shared-mounts.ts";
import { forwardingSysctlsV4, procFile, repairSysctls, setSysctl } from "../machine/sysctls.ts";
import { transitTables } from "../machine/transit.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import {
  firstNodeAddress,
  firstPodCidrs,
  localGuardTable,
  machineFirewallTag,
} from "../model/node-layout.ts";
import { Checklist } from "../progress/checklist.ts";
import { type LocalCluster, lockDirectory } from "./directory.ts";
import { say } from "./parts.ts";

const nodeOf = (cluster: ClusterFile): BridgedNode => ({
  address: firstNodeAddress(cluster),
  podCidrs: firstPodCidrs(cluster),
});

/** The pod network may be chosen later. Flannel has no links besides the bridge. */
const linksOf = ({ id }: ClusterFile): string[] => [bridgeName(id), ...calicoNetwork.links(id)];

/**
 * Linux accepts a packet for any of its addresses on any link, so a neighbor with a route would
 * reach the node and its pods. The chain runs after DNAT, and so covers node ports and host ports.
 */
function guardTable(cluster: ClusterFile): StaticTables {
  const id: NftTableId = { family: "ip", name: localGuardTable(cluster.id) };
  const rules = [
    "ct state established,related accept",
    ...["lo", ...linksOf(cluster)].map((link) => `iifname "${link}" accept`),
    `ip daddr ${cluster.podCidr} drop`,
  ];
  const chain = { name: "prerouting", hook: "filter hook prerouting priority filter", rules };
  return new StaticTables(new Nft(), nftablesGeneration, [{ id, base: { chains: [chain] } }]);
}

function reserveNetworks({ dir, cluster }: LocalCluster): void {
  using _ = lockNetworkAllocation();
  for (const note of checkNetworks(cluster, firstPodCidrs(cluster), cidrsUsedOnMachine(cluster.id)))
    say(note);
  recordClusterAllocation(dir.path, cluster);
  // This copies the record to the run directory, for a `down` after the data was deleted.
  dir.write(dir.read()!);
}

/** Checks the machine, and gives the node its address. Each of the node's components calls it. */
export async function prepareMachine(local: LocalCluster): Promise<void> {
  const { dir, cluster } = local;
  mkdirSync(dir.file("node"), { recursive: true, mode: 0o700 });
  using _ = await lockDirectory(dir.file("node"));
  if (!existsSync(procFile(`net/ipv4/conf/${bridgeName(cluster.id)}`))) {
    const facts = await preflight(dir, {
      runtime: "embedded",
      dualStack: false,
      hasOwnCni: false,
      wantsUserspace: false,
    });
    reserveNetworks(local);
    if (facts.overlay) enableRuntimeFs(dir);
  }
  await guardTable(cluster)
    .ensure()
    .catch((error: Error) => {
      throw new UsageError(
        `a node of separate components needs nftables, which 'kubun up' does not: ${error.message}`,
      );
    });
  await ensurePodBridge(cluster, nodeOf(cluster));
}

/** Prepares the kernel for pods. Returns the component that keeps their traffic flowing. */
export async function prepareKernel({ dir, cluster }: LocalCluster): Promise<Component> {
  await prepareForPods(dir, cluster, bridge, new Checklist());
  shareMounts();
  const guards = [guardTable(cluster), transitTables(false)];
  const ensure = (): Promise<unknown> => Promise.all(guards.map((tables) => tables.ensure()));
  const repair = (): string[] => repairSysctls(forwardingSysctlsV4, setSysctl);
  await ensure();
  repair();
  return new FirewallReconciler(machineFirewallTag(cluster.id), linksOf(cluster), {
    repair,
    linkConfig: desiredBridgeConfig(cluster, nodeOf(cluster)),
    tables: { ensure },
  });
}
