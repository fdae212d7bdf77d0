// Flags of the controller manager and the scheduler that work only when they run as separate
// processes.
import { clusterManagedFlag, sharedVerbosityFlag } from "./arguments.ts";
import { forFlags, ignoredBoolean, ignoredFlag, type UnusedFlags } from "./unused-flags.ts";

/** The API server has these too. */
export const clusterListenerFlags: UnusedFlags = {
  "tls-sni-cert-key": clusterManagedFlag("add names to its certificate with --tls-san"),
  "permit-port-sharing": ignoredBoolean("a cluster has one process for each port", "false"),
};

export const standaloneOnlyFlags: UnusedFlags = {
  ...sharedVerbosityFlag,
  ...clusterListenerFlags,
  ...forFlags(
    "requestheader-allowed-names requestheader-client-ca-file requestheader-extra-headers-prefix requestheader-group-headers " +
      "requestheader-uid-headers requestheader-username-headers",
    ignoredFlag("in a cluster, this port takes no user from a proxy's headers"),
  ),
  ...forFlags(
    "authentication-skip-lookup authentication-tolerate-lookup-failure",
    ignoredBoolean("the port has the cluster's CA without a lookup", "true"),
  ),
  "leader-elect-resource-lock": clusterManagedFlag("it always holds a Lease", "leases"),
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
