// Flags of the controller manager and the scheduler that work only when they run as separate
// processes.
import { clusterManagedFlag, sharedVerbosityFlag } from "./arguments.ts";
import { forFlags, ignoredFlag, type UnusedFlags } from "./unused-flags.ts";

export const standaloneOnlyFlags: UnusedFlags = {
  ...sharedVerbosityFlag,
  ...forFlags(
    "kubeconfig master",
    clusterManagedFlag("the component calls the API server in the same process"),
  ),
  ...forFlags(
    "bind-address secure-port tls-cert-file tls-private-key-file cert-dir",
    clusterManagedFlag(
      "metrics are served on upstream's port unless you give --disable metrics-endpoints",
    ),
  ),
  ...forFlags(
    "authentication-kubeconfig authorization-kubeconfig",
    ignoredFlag("the port always asks the cluster's own API server"),
  ),
  "leader-elect": clusterManagedFlag("the cluster always holds the Lease", "true", "false"),
  ...forFlags(
    "leader-elect-lease-duration leader-elect-renew-deadline leader-elect-retry-period leader-elect-resource-name leader-elect-resource-namespace",
    clusterManagedFlag("leader election has upstream's defaults"),
  ),
};
