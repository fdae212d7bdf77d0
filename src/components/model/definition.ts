// A component's whole command line. Its command and its static pod manifest both read it here, and
// pass the result to the component's `open`.

import type { Features } from "../../api/features/gates.ts";
import type { GateOverrides } from "../../api/features/option.ts";
import {
  type FlagValues,
  flagsByField,
  flagsOf,
  flagValues,
  type Options,
  type Settings,
} from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { logger } from "../../platform/log.ts";
import {
  type ConfigFlags,
  type ConfigKind,
  configDirFlag,
  configFlag,
  fieldProblems,
  readConfig,
} from "./component-config.ts";
import { checkFlags } from "./flag-errors.ts";
import { gateWarnings } from "./gate-warnings.ts";
import { type GivenFlags, mergeFlagSources, parseFlags, type Syntax } from "./parse-flags.ts";
import type { processFlags } from "./process-flags.ts";
import { checkUnused, refusalsOf, type UnusedFlags, unusedFlags } from "./unused-flags.ts";

export interface ComponentDefinition<F extends Options = Options> {
  /** The name of the component's command. */
  readonly name: string;
  readonly flags: F;
  readonly settings?: Options | undefined;
  /** Upstream's flags that this component does not implement. */
  readonly unused: UnusedFlags;
  /** The kind of configuration file that --config accepts. */
  readonly config?: ConfigKind | undefined;
}

export interface ResolvedFlags<F extends Options = Options> {
  /** The value of every flag, from the command line, the configuration file or its default. */
  values: Settings<F>;
  /** The flags of the command line. */
  given: ReadonlySet<string>;
  /** The values of the implemented flags, for /flagz. */
  texts: FlagValues;
}

const implementedFlagsOf = ({ flags, settings = {} }: ComponentDefinition): Options => ({
  ...flagsOf(settings),
  ...flags,
});

export function allFlagsOf(definition: ComponentDefinition): Options {
  const { unused, config } = definition;
  return {
    ...unusedFlags(unused),
    ...implementedFlagsOf(definition),
    ...(config && { config: configFlag(config.kind) }),
    ...(config?.dropIns && { "config-dir": configDirFlag }),
  };
}

/** @throws UsageError if two flags name different versions */
export function featuresIn({ values, given }: GivenFlags): Features {
  const emulated = values["emulated-version"];
  if (emulated && given.has("kubernetes-version") && emulated !== values["kubernetes-version"])
    throw new UsageError(
      "--emulated-version and --kubernetes-version differ: give only one of them",
    );
  return {
    kubernetesVersion: (emulated || values["kubernetes-version"]) as KubernetesVersion,
    featureGates: values["feature-gates"] as GateOverrides | undefined,
  };
}

/** Reads --config and --config-dir as flags. Undefined if neither is set. */
export async function configOf(
  definition: ComponentDefinition,
  { values }: GivenFlags,
): Promise<ConfigFlags | undefined> {
  const { config, settings = {} } = definition;
  const file = values.config as string | undefined;
  const dir = values["config-dir"] as string | undefined;
  if (!config || !(file || dir)) return undefined;
  const kind = { ...config, flags: { ...config.flags, ...flagsByField(settings) } };
  return readConfig(file, kind, allFlagsOf(definition), dir);
}

async function mergeConfig(
  definition: ComponentDefinition,
  commandLine: GivenFlags,
): Promise<{ values: Record<string, unknown>; warnings: string[]; problems: string[] }> {
  const config = await configOf(definition, commandLine);
  const refusalsIn = (values: GivenFlags["values"]): string[] =>
    refusalsOf(definition.unused, (flag) => values[flag]);
  if (!config) {
    const values = { ...commandLine.values };
    return { values, warnings: [], problems: refusalsIn(values) };
  }
  const { name } = definition;
  const flags = allFlagsOf(definition);
  const fields = [...config.values].filter(
    ([flag]) => !commandLine.given.has(flag) || flags[flag]!.mergesWithConfig,
  );
  const problems: string[] = [];
  const words: string[] = [];
  for (const field of fields) {
    const found = fieldProblems(field, config, flags);
    problems.push(...found);
    if (found.length === 0) words.push(`--${field.join("=")}`);
  }
  const { values } = mergeFlagSources(flags, commandLine, parseFlags({ name, flags }, words));
  return { values, warnings: config.warnings, problems: [...problems, ...refusalsIn(values)] };
}

/** The component's command line for `parseAllFlags`. */
export const syntaxOf = (definition: ComponentDefinition): Syntax => ({
  name: definition.name,
  flags: allFlagsOf(definition),
  problemsOf: (commandLine) =>
    mergeConfig(definition, commandLine).then(
      ({ problems }) => problems,
      (error: Error) => [error.message],
    ),
});

/**
 * Merges the configuration file into the command line. Logs the warnings, and returns them too.
 * @param setUpLog called before the first warning is logged
 * @throws UsageError for an invalid file, or a flag that is not supported
 */
export async function resolveFlags<F extends Options>(
  definition: ComponentDefinition<F>,
  commandLine: GivenFlags,
  setUpLog?: (values: Settings<typeof processFlags>) => void,
): Promise<ResolvedFlags<F> & { warnings: string[] }> {
  const { name, unused } = definition;
  const { given } = commandLine;
  const { values, warnings, problems } = await mergeConfig(definition, commandLine);
  checkFlags(problems);
  setUpLog?.(values as Settings<typeof processFlags>);
  const features = featuresIn({ values, given });
  values["kubernetes-version"] = features.kubernetesVersion;
  const implemented = implementedFlagsOf(definition);
  if ("feature-gates" in implemented) warnings.push(...(await gateWarnings([name], features)));
  warnings.push(...checkUnused(unused, (flag) => values[flag]));
  for (const warning of warnings) logger(name === "kubelet" ? name : `kube-${name}`).warn(warning);
  return { values: values as Settings<F>, given, texts: flagValues(implemented, values), warnings };
}

/** The problem, if only one of two flags that belong together is set. */
export const unpaired = <V extends object>(
  values: V,
  a: keyof V & string,
  b: keyof V & string,
): string | false => !values[a] !== !values[b] && `--${a} and --${b} must be set together`;
