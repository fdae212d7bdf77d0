// The flags of a component that runs inside a cluster, given as NAME=VALUE by --apiserver-arg and
// similar flags. They are parsed and validated by the tables that the component's own command uses.

import type { Features } from "../../api/features/gates.ts";
import type { GateOverrides } from "../../api/features/option.ts";
import { closestMatch } from "../../api/options/nearest.ts";
import { splitPair } from "../../api/options/option.ts";
import {
  flagsByField,
  flagsOf,
  type Options,
  type Settings,
  settingsOf,
} from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import {
  type ConfigKind,
  configDirFlag,
  configFlag,
  fieldProblems,
  flagsOfConfig,
  readConfig,
} from "./component-config.ts";
import { clusterFeatures, type FeatureSpec, versionOf } from "./features.ts";
import { checkFlags, problemsIn } from "./flag-errors.ts";
import { gateWarnings } from "./gate-warnings.ts";
import { meansUnset } from "./parse-flags.ts";
import { ignoredProcessFlags } from "./process-flags.ts";
import { SpecError } from "./spec-error.ts";
import {
  checkUnused,
  refusalsOf,
  rejectedFlag,
  type UnusedFlag,
  type UnusedFlags,
  unusedFlags,
} from "./unused-flags.ts";

export interface ComponentFlags<F extends Options = Options, S extends Options = Options> {
  /** The name of the component's command, and of `--NAME-arg`. */
  readonly name: string;
  /** The flags of the component's command that also work inside a cluster. */
  readonly flags: F;
  readonly settings: S;
  /** Upstream's flags that kubun has no use for. */
  readonly unused: UnusedFlags;
  /** The flags whose values the cluster sets. */
  readonly managed: UnusedFlags;
  readonly config?: ConfigKind;
}

/**
 * Defines a flag that users cannot set, because the cluster controls it.
 * @param advice text for the error message, such as "use --node-name"
 * @param acceptedValues values that are accepted anyway, because they match the cluster's behavior
 */
export const clusterManagedFlag = (advice: string, ...acceptedValues: string[]): UnusedFlag =>
  rejectedFlag(`the cluster sets it; ${advice}`, ...acceptedValues);

export const sharedVerbosityFlag: UnusedFlags = { v: clusterManagedFlag("use -v of 'kubun up'") };

/** Splits "name=value" or "name" into a name and an optional value. Leading dashes are ignored. */
export const splitArgument = (argument: string): [name: string, value: string | undefined] =>
  splitPair(argument.replace(/^--?/, ""));

/**
 * Returns the table of all flags that `--NAME-arg` recognizes for a component, including unused and
 * cluster-managed flags.
 */
export function flagTableOf({ flags, settings, unused, managed, config }: ComponentFlags): Options {
  return {
    ...unusedFlags({ ...ignoredProcessFlags, ...unused }),
    ...flagsOf(settings),
    ...flags,
    ...unusedFlags(managed),
    ...(config ? { config: configFlag(config.kind) } : {}),
    ...(config?.dropIns ? { "config-dir": configDirFlag } : {}),
  };
}

/** The sections of a ClusterSpec that are not named as their component's command. */
const specSections: Readonly<Record<string, string>> = {
  apiserver: "apiServer",
  "controller-manager": "controllerManager",
};

/** Runs `work`, and prefixes its errors with the ClusterSpec field of the component's arguments. */
export async function withFieldInErrors<T>(
  { name }: Pick<ComponentFlags, "name">,
  work: () => Promise<T> | T,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const field = `${specSections[name] ?? name}.args`;
    throw error instanceof UsageError ? new SpecError(`{${field}}: ${error.message}`) : error;
  }
}

/** The message of an error, without the field that `withFieldInErrors` has put before it. */
export const withoutFieldInErrors = (error: Error): string =>
  error instanceof SpecError ? error.message.replace(/^\w+\.args: /, "") : error.message;

/** Returns the arguments' values by flag name, without defaults, and what is wrong with them. */
function parse(
  c: ComponentFlags,
  args: readonly string[],
): { values: Record<string, unknown>; problems: string[] } {
  const table = flagTableOf(c);
  const values: Record<string, unknown> = {};
  const parseOne = ([spelled, rawValue]: ReturnType<typeof splitArgument>): void => {
    const name = spelled.replaceAll("_", "-");
    if (!Object.hasOwn(table, name)) {
      const suggestion = closestMatch(name, Object.keys(table));
      throw new UsageError(
        `unknown flag ${JSON.stringify(name)} (${suggestion ? `did you mean ${suggestion}?` : `see 'kubun ${c.name} --help'`})`,
      );
    }
    const flag = table[name]!;
    const text = rawValue ?? (flag.boolean || name in c.managed ? "true" : undefined);
    if (text === undefined)
      throw new UsageError(`${name} needs a value, as in ${name}=${flag.placeholder}`);
    if (meansUnset(flag, text)) {
      if (!flag.merge) delete values[name];
      return;
    }
    try {
      values[name] =
        flag.merge && name in values
          ? flag.merge(values[name], flag.parse(text))
          : flag.parse(text);
    } catch (error) {
      throw new UsageError(
        `invalid value ${JSON.stringify(text)} for flag --${name}: ${(error as Error).message}`,
      );
    }
  };
  const problems = args.flatMap((each) => problemsIn(() => parseOne(splitArgument(each))));
  return { values, problems };
}

