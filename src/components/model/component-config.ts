// Reads component configuration files, such as a KubeletConfiguration, and converts their fields to
// the equivalent flags.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { ParseOptions } from "../../api/config/documents.ts";
import { optionalText, takesBooleans } from "../../api/options/option.ts";
import { kebabCase, type Options } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { applyMergePatch } from "../../api/patch/merge.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { problemsIn, withUsageError } from "./flag-errors.ts";

export interface ConfigKind extends ParseOptions {
  kind: string;
  apiVersion: string;
  /**
   * Maps field paths to flag names that can't be derived from the path, such as
   * "authentication.anonymous.enabled" to "anonymous-auth".
   */
  flags: Readonly<Record<string, string>>;
  /** Fields without a flag, which the command reads itself with `parseConfig`. */
  fieldsWithoutFlag?: readonly string[];
  /** Whether a field has no effect because of another, as do the sections of other proxy modes. */
  isInactive?(path: string, config: Readonly<Record<string, unknown>>): boolean;
  /** Returns the configuration with the fields that upstream derives from others. */
  withImpliedFields?(config: Readonly<Record<string, unknown>>): object;
  /** The fields that --write-config-to writes. Without them, the command has no such flag. */
  writtenFields?: readonly string[];
  /** The command takes --config-dir. */
  dropIns?: boolean;
}

export const configFlag = (kind: string) =>
  optionalText(
    "FILE",
    `${kind} file, or a file with one flag per line, such as "v: 2"; command-line flags take precedence`,
  );

export const configDirFlag = optionalText(
  "DIR",
  "directory of drop-in *.conf files, merged into --config in alphabetical order",
);

export interface ConfigFlags {
  /** Unparsed values by flag name. */
  values: Map<string, string>;
  /** Where each value is written, such as "maxPods in kubelet.yaml", by flag name. */
  origins: Map<string, string>;
  warnings: string[];
}

/** The problem of an invalid value, if any. It names the field: the user wrote no such flag. */
export function fieldProblems(
  [name, text]: readonly [flag: string, text: string],
  { origins }: ConfigFlags,
  flags: Options,
): string[] {
  const flag = flags[name]!;
  const subject = `${origins.get(name)}: invalid value ${JSON.stringify(text)}`;
  return problemsIn(() => withUsageError(subject, () => flag.parse(text)));
}

/** Yields fields by path. Skips empty values and "0s", which upstream replaces with defaults. */
function* fields(
  value: object,
  known: (path: string) => boolean,
  prefix = "",
): Generator<[path: string, value: unknown]> {
  for (const [name, inner] of Object.entries(value)) {
    const path = prefix + name;
    if (inner === null || inner === "" || inner === "0s") continue;
    if (typeof inner !== "object") yield [path, inner];
    else if (Object.keys(inner).length === 0) continue;
    else if (Array.isArray(inner) || known(path)) yield [path, inner];
    else yield* fields(inner, known, `${path}.`);
  }
}

const hasBoolean = (value: unknown): boolean =>
  typeof value === "boolean" ||
  (typeof value === "object" && value !== null && Object.values(value).some(hasBoolean));

/** Formats a field's value in flag syntax. */
function toFlagValue(value: unknown): string {
  if (Array.isArray(value))
    return value.map((v) => (typeof v === "object" ? formatItem(v) : String(v))).join(",");
  if (typeof value !== "object" || value === null) return String(value);
  return Object.entries(value)
    .map(([k, v]) => `${k}=${String(v)}`)
    .join(",");
}

interface ListItem {
  key?: string;
  value?: string;
  effect?: string;
  priority?: number;
  shutdownGracePeriodSeconds?: number;
  numaNode?: number;
  limits?: object;
  filePattern?: string;
  verbosity?: number;
}

/** Formats a NUMA memory reservation, a shutdown grace period by priority, a vmodule or a taint. */
function formatItem(value: ListItem): string {
  if (value.filePattern) return `${value.filePattern}=${value.verbosity ?? 0}`;
  if (value.limits) return `${value.numaNode ?? 0}:${toFlagValue(value.limits)}`;
  if (value.shutdownGracePeriodSeconds !== undefined)
    return `${value.priority ?? 0}=${value.shutdownGracePeriodSeconds}`;
  return `${value.key ?? ""}=${value.value ?? ""}:${value.effect ?? ""}`;
}

