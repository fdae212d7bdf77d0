// Translates the components' flags and configuration fields one at a time, so that an error names
// its field path in kind's file.
import { isIP, isIPv6 } from "node:net";
import { controlPlaneGatesOption } from "../../../api/features/option.ts";
import { metricsPorts } from "../../../api/rules/metrics-ports.ts";
import {
  type ComponentFlags,
  expandConfig,
  resolveArguments,
  splitArgument,
} from "../../components/model/arguments.ts";
import { isNotEnforced } from "../../components/model/unused-flags.ts";
import type { SpecDraft } from "./draft.ts";
import { checkApis, checkGates } from "./features.ts";
import { setProxyMode } from "./networking.ts";
import type { FieldChange } from "./patched-document.ts";

/**
 * Arguments that are dropped silently, because kubun already behaves that way. Matched against
 * "COMPONENT FLAG=VALUE".
 */
const implied: readonly RegExp[] = [
  /^(apiserver|controller-manager|scheduler) bind-address=(0\.0\.0\.0|::)$/,
  /^scheduler bind-address=::1$/,
  /^apiserver service-account-(signing-)?key-file=\/etc\/kubernetes\/pki\/sa\.(key|pub)$/,
  /^\S+ (client-ca|root-ca|cluster-signing-(cert|key))-file=\/etc\/kubernetes\/pki\/ca\.(crt|key)$/,
];

/**
 * Flags that are ignored with a warning: kubun sets them itself, and they make no difference to
 * clients and workloads.
 */
const ignored: readonly [flag: RegExp, why: string][] = [
  [/^v$/, "all components log with the verbosity of the command's -v"],
  [/^leader-elect-/, "leader election has upstream's defaults"],
  [/^cgroup-(driver|root)$/, "each node has a cgroup of its own"],
];

const defaultPorts: Readonly<Record<string, number>> = {
  "metrics-bind-address": metricsPorts["kube-proxy"],
  "healthz-bind-address": 10256,
};

/** Converts a patched `extraArgs` entry to "flag=value" arguments. */
export const argumentsOf = ({ path, value }: FieldChange): string[] =>
  [value].flat().map((item) => `${path.at(-1)}=${item}`);

/**
 * Converts a patched KubeletConfiguration or KubeProxyConfiguration field to "flag=value"
 * arguments.
 */
export const argumentsOfField = (
  component: ComponentFlags,
  { path, value }: FieldChange,
): Promise<string[]> =>
  expandConfig(component, [], { [path[0]!]: value }, () => {
    throw new Error("kubun has no such setting");
  });

/**
 * Returns the argument for kubun's component, or undefined if it needs none. Throws for one that is
 * invalid or not supported.
 */
export async function translateArgument(
  component: ComponentFlags,
  rawArgument: string,
  fieldPath: string,
  draft: SpecDraft,
): Promise<string | undefined> {
  const [flag, value = ""] = splitArgument(rawArgument);
  if (implied.some((pattern) => pattern.test(`${component.name} ${rawArgument}`))) return undefined;
  if (flag === "proxy-mode") return void setProxyMode(draft, value, fieldPath);
  if (flag === "cluster-domain") return void draft.set("clusterDomain", value, fieldPath);
  const [, why] = ignored.find(([pattern]) => pattern.test(flag)) ?? [];
  if (why) return void draft.warn(fieldPath, `ignored: ${why}`);

  if (flag === "feature-gates") checkGates(controlPlaneGatesOption.parse(value), draft);
  if (flag === "runtime-config") await checkApis(value, draft);
  const port = component.name === "proxy" && isIP(value) !== 0 && defaultPorts[flag];
  const argument = port ? `${flag}=${isIPv6(value) ? `[${value}]` : value}:${port}` : rawArgument;
  const isUnused = flag in component.unused;
  await resolveArguments(component, [argument], draft.values, (warning) => {
    if (isNotEnforced(warning)) throw new Error(warning);
    if (isUnused) draft.warn(fieldPath, warning);
  });
  return isUnused ? undefined : argument;
}
