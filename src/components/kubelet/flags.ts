// The kubelet's flags that work both in its own command and inside a cluster.
import { gatesOf } from "../../api/features/gates.ts";
import { integer, text } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { readProviders } from "../../kubelet/images/provider-config.ts";
import { CredentialProviders } from "../../kubelet/images/providers.ts";
import { kubeletOptions } from "../../kubelet/settings.ts";
import { SysctlAllowlist } from "../../pod/sysctls.ts";
import {
  type ComponentFlags,
  clusterManagedFlag,
  resolveArguments,
  sharedVerbosityFlag,
  type Warn,
  withFieldInErrors,
} from "../model/arguments.ts";
import type { FeatureSpec } from "../model/features.ts";
import { withUsageError } from "../model/flag-errors.ts";
import { checkNodeLabel } from "../model/node-labels.ts";
import { forFlags } from "../model/unused-flags.ts";
import { managedProcessFlags } from "./process.ts";
import { kubeletConfig, unusedKubeletFlags } from "./upstream.ts";

const flags = {
  "image-credential-provider-config": text(
    "PATH",
    "",
    "CredentialProviderConfig file, or a directory of them, for plugins that supply registry credentials",
  ),
  "image-credential-provider-bin-dir": text(
    "DIR",
    "",
    "directory of the image credential provider plugins",
  ),
  "pod-logs-dir": text("DIR", "/var/log/pods", "directory for container logs"),
  port: integer("N", 10250, "HTTPS port of the kubelet API", [1, 65535]),
};

export const kubeletFlags = {
  name: "kubelet",
  flags,
  settings: kubeletOptions,
  unused: unusedKubeletFlags,
  config: kubeletConfig,
  managed: {
    ...sharedVerbosityFlag,
    ...managedProcessFlags,
    ...forFlags(
      "kubeconfig bootstrap-kubeconfig tls-cert-file tls-private-key-file cert-dir client-ca-file",
      clusterManagedFlag("each node gets its certificates from the cluster's CA"),
    ),
    ...forFlags(
      "rotate-certificates rotate-server-certificates",
      clusterManagedFlag("a node's certificates are always renewed", "true"),
    ),
    "hostname-override": clusterManagedFlag("use --node-name"),
    ...forFlags("node-ip address", clusterManagedFlag("use --node-ip")),
    ...forFlags(
      "healthz-bind-address healthz-port",
      clusterManagedFlag("'kubun status' shows the kubelet's health"),
    ),
    ...forFlags("cleanup purge", clusterManagedFlag("use 'kubun down'", "false")),
    "register-with-taints": clusterManagedFlag("use --node-taint"),
    "register-node": clusterManagedFlag("every node registers itself", "true"),
    "container-runtime-endpoint": clusterManagedFlag(
      "use --container-runtime-endpoint of 'kubun up'",
    ),
    "root-dir": clusterManagedFlag("use --data-dir"),
    "cluster-domain": clusterManagedFlag("use --cluster-domain of 'kubun up'"),
    "pod-cidr": clusterManagedFlag("use --pod-cidr of 'kubun up'"),
    "cgroup-root": clusterManagedFlag(
      "each node has a cgroup of its own, by which 'kubun down' finds its pods",
    ),
  },
} satisfies ComponentFlags;

export function credentialProvidersOf(o: Settings<typeof flags>): CredentialProviders {
  const config = o["image-credential-provider-config"];
  return new CredentialProviders(
    config ? readProviders(config, o["image-credential-provider-bin-dir"]) : [],
  );
}

/**
 * Converts --kubelet-arg to options. Throws a UsageError that names the argument.
 * @param args the result of `expandConfig`, in which a `config` argument has been replaced by
 *   individual flags
 */
export function configureKubelet(args: readonly string[], cluster: FeatureSpec, warn: Warn) {
  return withFieldInErrors(kubeletFlags, async () => {
    const { values, overrides, settings } = await resolveArguments(
      kubeletFlags,
      args,
      cluster,
      warn,
    );
    for (const label of Object.entries(settings.nodeLabels ?? {}))
      withUsageError("--node-labels", () => checkNodeLabel(label.join("=")));
    withUsageError(
      "--allowed-unsafe-sysctls",
      () => new SysctlAllowlist(settings.allowedUnsafeSysctls ?? [], gatesOf(settings)),
    );
    const podLogs = overrides["pod-logs-dir"] ? { podLogsDir: overrides["pod-logs-dir"] } : {};
    return {
      options: { ...settings, ...podLogs, credentialProviders: credentialProvidersOf(values) },
      port: values.port,
    };
  });
}
