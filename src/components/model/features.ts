import type { Features } from "../../api/features/gates.ts";
import type { GateOverrides } from "../../api/features/option.ts";
import { type KubernetesVersion, UNRECORDED_VERSION } from "../../api/version.ts";

/** The part of a spec, or of the settings published for nodes, that selects features. */
export interface FeatureSpec {
  kubernetesVersion?: KubernetesVersion | undefined;
  featureGates?: GateOverrides | undefined;
}

export const versionOf = (cluster: FeatureSpec | undefined): KubernetesVersion =>
  cluster?.kubernetesVersion ?? UNRECORDED_VERSION;

/** The version and the feature gates of a cluster's components. */
export const clusterFeatures = (spec: FeatureSpec): Features => ({
  kubernetesVersion: versionOf(spec),
  featureGates: spec.featureGates,
});
