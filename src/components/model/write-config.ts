// --write-config-to: writes a component's flags as its configuration file.
import { writeFileSync } from "node:fs";
import { formatDuration } from "../../api/codec/time.ts";
import { encodeYaml } from "../../api/codec/yaml.ts";
import type { Option } from "../../api/options/option.ts";
import type { Options } from "../../api/options/settings.ts";
import { type ConfigKind, flagOfField, parseConfig } from "./component-config.ts";
import { withUsageError } from "./flag-errors.ts";

type Fields = Record<string, unknown>;

const NANOS_PER_MS = 1e6;

function fieldValue({ placeholder }: Option<unknown>, value: unknown): unknown {
  if (placeholder === "DURATION") return formatDuration((value as number) * NANOS_PER_MS);
  // This one list is a string in the file.
  return placeholder === "CIDR" && Array.isArray(value) ? value.join() : value;
}

/** @throws UsageError if the file cannot be written */
export async function writeConfig(
  file: string,
  config: ConfigKind,
  flags: Options,
  values: Readonly<Fields>,
): Promise<void> {
  const { apiVersion, kind, writtenFields = [], fieldsWithoutFlag = [] } = config;
  const read = values.config ? await parseConfig(values.config as string, config) : {};
  const document: Fields = { apiVersion, kind };
  for (const field of fieldsWithoutFlag) if (field in read) document[field] = read[field];
  for (const path of writtenFields) {
    const flag = flagOfField(config, path);
    if (values[flag] === undefined) continue;
    const [first, second] = path.split(".") as [string, string?];
    const value = fieldValue(flags[flag]!, values[flag]);
    document[first] = second ? { ...(document[first] as Fields), [second]: value } : value;
  }
  withUsageError("--write-config-to", () => writeFileSync(file, encodeYaml(document)));
}
