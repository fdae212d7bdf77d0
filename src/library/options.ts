// The run-time checks of the library's options.

import { deepEqual } from "../api/equal.ts";
import { checkArgument, type OptionRules } from "../client/check-arguments.ts";
import type { WaitOptions } from "../client/wait-for.ts";
import type { ClusterOptions } from "./backend.ts";

export const clusterOptionRules: OptionRules<ClusterOptions> = {
  types: {
    nodes: "number",
    simulated: "boolean",
    args: "array",
    stages: "array",
    strict: "boolean",
    skipSimulatedWebhooks: "boolean",
    from: "string",
    podCidr: "string",
    serviceCidr: "string",
    kubernetesVersion: "string",
    featureGates: "object",
    apiServerArgs: "array",
    controllerManagerArgs: "array",
    schedulerArgs: "array",
    schedulerConfig: "object",
    disable: "array",
    simulatedNodes: "number",
    strictNodes: "boolean",
    apiserverArg: ["string", "array"],
    controllerManagerArg: ["string", "array"],
    schedulerArg: ["string", "array"],
  },
};

/** The options of `Cluster.ingressUrl`. */
export interface IngressUrlOptions extends WaitOptions {
  /** Required if the Ingress has several hosts, or a wildcard. */
  host?: string;
}

export const ingressUrlRules: OptionRules<IngressUrlOptions> = {
  types: { host: "string", namespace: "string", timeout: "number", signal: "object" },
  isClosed: true,
};

/** The options of `Cluster.serviceUrl`. */
export interface ServiceUrlOptions {
  /** Default "default". */
  namespace?: string;
  /** The name or number of the Service's port. Required if it has several. */
  port?: number | string;
}

export const serviceUrlRules: OptionRules<ServiceUrlOptions> = {
  types: { namespace: "string", port: ["number", "string"] },
  isClosed: true,
};

/** The options whose flag of `kubun up` has another name, by that name. */
const optionsByFlag: Readonly<Record<string, keyof ClusterOptions>> = {
  simulatedNodes: "nodes",
  strictNodes: "strict",
  apiserverArg: "apiServerArgs",
  controllerManagerArg: "controllerManagerArgs",
  schedulerArg: "schedulerArgs",
};

/**
 * Renames the options that have their flag's name, in camel case or with dashes.
 * @throws TypeError if an option has different values under two names
 */
export function withOwnNames<Options extends object>(given: Options): Options {
  checkArgument("Cluster.start", "options", given, "object");
  const options: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(given)) {
    const flag = name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
    if (!Object.hasOwn(clusterOptionRules.types, flag)) {
      options[name] = value;
      continue;
    }
    if (value === undefined) continue;
    const own = optionsByFlag[flag] ?? flag;
    const converted = flag.endsWith("Arg") && typeof value === "string" ? [value] : value;
    if (own in options && !deepEqual(options[own], converted))
      throw new TypeError(`Cluster.start: ${own} is also set under its flag's name: give only one`);
    options[own] = converted;
    if (flag === "simulatedNodes") options.simulated = true;
  }
  return options as Options;
}
