// The flags of `kubun install up`, for a service that runs in another directory.
import { dashed } from "../../api/options/settings.ts";
import { settingRows } from "../../cluster/model/spec.ts";
import { specFrom } from "../../cluster/model/spec-values.ts";
import { absolutePath } from "../../cluster/model/stored-path.ts";
import { checkArguments } from "../../cluster/spec/check.ts";
import { mapSpecPaths } from "../../cluster/spec/files.ts";
import { type FlagTexts, parseFlags } from "../model/flags.ts";
import { allFlags, flagOf } from "./flags.ts";
import { withRequest } from "./request.ts";
import { readSpecFile } from "./spec-file.ts";

const absolute = (path: string): string => absolutePath(".", path);

/** Makes the paths in component arguments absolute. */
export async function withAbsoluteArguments(texts: FlagTexts): Promise<FlagTexts> {
  const result = new Map(texts);
  for (const [key, { flag = dashed(key), placeholder, parse }] of settingRows) {
    const args = placeholder === "FLAG=VALUE" ? texts.get(flag)?.flatMap(parse) : undefined;
    if (args?.length) result.set(flag, Object.values(await mapSpecPaths({ [key]: args }, absolute)).flat() as string[]);
  }
  return result;
}

/** Throws a UsageError for arguments or a ClusterSpec that `up` would refuse. */
export async function flagsForService(texts: FlagTexts): Promise<FlagTexts> {
  const argv = [...texts].flatMap(([name, each]) => each.map((text) => `--${name}=${text}`));
  const line = parseFlags({ name: "up", flags: allFlags }, argv);
  await withRequest(line, (request) => checkArguments(specFrom(request), "."));
  // What an earlier installation saved, and its defaults, would take precedence over the file.
  const inFile = line.values.config ? [...(await readSpecFile(line.values.config as string)).places.keys()] : [];
  return new Map([...inFile.map((key) => [flagOf(key), []] as const), ...(await withAbsoluteArguments(texts))]);
}
