// The flags of `kubun install up`, for a service that runs in another directory.
import { dashed } from "../../api/options/settings.ts";
import { defaultNetworks } from "../../cluster/machine/choose-networks.ts";
import { givenSettings, type SettingTable } from "../../cluster/model/setting-changes.ts";
import type { ClusterSpec } from "../../cluster/model/spec.ts";
import { absolutePath } from "../../cluster/model/stored-path.ts";
import { checkArguments } from "../../cluster/spec/check.ts";
import { mapSpecPaths } from "../../cluster/spec/files.ts";
import { settingRows } from "../../cluster/spec/table.ts";
import type { Said } from "../model/flag-file.ts";
import { type FlagTexts, parseFlags } from "../model/flags.ts";
import { allFlags } from "./fields.ts";
import { readSpecFile, withSpecFile } from "./spec-file.ts";

const absolute = (path: string): string => absolutePath(".", path);

async function check({ values, given }: Said): Promise<void> {
  const featureGates = values["feature-gates"] as ClusterSpec["featureGates"];
  const settings = await mapSpecPaths(givenSettings(settingRows, values, given), absolute);
  await checkArguments({ ...defaultNetworks, clusterDomain: "", featureGates, ...settings }, ".");
}

/** Makes the paths in component arguments absolute. */
export async function withAbsoluteArguments(texts: FlagTexts): Promise<FlagTexts> {
  const result = new Map(texts);
  for (const [key, { flag = dashed(key), placeholder, parse }] of Object.entries(settingRows as SettingTable)) {
    const args = placeholder === "FLAG=VALUE" ? texts.get(flag)?.flatMap(parse) : undefined;
    if (args?.length) result.set(flag, Object.values(await mapSpecPaths({ [key]: args }, absolute)).flat() as string[]);
  }
  return result;
}

/** Throws a UsageError for arguments or a ClusterSpec that `up` would refuse. */
export async function flagsForService(texts: FlagTexts): Promise<FlagTexts> {
  const argv = [...texts].flatMap(([name, each]) => each.map((text) => `--${name}=${text}`));
  const line = parseFlags({ name: "up", flags: allFlags }, argv);
  await (line.values.config ? withSpecFile(line.values.config as string, line, check) : check(line));
  // What an earlier installation saved, and its defaults, would take precedence over the file.
  const inFile = line.values.config ? [...(await readSpecFile(line.values.config as string)).places.keys()] : [];
  return new Map([...inFile.map((flag) => [flag, []] as const), ...(await withAbsoluteArguments(texts))]);
}
