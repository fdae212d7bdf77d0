export { clusterTrustBundle as clusterTrustBundleV1beta1 } from "./cluster-trust-bundle.ts";
