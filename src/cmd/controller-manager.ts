// `kubun controller-manager`: kube-controller-manager with upstream's flags.

import { readFileSync } from "node:fs";
import { gatesOf } from "../api/features/gates.ts";
import { settingsOf } from "../api/options/settings.ts";
import { userAgentOf } from "../api/version.ts";
import { HttpTransport } from "../client/http.ts";
import { defaultConfig } from "../client/kubeconfig.ts";
import { ServiceAccountTransports } from "../client/service-account.ts";
import {
  checkControllers,
  controllerManagerFlags,
} from "../cluster/components/controller-manager.ts";
import { unusedManagerFlags } from "../cluster/components/upstream/controller-manager.ts";
import { managerOptions } from "../controllers/framework/settings.ts";
import { ControllerManager } from "../controllers/mod.ts";
import { logger, setVerbosity } from "../platform/log.ts";
import { removeTree } from "../platform/remove-tree.ts";
import { componentCommand } from "./component-command.ts";
import { leaderFlags, runAsLeader } from "./leader-election.ts";
import { bool, optionalText, UsageError, verbosity } from "./model/flags.ts";
import { clientFlags } from "./model/shared-flags.ts";
import { runComponent } from "./run-component.ts";
import { secureFlags, serveSecurePort } from "./secure-port.ts";
import { signerCaLookup, signingFlags } from "./signing-flags.ts";

export default componentCommand({
  name: "controller-manager",
  summary: "Runs the Kubernetes controller manager",
  examples: [
    [
      "kubun kube-controller-manager --kubeconfig admin.kubeconfig --allocate-node-cidrs --cluster-cidr 10.244.0.0/16",
      "Run the default controllers and allocate pod CIDRs to nodes",
    ],
  ],
  flags: {
    ...clientFlags,
    ...controllerManagerFlags.flags,
    ...leaderFlags("kube-controller-manager"),
    "allocate-node-cidrs": bool(false, "allocate a pod CIDR from --cluster-cidr to each node"),
    "root-ca-file": optionalText(
      "FILE",
      "CA file published in each namespace as kube-root-ca.crt (default: the CA of the kubeconfig)",
    ),
    "service-account-private-key-file": optionalText(
      "FILE",
      "private key file to sign the tokens in service account Secrets",
    ),
    ...signingFlags,
    ...secureFlags("kube-controller-manager"),
    v: verbosity,
  },
  settings: managerOptions,
  unused: unusedManagerFlags,
  async run(o, _args, given, flags) {
    setVerbosity(o.v);
    const settings = settingsOf(managerOptions, o);
    const rootCaPem = readPem(
      "root-ca-file",
      o["root-ca-file"],
      /-----BEGIN CERTIFICATE-----/,
      "certificate",
    );
    const tokenKeyFlag = "service-account-private-key-file";
    const tokenKeyPem = readPem(
      tokenKeyFlag,
      o[tokenKeyFlag],
      /-----BEGIN .*PRIVATE KEY-----/,
      "private key",
    );
    if (o["allocate-node-cidrs"] && !settings.clusterCidr)
      throw new UsageError("--allocate-node-cidrs needs --cluster-cidr");
    const gates = gatesOf(settings);
    const { controllers } = o;
    checkControllers(controllers, gates, (warning) =>
      logger("kube-controller-manager").warn(warning),
    );
    const config = await defaultConfig(
      o.kubeconfig || undefined,
      o.master ? { server: o.master } : {},
    );
    const transport = new HttpTransport(config, {
      bigInts: true,
      userAgent: userAgentOf("kube-controller-manager", settings.kubernetesVersion),
      stripManagedFields: true,
    });
    const accounts = new ServiceAccountTransports(config, transport, gates.version);
    const manager = new ControllerManager({
      transport,
      ...(o["use-service-account-credentials"]
        ? { transportAs: (account) => accounts.forServiceAccount(account) }
        : {}),
      controllers,
      rootCaPem: rootCaPem || config.ca,
      tokenKeyPem,
      deleteHostPath: removeTree,
      signingCaOf: signerCaLookup(o),
      ...settings,
      clusterCidr: o["allocate-node-cidrs"] ? settings.clusterCidr : "",
    });
    await using _ = await serveSecurePort("kube-controller-manager", o, given, {
      transport,
      componentInfo: () => ({ ...manager.described, flags: () => flags }),
      component: {
        // A standby counts as ready.
        notReady: () => (o["leader-elect"] ? manager.apiProblem() : manager.notReady()),
        metrics: () => manager.metrics.text(),
        nativeHistograms: () => manager.metrics.native,
      },
    });
    try {
      return o["leader-elect"]
        ? await runAsLeader(transport, manager, o)
        : await runComponent(manager);
    } finally {
      accounts.close();
      transport.close();
    }
  },
});

/** Reads the PEM file that a flag names. Throws a UsageError if it has other content. */
function readPem(
  flag: string,
  file: string | undefined,
  kind: RegExp,
  what: string,
): string | undefined {
  if (!file) return undefined;
  let pem: string;
  try {
    pem = readFileSync(file, "utf8");
  } catch (error) {
    throw new UsageError(`--${flag}: ${(error as Error).message}`);
  }
  if (!kind.test(pem)) throw new UsageError(`--${flag}: ${file} contains no PEM ${what}`);
  return pem;
}
