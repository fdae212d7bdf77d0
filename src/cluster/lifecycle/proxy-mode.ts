// Chooses kube-proxy's mode for a start, from the probe of the machine, and records it for the
// cluster's processes.
import { UsageError } from "../../api/options/usage-error.ts";
import type { Family } from "../../api/rules/ip.ts";
import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import type { NodeFacts } from "../doctor/node-facts.ts";
import { ensureSysctl } from "../machine/sysctls.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import { hasIPv6, isIPv6Only } from "../model/dual-stack.ts";
import { hasEnforcedPolicies, refusalToFallBack } from "../model/policy-record.ts";
import type { ClusterSpec } from "../model/spec.ts";

type NetworkFacts = Pick<NodeFacts, "nftablesError" | "bridgeNetfilter" | "hasOwnCni">;

export interface ProxyModeInputs {
  facts: NetworkFacts;
  /** The value of --proxy-mode, if the user gave one. */
  requested: ProxyMode | undefined;
  network: ClusterSpec["network"];
  hasEnforcedPolicies: boolean;
  allowsUnenforcedPolicies: boolean;
}

const NO_BRIDGE_NETFILTER = "the kernel module br_netfilter cannot be loaded";

function whyNotNftables(facts: NetworkFacts): string | undefined {
  if (facts.nftablesError) return `the rules for Services are rejected (${facts.nftablesError})`;
  return facts.bridgeNetfilter === "absent" && !facts.hasOwnCni ? NO_BRIDGE_NETFILTER : undefined;
}

/** Throws a UsageError if the cluster may use neither mode. */
export function chooseProxyMode(inputs: ProxyModeInputs): ProxyMode {
  const { requested, network } = inputs;
  const reason =
    requested === "userspace" ? "kube-proxy's mode is userspace" : whyNotNftables(inputs.facts);
  if (reason === undefined) return "nftables";
  if (requested === "nftables")
    throw new UsageError(
      `kube-proxy's mode is nftables, but ${reason}: remove that setting to use the userspace mode`,
    );
  if (network?.name === "calico")
    throw new UsageError(`Calico needs nftables, but ${reason}: choose another network`);
  if (inputs.hasEnforcedPolicies && !inputs.allowsUnenforcedPolicies)
    throw refusalToFallBack(`has enforced network policies, and ${reason}`);
  return "userspace";
}

/** Reads --proxy-mode from kube-proxy's arguments and configuration files. */
export async function requestedProxyMode(
  dir: DataDir,
  spec: Pick<ClusterSpec, "proxyArgs" | "proxyConfig">,
  cluster = dir.read()?.worker?.settings,
): Promise<ProxyMode | undefined> {
  const shared = cluster?.proxyArgs ?? [];
  if (!spec.proxyArgs?.length && !spec.proxyConfig && shared.length === 0) return undefined;
  const { expandNodeArguments } = await import("../spec/node-arguments.ts");
  const { proxyModeOf } = await import("../../components/proxy/flags.ts");
  const { proxyArgs, proxyConfig } = spec;
  // The check of the spec reports the warnings.
  const own = await expandNodeArguments({ proxyArgs, proxyConfig }, dir, () => undefined);
  return proxyModeOf([...shared, ...(own.proxyArgs ?? [])]);
}

export const proxyModeInputs = async (
  dir: DataDir,
  spec: ClusterSpec,
  facts: NetworkFacts,
  cluster?: ClusterSettings,
): Promise<ProxyModeInputs> => ({
  facts,
  requested: await requestedProxyMode(dir, spec, cluster),
  network: spec.network,
  hasEnforcedPolicies: hasEnforcedPolicies(dir),
  allowsUnenforcedPolicies: spec.allowUnenforcedPolicies === true,
});

async function warnWithoutEgress(spec: ClusterSpec, { id }: ClusterFile): Promise<void> {
  const { chooseMasquerade, NO_MASQUERADE } = await import("../../network/masquerade/mod.ts");
  const families: Family[] = isIPv6Only(spec) ? [] : ["IPv4"];
  if (hasIPv6(spec)) families.push("IPv6");
  for (const family of families)
    if (!(await chooseMasquerade({ family, id, tableName: "kubun-probe", prefix: [] })))
      process.stdout.write(`warning: over ${family}, ${NO_MASQUERADE}\n`);
}

/** Whether the API may have policies, which no file here records. */
export const mayHavePolicies = (cluster: ClusterFile): boolean =>
  cluster.proxyMode === "userspace"
    ? cluster.mustCheckPolicies === true || cluster.allowUnenforcedPolicies === true
    : cluster.server !== undefined ||
      cluster.restoredFrom !== undefined ||
      roleOf(cluster) !== "first";

/** Loads br_netfilter if it is needed, because only that shows whether the kernel has it. */
export async function recordProxyMode(
  dir: DataDir,
  spec: ClusterSpec,
  probed: NetworkFacts,
): Promise<void> {
  const inputs = await proxyModeInputs(dir, spec, probed);
  const lacksModule =
    chooseProxyMode(inputs) === "nftables" &&
    !probed.hasOwnCni &&
    !ensureSysctl("net/bridge/bridge-nf-call-iptables");
  const facts: NetworkFacts = lacksModule ? { ...probed, bridgeNetfilter: "absent" } : probed;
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