/**
 * Parses a configuration file and returns its fields. Throws a UsageError if the file has the wrong
 * kind or apiVersion.
 */
export async function parseConfig(
  file: string,
  configKind: Pick<ConfigKind, "kind" | "apiVersion" | "allowDuplicates">,
  flag = "config",
): Promise<Record<string, unknown>> {
  const invalid = (why: string) => new UsageError(`--${flag} ${file}: ${why}`);
  let config: Record<string, unknown>;
  try {
    const { parseDocument } = await import("../../api/config/documents.ts");
    config = parseDocument(readTextFile(file), configKind) as Record<string, unknown>;
  } catch (error) {
    throw invalid((error as Error).message);
  }
  const { kind, apiVersion, ...rest } = config ?? {};
  if (kind !== configKind.kind || apiVersion !== configKind.apiVersion)
    throw invalid(`must be a ${configKind.kind} of ${configKind.apiVersion}`);
  return rest;
}

function dropInsOf(dir: string): string[] {
  try {
    const found = readdirSync(dir, { recursive: true, withFileTypes: true }).filter(
      (entry) => !entry.isDirectory(),
    );
    return found
      .flatMap(({ parentPath, name }) => (name.endsWith(".conf") ? [join(parentPath, name)] : []))
      .sort();
  } catch (error) {
    throw new UsageError(`--config-dir ${dir}: ${(error as Error).message}`);
  }
}

/**
 * @param dir holds drop-in files, each applied as a JSON merge patch
 * @throws UsageError for a file of another kind, or an invalid value
 */
export async function readConfig(
  file: string | undefined,
  configKind: ConfigKind,
  flags: Options,
  dir?: string,
): Promise<ConfigFlags> {
  let rest = file ? await parseConfig(file, configKind) : {};
  for (const dropIn of dir ? dropInsOf(dir) : []) {
    rest = applyMergePatch(
      rest,
      await parseConfig(dropIn, configKind, "config-dir"),
    ) as typeof rest;
  }
  return flagsOfConfig(rest, configKind, flags, [file, dir].filter(Boolean).join(" or "));
}

export const flagOfField = ({ flags }: ConfigKind, path: string): string =>
  flags[path] ?? kebabCase(path.replaceAll(".", "-"));

/** @param source names the configuration in messages */
export function flagsOfConfig(
  config: object,
  configKind: ConfigKind,
  flags: Options,
  source: string,
): ConfigFlags {
  const rest = Object.fromEntries(
    Object.entries(configKind.withImpliedFields?.({ ...config }) ?? config).filter(
      ([name]) => !configKind.fieldsWithoutFlag?.includes(name),
    ),
  );
  const flagOf = (path: string): string => flagOfField(configKind, path);
  const values = new Map<string, string>();
  const origins = new Map<string, string>();
  const warnings: string[] = [];
  for (const [path, value] of fields(rest, (p) => flagOf(p) in flags)) {
    if (configKind.isInactive?.(path, rest)) continue;
    const flag = flags[flagOf(path)];
    // Generated files list every field, with 0 for unset ones.
    const isUnset = Number(value) === 0 && (!flag || (flag.hidden && typeof value !== "boolean"));
    if (isUnset) continue;
    // Otherwise `clusterDomain: no` would be the domain "false".
    if (flag && !flag.hidden && hasBoolean(value) && !takesBooleans(flagOf(path), flag))
      throw new UsageError(
        `${path} in ${source}: must not be a boolean; put a string such as "no" or "on" in quotes`,
      );
    if (!flag) {
      warnings.push(`${path} of ${source} is ignored: kubun has no such setting`);
      continue;
    }
    values.set(flagOf(path), toFlagValue(value));
    origins.set(flagOf(path), `${path} in ${source}`);
  }
  return { values, origins, warnings };
}
