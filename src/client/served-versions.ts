// The collections that a component reads in the beta version until its Kubernetes version has v1.
// Their fields are the same.
import type { FeatureGates } from "../api/features/gates.ts";
import { clusterTrustBundles, deviceTaintRules } from "./resources.ts";

export const trustBundlesIn = (gates: FeatureGates): typeof clusterTrustBundles =>
  gates.has("PodCertificatesV1")
    ? clusterTrustBundles
    : { ...clusterTrustBundles, version: "v1beta1" };

/** Undefined if the cluster has no DeviceTaintRules, or only their alpha version. */
export function taintRulesIn(gates: FeatureGates): typeof deviceTaintRules | undefined {
  if (!gates.enabled("DRADeviceTaintRules") || !gates.has("DeviceTaintRuleV1beta2"))
    return undefined;
  return gates.has("DeviceTaintRuleV1")
    ? deviceTaintRules
    : { ...deviceTaintRules, version: "v1beta2" };
}
