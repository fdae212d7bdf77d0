// The flags of `kubun install up`, for a service that runs in another directory.
import { resolve } from "node:path";
import { combineEdits, type ListEdit } from "../../../api/options/list-edit.ts";
import { workingDirOf } from "../../../cluster/lifecycle/service/service.ts";
import { checkNotHalfDeleted } from "../../../cluster/model/change.ts";
import type { DataDir } from "../../../cluster/model/data-dir.ts";
import { settingRows } from "../../../cluster/model/spec.ts";
import { specToValues } from "../../../cluster/model/spec-values.ts";
import { absolutePath } from "../../../cluster/model/stored-path.ts";
import type { StartRequest } from "../../../cluster/plan/facts.ts";
import { flagOf } from "../../../cluster/spec/changes.ts";
import { mapSpecPaths } from "../../../cluster/spec/files.ts";
import { isEditedKey, itemsOf } from "../../../cluster/spec/lists.ts";
import { clusterToInspect, clusterToStart } from "../../model/find-cluster.ts";
import type { FlagSource } from "../../model/flag-file.ts";
import type { RawFlagValues } from "../../model/flags.ts";
import { editFlag } from "./list-flags.ts";
import { withName, withSpecValues } from "./request.ts";
import { readSpecFile } from "./spec-file.ts";

const absolute = (path: string): string => absolutePath(".", path);

/** Turns the texts of lists into their items, with absolute paths. */
export async function withAbsoluteArguments(texts: RawFlagValues): Promise<RawFlagValues> {
  const result = new Map(texts);
  for (const [key, row] of settingRows) {
    const items = isEditedKey(key) && texts.get(flagOf(key))?.flatMap(editFlag(row).parse);
    if (items) result.set(flagOf(key), (await mapSpecPaths({ [key]: items }, absolute))[key]!);
  }
  return result;
}

/**
 * Applies the lists among new flags to those of a service's settings file. Where that has none, and
 * names no ClusterSpec, they apply to the cluster's.
 */
export async function withEarlierItems(
  texts: RawFlagValues,
  readFile: () => Promise<FlagSource>,
  dir: DataDir,
): Promise<RawFlagValues> {
  const keys = settingRows
    .map(([key]) => key)
    .filter((key) => isEditedKey(key) && texts.get(flagOf(key))?.length);
  // The new flags may be the repair of a file that cannot be read.
  if (keys.length === 0) return texts;
  const file = await readFile();
  const hasSpecFile = texts.has("config") || file.given.has("config");
  const stored = hasSpecFile ? undefined : dir.read();
  const saved = await mapSpecPaths(stored ? specToValues(stored) : {}, (path) =>
    resolve(dir.path, path),
  );
  const result = new Map(texts);
  for (const key of keys) {
    const earlier = (file.values[flagOf(key)] as ListEdit | undefined) ?? itemsOf(saved[key]);
    result.set(flagOf(key), [...combineEdits(earlier, texts.get(flagOf(key))!)]);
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
 * Runs `work` with the request in the flags of a settings file. An error about a field of a
 * ClusterSpec gets its line.
 */
export const withServiceRequest = <T>(
  flagSource: FlagSource,
  dataDir: DataDir,
  handOver: "now" | "later",
  work: (request: StartRequest) => Promise<T>,
): Promise<T> =>
  withSpecValues(
    flagSource,
    (settings) => {
      if (handOver === "later") return work({ role: "cluster", settings, handOver });
      const { dir, name } = clusterToInspect({ name: settings.name, "data-dir": dataDir.path });
      checkNotHalfDeleted(dir);
      const file = flagSource.given.has("kubeconfig") && String(flagSource.values.kubeconfig);
      const kubeconfig = file ? resolve(workingDirOf("up"), file) : undefined;
      return work({ role: "cluster", settings: withName(settings, name), handOver, kubeconfig });
    },
    workingDirOf("up"),
  );
