// Reads flags from the command line, ETCD_… variables or a file, with etcd's precedence.

import { isObject } from "../../api/equal.ts";
import type { Options } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { logger } from "../../platform/log.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { withUsageError } from "../model/flag-errors.ts";
import { checkUnused } from "../model/unused-flags.ts";
import { type EtcdFlagValues, etcdFlags, renamedFlags } from "./flags.ts";
import { unusedEtcdFlags } from "./unused.ts";

type ExplicitFlags = ReadonlyMap<string, unknown>;

export interface Settings {
  readonly values: EtcdFlagValues;
  /** The flags that any source set explicitly. */
  readonly given: ReadonlySet<string>;
  /** Logged once the log outputs are configured. */
  readonly warnings: readonly string[];
}

/** Flags without an environment variable. */
const flagsWithoutEnvVar = new Set(["v", "version"]);
const envVarName = (flag: string) => `ETCD_${flag.toUpperCase().replaceAll("-", "_")}`;

/**
 * Reads the settings from the command line, the environment or the configuration file.
 * @throws UsageError
 */
export async function readSettings(
  flagValues: Record<string, unknown>,
  given: ReadonlySet<string>,
  env: NodeJS.ProcessEnv,
): Promise<Settings> {
  const warnings: string[] = [];
  const fromCommandLine: ExplicitFlags = new Map(
    [...given].map((name) => [name, flagValues[name]]),
  );
  const file = (flagValues["config-file"] as string | undefined) || env[envVarName("config-file")];
  if (file) {
    logger("etcd").info(
      "Loading server configuration from file; flags and environment variables are ignored",
      { path: file },
    );
    return toSettings(await readConfigFile(file, warnings), warnings);
  }
  return toSettings(
    new Map([...fromCommandLine, ...readEnvironment(env, given, warnings)]),
    warnings,
  );
}

function toSettings(given: Map<string, unknown>, warnings: string[]): Settings {
  for (const [old, current] of Object.entries(renamedFlags)) {
    if (given.has(old)) given.set(current, given.get(old));
  }
  warnings.push(...checkUnused(unusedEtcdFlags, (name) => given.get(name)));
  const fallbacks = Object.entries(etcdFlags as Options).map(
    ([name, flag]) => [name, flag.fallback] as const,
  );
  const values = Object.fromEntries([...fallbacks, ...given]) as unknown as EtcdFlagValues;
  return { values, given: new Set(given.keys()), warnings };
}

function parse(name: string, text: string, where: string): unknown {
  const subject = `invalid value ${JSON.stringify(text)} for ${where}`;
  return withUsageError(subject, () => etcdFlags[name]!.parse(text));
}

function readEnvironment(
  env: NodeJS.ProcessEnv,
  given: ReadonlySet<string>,
  warnings: string[],
): Map<string, unknown> {
  const found = new Map<string, unknown>();
  const names = new Map(
    Object.keys(etcdFlags).flatMap((name) =>
      flagsWithoutEnvVar.has(name) ? [] : [[envVarName(name), name] as const],
    ),
  );
  for (const [variable, text] of Object.entries(env)) {
    if (!variable.startsWith("ETCD_") || !text) continue;
    const name = names.get(variable);
    if (!name) warnings.push(`unrecognized environment variable ${variable}=${text}`);
    else if (given.has(name)) {
      const how = "(either unset environment variable or disable flag)";
      throw new UsageError(
        `conflicting environment variable "${variable}" is shadowed by corresponding command-line flag ${how}`,
      );
    } else found.set(name, parse(name, text, variable));
  }
  return found;
}

/** Maps the keys of each file section to flag names. */
const sections: Record<string, (key: string) => string> = {
  "client-transport-security": (key) =>
    key === "allowed-hostname" ? "client-cert-allowed-hostname" : key,
  "peer-transport-security": (key) =>
    key.startsWith("allowed-") ? `peer-cert-${key}` : `peer-${key}`,
};

async function readConfigFile(path: string, warnings: string[]): Promise<Map<string, unknown>> {
  const { parseDocument } = await import("../../api/config/documents.ts");
  const document: unknown = withUsageError(`--config-file ${path}`, () =>
    parseDocument(readTextFile(path), { allowDuplicates: true }),
  );
  if (document === undefined) return new Map();
  if (!isObject(document)) throw new UsageError(`--config-file ${path}: not a map`);
  const found = new Map<string, unknown>();
  for (const [key, value] of Object.entries(document).flatMap(([key, value]) =>
    flattenSection(path, key, value),
  )) {
    const text = textOf(key, value);
    if (text === undefined) continue;
    if (etcdFlags[key] && !flagsWithoutEnvVar.has(key))
      found.set(key, parse(key, text, `${key} in ${path}`));
    else warnings.push(`unrecognized key ${key} in ${path}`);
  }
  return found;
}

function flattenSection(path: string, key: string, value: unknown): [string, unknown][] {
  const toFlagName = sections[key];
  if (!toFlagName || value === null) return [[key, value]];
  if (!isObject(value)) throw new UsageError(`--config-file ${path}: invalid ${key}`);
  return Object.entries(value).map(([inner, v]) => [toFlagName(inner), v]);
}

/** Converts a value to flag syntax. Undefined if it is empty. */
function textOf(key: string, value: unknown): string | undefined {
  if (value === null || value === undefined || value === "") return undefined;
  if (Array.isArray(value)) return value.join(",");
  if (typeof value === "object") return JSON.stringify(value);
  // As in etcd, a numeric duration is in nanoseconds. A string such as "5s" is also accepted.
  return typeof value === "number" && etcdFlags[key]?.placeholder === "DURATION"
    ? `${value}ns`
    : String(value);
}
