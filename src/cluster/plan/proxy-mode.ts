// Chooses kube-proxy's mode for a start, from the probe of the machine.
import { UsageError } from "../../api/options/usage-error.ts";
import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import type { NodeFacts } from "../doctor/node-facts.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import { refusalToFallBack } from "../model/policy-record.ts";
import type { ClusterSpec } from "../model/spec.ts";
import type { Observations } from "./facts.ts";

type NetworkFacts = Pick<NodeFacts, "nftablesError" | "bridgeNetfilter" | "hasOwnCni">;

export interface ProxyModeInputs {
  facts: NetworkFacts;
  /** The value of --proxy-mode, if the user gave one. */
  requested: ProxyMode | undefined;
  network: ClusterSpec["network"];
  hasEnforcedPolicies: boolean;
  allowsUnenforcedPolicies: boolean;
}

export const NO_BRIDGE_NETFILTER = "the kernel module br_netfilter cannot be loaded";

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

export const proxyModeInputs = (
  spec: ClusterSpec,
  node: Observations["node"],
): ProxyModeInputs => ({
  facts: node,
  requested: node.requestedProxyMode,
  network: spec.network,
  hasEnforcedPolicies: node.hasEnforcedPolicies,
  allowsUnenforcedPolicies: spec.allowUnenforcedPolicies === true,
});

/** Whether the API may have policies, which no file here records. */
export const mayHavePolicies = (cluster: ClusterFile): boolean =>
  cluster.proxyMode === "userspace"
    ? cluster.mustCheckPolicies === true || cluster.allowUnenforcedPolicies === true
    : cluster.server !== undefined ||
      cluster.restoredFrom !== undefined ||
      roleOf(cluster) !== "first";
