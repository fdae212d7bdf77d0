// Opens kube-controller-manager from its flags, for its command and for its manifest.

import { gatesOf } from "../../api/features/gates.ts";
import { bool, optionalText } from "../../api/options/option.ts";
import { settingsOf } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { managerOptions } from "../../controllers/framework/settings.ts";
import { logger } from "../../platform/log.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { clientFlags } from "../model/client-flags.ts";
import { type ComponentDefinition, type ResolvedFlags, unpaired } from "../model/definition.ts";
import { checkFlags } from "../model/flag-errors.ts";
import { readNamedFile } from "../model/flag-file.ts";
import { verbosity } from "../model/parse-flags.ts";
import {
  connect,
  type ElectedComponent,
  type ElectedHost,
  leaderFlags,
  openElected,
} from "../serving/elected.ts";
import { secureFlags } from "../serving/secure-port.ts";
import { checkControllers, controllerManagerFlags } from "./flags.ts";
import { type ControllerOptions, openControllerManager } from "./open.ts";
import { signerCaLookup, signingFlags, unpairedSigningFlags } from "./signing-flags.ts";
import { unusedManagerFlags } from "./upstream.ts";

const NAME = "kube-controller-manager";

export const controllerManagerDefinition = {
  name: "controller-manager",
  flags: {
    ...clientFlags,
    ...controllerManagerFlags.flags,
    ...leaderFlags(NAME),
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
    ...secureFlags(NAME),
    v: verbosity,
  },
  settings: managerOptions,
  unused: unusedManagerFlags,
} satisfies ComponentDefinition;

export interface ControllerManagerHost extends ElectedHost {
  /** Adds what only a cluster has. Called for each term as leader. */
  complete?(options: ControllerOptions): ControllerOptions;
}

/** @throws UsageError for an invalid flag or file */
export async function controllerManagerFromFlags(
  flags: ResolvedFlags<typeof controllerManagerDefinition.flags>,
  host: ControllerManagerHost,
): Promise<ElectedComponent> {
  const { values: o } = flags;
  const settings = settingsOf(managerOptions, o);
  checkFlags([
    o["allocate-node-cidrs"] &&
      !settings.clusterCidr &&
      "--allocate-node-cidrs needs --cluster-cidr",
    o["secure-port"] > 0 && unpaired(o, "tls-cert-file", "tls-private-key-file"),
    ...unpairedSigningFlags(o),
  ]);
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
  const gates = gatesOf(settings);
  checkControllers(o.controllers, gates, (warning) => logger(NAME).warn(warning));
  const { config, transport, transportAs } = await connect(NAME, o, gates.version, host);
  const options: ControllerOptions = {
    transport,
    ...(o["use-service-account-credentials"] && { transportAs }),
    controllers: gates.has("TokenControllerAlwaysRuns")
      ? [...o.controllers, "serviceaccount-token-controller"]
      : o.controllers,
    rootCaPem: rootCaPem || config.ca,
    tokenKeyPem,
    deleteHostPath: removeTree,
    signingCaOf: signerCaLookup(o),
    ...settings,
    clusterCidr: o["allocate-node-cidrs"] ? settings.clusterCidr : "",
  };
  const create = await openControllerManager(() => host.complete?.(options) ?? options);
  return openElected(flags, host, transport, create);
}

/** Reads the PEM file that a flag names. Throws a UsageError if it has other content. */
function readPem(
  flag: string,
  file: string | undefined,
  kind: RegExp,
  what: string,
): string | undefined {
  if (!file) return undefined;
  const pem = readNamedFile(flag, file);
  if (!kind.test(pem)) throw new UsageError(`--${flag}: ${file} contains no PEM ${what}`);
  return pem;
}
