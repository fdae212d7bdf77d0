// The complete commands for a change that `up` refuses to make by itself.
import { resolve } from "node:path";
import { versionOf } from "../../components/model/features.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { isSamePath } from "../../platform/real-path.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { checkNetwork } from "../model/network-choice.ts";
import { clusterSelectorFlag, remedyLine } from "../model/remedy.ts";
import { isService } from "../model/service-variable.ts";
import type { SettingKey, SpecValues } from "../model/spec.ts";
import { isSameValue, specToValues } from "../model/spec-values.ts";
import { namedClusterDir } from "../model/state-dir.ts";
import { isRoot } from "../model/user.ts";
import type { StartRequest } from "../plan/facts.ts";
import type { Start } from "../plan/intent.ts";
import { flagsOfValues, RefusedChange } from "../spec/changes.ts";
import { mapSpecPaths } from "../spec/files.ts";
import { editBetween, isEditedKey, itemsOf } from "../spec/lists.ts";
import { resolveSpec } from "../spec/resolve.ts";
import { resolveContextOf } from "./context.ts";
import { checkSpec } from "./settings.ts";

const keysOf = (values: SpecValues): SettingKey[] => Object.keys(values) as SettingKey[];

export const pickValues = (values: SpecValues, keys: readonly SettingKey[]): SpecValues =>
  Object.fromEntries(keys.map((key) => [key, values[key]]));

/** The values that differ from `base`. */
const difference = (values: SpecValues, base: SpecValues): SpecValues =>
  pickValues(
    values,
    keysOf(values).filter((key) => !isSameValue(key, base[key], values[key])),
  );

/**
 * The request, with those of the cluster's settings that go with it and are not defaults.
 * @throws SpecError if no cluster can have the request
 */
function valuesOfReplacement(dir: DataDir, stored: ClusterFile, request: SpecValues): SpecValues {
  const specOf = (values: SpecValues) =>
    resolveSpec(undefined, values, resolveContextOf(dir, undefined));
  const isValid = (values: SpecValues): boolean => {
    try {
      return Boolean(specOf(values));
    } catch (error) {
      if (error instanceof SpecError) return false;
      throw error;
    }
  };
  const defaults = specToValues(specOf({ name: stored.name }));
  const current = { ...specToValues(stored), kubernetesVersion: versionOf(stored) };
  const own = difference(current, defaults);
  let values = { ...own, ...request };
  if (!isValid(values)) {
    values = request;
    for (const key of keysOf(own)) {
      const candidate = { ...pickValues(own, [key]), ...values };
      if (isValid(candidate)) values = candidate;
    }
    specOf(values);
  }
  return difference(values, defaults);
}

const optionFlags = ({ kubeconfig, owner, verbosity }: StartRequest): string[] => [
  ...(kubeconfig ? [`--kubeconfig=${kubeconfig}`] : []),
  ...(owner ? [`--owner=${owner.uid}:${owner.gid}`] : []),
  ...(verbosity ? [`--v=${verbosity}`] : []),
];

function missingSelector(dir: DataDir, { name }: ClusterFile): string[] {
  if (name === undefined) return [];
  if (clusterSelectorFlag(dir)[0] !== "--name") return [`--name=${name}`];
  return isSamePath(namedClusterDir(name), dir.path) ? [] : [`--data-dir=${dir.path}`];
}

/** The flags that give these values to a cluster, or to a new one. */
async function flagsFor(
  dir: DataDir,
  stored: ClusterFile | undefined,
  values: SpecValues,
): Promise<string[]> {
  const absolute = (path: string): string => resolve(dir.path, path);
  const saved = await mapSpecPaths(stored ? specToValues(stored) : {}, absolute);
  const entries = Object.entries(await mapSpecPaths(values, absolute)).map(([key, value]) => [
    key,
    isEditedKey(key) ? editBetween(itemsOf(saved[key]), itemsOf(value)) : value,
  ]);
  return flagsOfValues(Object.fromEntries(entries));
}

const introductions = {
  exit: "These commands apply it, and keep the pods running",
  stop: "These commands apply it, and restart all pods",
  delete: "These commands delete the cluster with its objects and volumes, and create it again",
} as const;

async function withCommands(
  refusal: RefusedChange,
  dir: DataDir,
  stored: ClusterFile,
  options: StartRequest,
): Promise<SpecError> {
  const request = options.settings;
  const { prerequisite, template } = refusal;
  const deletes = prerequisite === "delete";
  if (deletes && roleOf(stored) !== "first") return refusal;
  const values = deletes
    ? valuesOfReplacement(dir, stored, request)
    : difference(request, specToValues(stored));
  // The commands must not stop the cluster for a start that is known to fail.
  const kept = deletes ? undefined : stored;
  const spec = resolveSpec(
    kept,
    deletes ? { name: stored.name, ...values } : request,
    resolveContextOf(dir, kept, "stopped"),
  );
  await checkSpec(dir, kept, spec, values);
  if (spec.runtime !== "none" && isRoot()) await checkNetwork(spec);
  const flags = await flagsFor(dir, kept, values);
  // One node is the default, so it is no difference, but asking for it ends --control-plane-only.
  if (kept?.runtime === "none" && spec.runtime !== "none" && !values.nodes)
    flags.push(...flagsOfValues({ nodes: spec.nodes }));
  const verb = isService(stored) ? ["install", "up"] : ["up", "--detach"];
  // Once a cluster is deleted, its name no longer leads to its directory, nor the reverse.
  const identity = deletes ? missingSelector(dir, stored) : [];
  const start = remedyLine([...verb, ...flags, ...optionFlags(options), ...identity], dir);
  const kill = `${start.startsWith("sudo ") ? "sudo " : ""}kill ${stored.pid}`;
  const before = {
    // `install` restarts its service.
    exit: isService(stored) ? [] : [kill],
    stop: [remedyLine("down", dir)],
    delete: [remedyLine("down --purge", dir)],
  }[prerequisite];
  const lines = [...before, start].map((line) => `\n  ${line}`).join("");
  return new SpecError(`${template}\nNothing was changed. ${introductions[prerequisite]}:${lines}`);
}

/** Throws for a change that the cluster cannot take as it is, with the commands that make it. */
export async function checkChange(start: Start, dir: DataDir): Promise<void> {
  const stored = start.stored!;
  try {
    if (start.refusedChange) throw start.refusedChange;
    await (await distributionOf(stored)).settings.checkChange(dir, stored, start.spec);
  } catch (error) {
    throw error instanceof RefusedChange
      ? await withCommands(error, dir, stored, start.request)
      : error;
  }
}
