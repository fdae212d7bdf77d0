// What kube-proxy can be told, by upstream's names and with its defaults.
import { kubernetesVersion, nodeGates } from "../api/features/option.ts";
import { duration } from "../api/options/option.ts";

export const proxyOptions = {
  kubernetesVersion,
  featureGates: nodeGates,
  nftablesSyncPeriod: duration(30_000, "interval between checks for changes to the nftables table by other programs"),
  nftablesMinSyncPeriod: duration(100, "minimum interval between updates of the nftables table"),
};
