// The controller manager's flags that work both in its own command and inside a cluster.

import { type FeatureGates, gatesOf } from "../../api/features/gates.ts";
import { emulatedVersion } from "../../api/features/option.ts";
import { bool, list } from "../../api/options/option.ts";
import { flagsOf } from "../../api/options/settings.ts";
import { managerOptions } from "../../controllers/framework/settings.ts";
import { enabledControllers, unimplementedWarnings } from "../../controllers/table.ts";
import {
  type ComponentFlags,
  clusterManagedFlag,
  resolveArguments,
  type Warn,
  withFieldInErrors,
} from "../model/arguments.ts";
import type { FeatureSpec } from "../model/features.ts";
import { withUsageError } from "../model/flag-errors.ts";
import { portOptions } from "../model/port-settings.ts";
import { standaloneOnlyFlags } from "../model/shared-process.ts";
import { forFlags, ignoredFlag } from "../model/unused-flags.ts";
import { unusedManagerFlags } from "./upstream.ts";

const signingFiles = [
  "",
  "kubelet-serving-",
  "kubelet-client-",
  "kube-apiserver-client-",
  "legacy-unknown-",
].map((signer) => `cluster-signing-${signer}cert-file cluster-signing-${signer}key-file`);

export const controllerManagerFlags = {
  name: "controller-manager",
  flags: {
    ...flagsOf(portOptions),
    "emulated-version": emulatedVersion,
    controllers: list(
      "NAMES",
      ["*"],
      "controllers to run: '*' for all that are on by default, 'name' to enable one, '-name' to disable one",
    ),
    "use-service-account-credentials": bool(
      false,
      "run each controller with its own service account in kube-system",
    ),
  },
  settings: managerOptions,
  unused: unusedManagerFlags,
  managed: {
    ...standaloneOnlyFlags,
    "allocate-node-cidrs": clusterManagedFlag(
      "nodes always get their pod CIDRs from --pod-cidr",
      "true",
    ),
    "cluster-cidr": clusterManagedFlag("use --pod-cidr of 'kubun up'"),
    "service-cluster-ip-range": clusterManagedFlag("use --service-cidr of 'kubun up'"),
    "node-cidr-mask-size": clusterManagedFlag("each node gets a /24", "0", "24"),
    "node-cidr-mask-size-ipv4": ignoredFlag("each node of this cluster gets a /24", "0", "24"),
    "node-cidr-mask-size-ipv6": ignoredFlag("each node of this cluster gets a /64", "0", "64"),
    ...forFlags(
      `root-ca-file service-account-private-key-file ${signingFiles.join(" ")}`,
      clusterManagedFlag("its keys and certificates are in DATA-DIR/pki"),
    ),
  },
} satisfies ComponentFlags;

/** Throws a UsageError if --controllers contains an unknown controller name. */
export function checkControllers(
  controllers: readonly string[],
  gates: FeatureGates,
  warn: Warn,
): void {
  unimplementedWarnings(controllers, gates).forEach(warn);
  withUsageError("invalid value for flag --controllers", () => enabledControllers(controllers));
}

/** Converts --controller-manager-arg to options. Throws a UsageError that names the argument. */
export function configureControllers(args: readonly string[], cluster: FeatureSpec, warn: Warn) {
  return withFieldInErrors(controllerManagerFlags, async () => {
    const { values, overrides, settings } = await resolveArguments(
      controllerManagerFlags,
      args,
      cluster,
      warn,
    );
    checkControllers(values.controllers, gatesOf(settings), warn);
    return {
      ...settings,
      controllers: values.controllers,
      useServiceAccountCredentials: overrides["use-service-account-credentials"],
    };
  });
}