const refusalsIn = (c: ComponentFlags, values: Record<string, unknown>): string[] =>
  refusalsOf({ ...c.unused, ...c.managed }, (name) => values[name]);

export type Warn = (warning: string) => void;

/**
 * Replaces the `config` and `config-dir` arguments with one argument per configuration field.
 * Explicit arguments take precedence.
 * @param inline a component configuration that is embedded in the ClusterSpec instead of a file
 * @param checksFields for a caller that does not translate values before they are parsed
 * @param takenFlags those that the caller applies itself, so that no error lists them as refused
 */
export async function expandConfig(
  c: ComponentFlags,
  args: readonly string[],
  inline: object | undefined,
  warn: Warn,
  { checksFields = false, takenFlags = [] as readonly string[] } = {},
): Promise<string[]> {
  if (!c.config) return [...args];
  const { values, problems } = parse(c, args);
  const [file, dir] = [values.config, values["config-dir"]] as (string | undefined)[];
  if (inline && (file || dir))
    throw new UsageError(`the ClusterSpec has ${c.name}.config already: use either that or a file`);
  const table = flagTableOf(c);
  const kind = { ...c.config, flags: { ...c.config.flags, ...flagsByField(c.settings) } };
  const read = inline
    ? flagsOfConfig(inline, kind, table, `${c.name}.config`)
    : await readConfig(file, kind, table, dir);
  read.warnings.forEach(warn);
  const fields = [...read.values].filter(
    ([name]) => !(name in values) || table[name]!.mergesWithConfig,
  );
  if (checksFields) problems.push(...fields.flatMap((field) => fieldProblems(field, read, table)));
  // Without other problems, the refusals are left to `resolveArguments`.
  if (problems.length > 0) {
    const given = [...fields, ...Object.entries(values)].filter(
      ([name]) => !takenFlags.includes(name),
    );
    checkFlags([...problems, ...refusalsIn(c, Object.fromEntries(given))]);
  }
  return [
    ...fields.map((field) => field.join("=")),
    ...args.filter((arg) => !/^config(-dir)?$/.test(splitArgument(arg)[0])),
  ];
}

export interface FlagRules {
  /** Whether a flag that the cluster sets is accepted, because a file on the node gets it. */
  isFileOnlyFlag?: ((component: ComponentFlags, flag: string) => boolean) | undefined;
}

export interface ResolvedArguments<F extends Options, S extends Options> {
  /** The value of every flag. Flags that the user did not set have upstream's defaults. */
  values: Settings<F>;
  /**
   * Only the flags that the user set. Used for flags whose default comes from the cluster rather
   * than from upstream.
   */
  overrides: Partial<Settings<F>>;
  /** The arguments as the component's settings, plus the version and feature gates. */
  settings: Partial<Settings<S>> & Features;
}

/**
 * @param cluster the cluster-wide Kubernetes version and feature gates. The component's
 *   --feature-gates override the cluster's gates.
 * @throws UsageError for a flag that is unknown, invalid, or not supported inside a cluster
 */
export async function resolveArguments<F extends Options, S extends Options>(
  c: ComponentFlags<F, S>,
  args: readonly string[],
  cluster: FeatureSpec & FlagRules,
  warn: Warn,
): Promise<ResolvedArguments<F, S>> {
  const parsed = args.filter((each) => !cluster.isFileOnlyFlag?.(c, splitArgument(each)[0]));
  const { values: overrides, problems } = parse(c, parsed);
  checkFlags([...problems, ...refusalsIn(c, overrides)]);
  const values = {
    ...Object.fromEntries(
      Object.entries(flagTableOf(c)).map(([name, { fallback }]) => [name, fallback]),
    ),
    ...overrides,
  };
  const unused = { ...ignoredProcessFlags, ...c.unused, ...c.managed };
  checkUnused(unused, (name) => values[name]).forEach(warn);
  for (const flag of ["kubernetes-version", "emulated-version"])
    if (overrides[flag] && overrides[flag] !== versionOf(cluster))
      throw new UsageError(
        `--${flag}=${values[flag]}: the cluster sets it; use --kubernetes-version of 'kubun up'`,
      );
  const featureGates = { ...cluster.featureGates, ...(values["feature-gates"] as GateOverrides) };
  const features = { ...clusterFeatures(cluster), featureGates };
  if (overrides["feature-gates"]) (await gateWarnings([c.name], features)).forEach(warn);
  const set = Object.fromEntries(
    Object.entries(overrides).filter(([name]) => !(name in c.managed)),
  );
  const settings = Object.entries(settingsOf(c.settings, set)).filter(
    ([, value]) => value !== undefined,
  );
  return {
    values: values as Settings<F>,
    overrides: overrides as Partial<Settings<F>>,
    settings: { ...Object.fromEntries(settings), ...features } as Partial<Settings<S>> & Features,
  };
}
