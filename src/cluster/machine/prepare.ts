// Prepares a machine for the pods of a node, whether `up` or `join` starts it.

import { mkdirSync } from "node:fs";
import { familyOf } from "../../api/rules/ip.ts";
import { anyoneTo, whenMarked } from "../../network/firewall/chains.ts";
import type { FirewallReconciler } from "../../network/firewall/reconciler.ts";
import type { Guard } from "../../network/guard/guard.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import { serviceLink } from "../../proxy/userspace-names.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { hasIPv6 } from "../model/dual-stack.ts";
import { publishesGateway } from "../model/ingress-ports.ts";
import { firstNodeAddress, nodeHome, proxyTable } from "../model/node-layout.ts";
import { remedy } from "../model/remedy.ts";
import type { Progress } from "../processes/progress.ts";
import { type BridgedNode, desiredBridgeConfig } from "./bridge.ts";
import { delegateCgroupRoot } from "./cgroup-root.ts";
import { mountRuntimeFs } from "./runtime-fs.ts";
import { applicableSysctls, forwardingSysctlsV4, repairSysctls, setSysctl } from "./sysctls.ts";
import { anyTransitGuard, transitTables } from "./transit.ts";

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
 * Allows the cluster's interfaces in the host firewall, and restores rules, routes and sysctls that
 * other programs change.
 */
export async function firewallReconciler(
  cluster: ClusterFile,
  links: readonly string[],
  node: BridgedNode | undefined,
  guard: Guard | undefined,
  ensureOtherTables?: () => Promise<void>,
): Promise<FirewallReconciler> {
  const { FirewallReconciler } = await import("../../network/firewall/reconciler.ts");
  const tag = proxyTable(cluster.id);
  const isUserspace = cluster.proxyMode === "userspace";
  const transitGuard = (isUserspace ? anyTransitGuard : transitTables)(hasIPv6(cluster));
  const peers = isUserspace ? [...links, serviceLink(tag)] : links;
  const ensure = async (): Promise<void> => {
    await guard?.ensure();
    await transitGuard.ensure();
    await ensureOtherTables?.();
  };
  // The gateway's Services lead to it through the input hook, unlike to a pod.
  const gateway =
    (cluster.loadBalancerAddress || publishesGateway(cluster)) && !isUserspace
      ? [...new Set([firstNodeAddress(cluster), ...(guard?.settings?.nodeAddresses ?? [])])]
          .filter((ip) => familyOf(ip) === familyOf(cluster.serviceCidr))
          .map(anyoneTo)
      : [];
  return new FirewallReconciler(tag, guard ? [...peers, ...gateway].map(whenMarked) : peers, {
    repair: () => repairSysctls(forwardingSysctlsV4, setSysctl),
    linkConfig: node && desiredBridgeConfig(cluster, node),
    tables: { ensure },
  });
}
