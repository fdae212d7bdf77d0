// Carries out the action "prepare-node".
import type { Family } from "../../api/rules/ip.ts";
import { enableRuntimeFs } from "../machine/runtime-fs.ts";
import { ensureSysctl } from "../machine/sysctls.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { hasIPv6, isIPv6Only } from "../model/dual-stack.ts";
import type { ClusterSpec } from "../model/spec.ts";
import type { Start } from "../plan/intent.ts";
import {
  chooseProxyMode,
  mayHavePolicies,
  NO_BRIDGE_NETFILTER,
  proxyModeInputs,
} from "../plan/proxy-mode.ts";

async function warnWithoutEgress(spec: ClusterSpec, { id }: ClusterFile): Promise<void> {
  const { chooseMasquerade, NO_MASQUERADE } = await import("../../network/masquerade/mod.ts");
  const families: Family[] = isIPv6Only(spec) ? [] : ["IPv4"];
  if (hasIPv6(spec)) families.push("IPv6");
  for (const family of families)
    if (!(await chooseMasquerade({ family, id, tableName: "kubun-probe", prefix: [] })))
      process.stdout.write(`warning: over ${family}, ${NO_MASQUERADE}\n`);
}

/** Loads br_netfilter if it is needed, because only that shows whether the kernel has it. */
export async function prepareNode(dir: DataDir, { spec, answers }: Start): Promise<void> {
  const node = answers.node!;
  if (node.overlay) enableRuntimeFs(dir);
  const inputs = proxyModeInputs(spec, node);
  const lacksModule =
    chooseProxyMode(inputs) === "nftables" &&
    !node.hasOwnCni &&
    !ensureSysctl("net/bridge/bridge-nf-call-iptables");
  const facts = lacksModule ? { ...node, bridgeNetfilter: "absent" as const } : node;
  const mode = chooseProxyMode({ ...inputs, facts });
  const cluster = dir.read()!;
  if (mode === "nftables") {
    if (cluster.proxyMode) dir.set({ proxyMode: undefined, mustCheckPolicies: undefined });
    return;
  }
  const mustCheckPolicies =
    (!inputs.allowsUnenforcedPolicies && mayHavePolicies(cluster)) || undefined;
  dir.set({ proxyMode: mode, mustCheckPolicies });
  if (lacksModule)
    process.stdout.write(
      `warning: ${NO_BRIDGE_NETFILTER}, so kube-proxy runs in userspace mode, and NetworkPolicies are ${inputs.allowsUnenforcedPolicies ? "not enforced" : "refused"}\n`,
    );
  else if (inputs.allowsUnenforcedPolicies)
    process.stdout.write(
      "warning: kube-proxy runs in userspace mode, so NetworkPolicies are not enforced\n",
    );
  await warnWithoutEgress(spec, cluster);
}
