// The run-time checks of the library's options.
import type { OptionRules } from "../client/check-arguments.ts";
import type { WaitOptions } from "../client/wait-for.ts";
import type { ClusterOptions } from "./backend.ts";

export const clusterOptionRules: OptionRules<ClusterOptions> = {
  types: {
    nodes: "number",
    simulated: "boolean",
    stages: "array",
    strict: "boolean",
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
  },
};

export const waitOptionRules: OptionRules<WaitOptions> = {
  types: { namespace: "string", timeout: "number", signal: "object" },
};
