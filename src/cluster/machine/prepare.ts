// Prepares a machine for the pods of a node, whether `up` or `join` starts it.

import { mkdirSync } from "node:fs";
import { dropsInput } from "../../network/firewall/chains.ts";
import type { FirewallReconciler } from "../../network/firewall/reconciler.ts";
import type { Guard } from "../../network/guard/guard.ts";
import { openingsOf } from "../../network/model/openings.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { machineFirewallTag, nodeHome, proxyTable } from "../model/node-layout.ts";
import { remedy } from "../model/remedy.ts";
import type { Progress } from "../processes/progress.ts";
import { type BridgedNode, desiredBridgeConfig } from "./bridge.ts";
import { delegateCgroupRoot } from "./cgroup-root.ts";
import { mountRuntimeFs } from "./runtime-fs.ts";
import { applicableSysctls, forwardingSysctlsV4, repairSysctls, setSysctl } from "./sysctls.ts";

/** Prepares the kernel and the file system, before anything else is changed. */
export async function prepareForPods(
  dir: DataDir,
  cluster: ClusterFile,
  network: PodNetwork,
  progress: Progress,
): Promise<void> {
  for (const [key, value] of Object.entries(applicableSysctls(cluster, network.sysctls)))
    if (key.startsWith("net/bridge/")) setSysctl(key, value);
  delegateCgroupRoot();
  const inMemory = await mountRuntimeFs(dir);
  if (inMemory)
    progress.step({
      name: "image storage",
      state: "ready",
      note: `in memory until ${remedy("down")}: ${inMemory}`,
      took: 0,
    });
  // `down` finds a node and its resources by this directory.
  mkdirSync(nodeHome(dir, cluster, 0).dir, { recursive: true, mode: 0o700 });
}

/**
 * Opens the machine's firewall for what the guard's model says, and restores rules, routes and
 * sysctls that other programs change. Without a guard, there is no firewall either.
 */
export async function firewallReconciler(
  cluster: ClusterFile,
  node: BridgedNode | undefined,
  guard: Guard | undefined,
  ensureOtherTables?: () => Promise<void>,
): Promise<FirewallReconciler> {
  const { FirewallReconciler } = await import("../../network/firewall/reconciler.ts");
  const { Firewall } = await import("../../network/firewall/firewall.ts");
  let hasOldRules = guard?.settings?.isUpgraded;
  const ensure = async (): Promise<void> => {
    await guard?.ensure();
    // They would stay ahead of the rules that the user appends.
    if (hasOldRules) await new Firewall(proxyTable(cluster.id)).removeRules();
    hasOldRules = false;
    await ensureOtherTables?.();
  };
  const firewall = new Firewall(machineFirewallTag(cluster.id));
  return new FirewallReconciler(firewall, () => openingsOf(guard?.models ?? []), {
    onSynced: () => guard?.recordFirewall(firewall.lastChains.find(dropsInput)?.title),
    // If the user has turned forwarding off, the guard must know before it is on again.
    async repair() {
      if (guard?.isStale()) await guard.ensure();
      return repairSysctls(forwardingSysctlsV4, setSysctl);
    },
    linkConfig: node && desiredBridgeConfig(cluster, node),
    tables: { ensure },
  });
}
