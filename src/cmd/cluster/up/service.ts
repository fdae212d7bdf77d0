// The flags of `kubun install up`, for a service that runs in another directory.
import { kebabCase } from "../../../api/options/settings.ts";
import { checkServiceSpec } from "../../../cluster/lifecycle/checks.ts";
import {
  checkLaterServiceStart,
  checkServiceStart,
} from "../../../cluster/lifecycle/service/checks.ts";
import { workingDirOf } from "../../../cluster/lifecycle/service/service.ts";
import type { DataDir } from "../../../cluster/model/data-dir.ts";
import { settingRows } from "../../../cluster/model/spec.ts";
import { absolutePath } from "../../../cluster/model/stored-path.ts";
import { flagOf } from "../../../cluster/spec/changes.ts";
import { mapSpecPaths } from "../../../cluster/spec/files.ts";
import { clusterToStart } from "../../model/find-cluster.ts";
import type { FlagSource } from "../../model/flag-file.ts";
import type { RawFlagValues } from "../../model/flags.ts";
import { reporter } from "./report.ts";
import { withName, withSpecValues } from "./request.ts";
import { readSpecFile } from "./spec-file.ts";

const absolute = (path: string): string => absolutePath(".", path);

/** Makes the paths in component arguments absolute. */
export async function withAbsoluteArguments(texts: RawFlagValues): Promise<RawFlagValues> {
  const result = new Map(texts);
  for (const [key, { flag = kebabCase(key), placeholder, parse }] of settingRows) {
    const args = placeholder === "FLAG=VALUE" ? texts.get(flag)?.flatMap(parse) : undefined;
    if (args?.length)
      result.set(
        flag,
        Object.values(await mapSpecPaths({ [key]: args }, absolute)).flat() as string[],
      );
  }
  return result;
}

export async function flagsForService(texts: RawFlagValues): Promise<RawFlagValues> {
  const [config] = texts.get("config") ?? [];
  // Clear the saved or default flag of each field that the ClusterSpec file sets, because flags
  // take precedence over the file.
  const inFile = config ? [...(await readSpecFile(config)).sourceLocations.keys()] : [];
  return new Map([
    ...inFile.map((key) => [flagOf(key), []] as const),
    ...(await withAbsoluteArguments(texts)),
  ]);
}

/** The existing cluster that the flags or KUBUN_CLUSTER name, which the service is to run. */
export async function adoptedCluster(texts: RawFlagValues): Promise<DataDir | undefined> {
  const [config, flag, path] = ["config", "name", "data-dir"].map((name) => texts.get(name)?.[0]);
  const name = flag ?? (config && (await readSpecFile(config)).values.name);
  if (!name && !path && !process.env.KUBUN_CLUSTER) return undefined;
  const { dir } = clusterToStart({ name, "data-dir": path });
  return dir.read() && dir;
}

/**
 * Throws a UsageError for the flags of a settings file that `up` would refuse.
 *
 * @param startsNow false if the service starts later, perhaps on another machine, so that this
 *   machine is not checked
 */
export function checkService(
  flagSource: FlagSource,
  dataDir: DataDir,
  startsNow: boolean,
): Promise<void> {
  return withSpecValues(
    flagSource,
    async (request) => {
      checkServiceSpec(request);
      if (!startsNow)
        return (await checkLaterServiceStart(dataDir, request)).forEach(reporter.warn);
      const { dir, name } = clusterToStart({ name: request.name, "data-dir": dataDir.path });
      (await checkServiceStart(dir, withName(request, name))).forEach(reporter.warn);
    },
    workingDirOf("up"),
  );
}
