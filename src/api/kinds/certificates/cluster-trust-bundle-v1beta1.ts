import { clusterTrustBundle } from "./cluster-trust-bundle.ts";

export const clusterTrustBundleV1beta1: typeof clusterTrustBundle = {
  ...clusterTrustBundle,
  replaced: { deprecatedSince: "1.37", namesReplacement: true },
};
