// Flags of the controller manager and the scheduler that work only when they run as separate processes.
import { managed, verbosityIsShared } from "./arguments.ts";
import { each, ignoredFlag, type UnusedFlags } from "./unused-flags.ts";

export const standaloneOnlyFlags: UnusedFlags = {
  ...verbosityIsShared,
  ...each("kubeconfig master", managed("the component calls the API server in the same process")),
  ...each(
    "bind-address secure-port tls-cert-file tls-private-key-file cert-dir",
    managed("metrics are served on upstream's port unless you give --disable metrics-endpoints"),
  ),
  ...each("authentication-kubeconfig authorization-kubeconfig", ignoredFlag("the port always asks the cluster's own API server")),
  "leader-elect": managed("replicas always elect a leader, and a single control plane does not", "true", "false"),
  ...each(
    "leader-elect-lease-duration leader-elect-renew-deadline leader-elect-retry-period leader-elect-resource-name leader-elect-resource-namespace",
    managed("leader election has upstream's defaults"),
  ),
};
