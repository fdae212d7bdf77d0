import { resolve } from "node:path";
import type { FeatureSpec } from "../../components/model/features.ts";
import {
  copyOf,
  digestOf,
  ignoredEditOf,
  originalOf,
  type SpecDir,
} from "../../components/model/paths.ts";
import { isNotEnforced } from "../../components/model/unused-flags.ts";
import type { ComponentStatus } from "../../platform/component.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { distributionOf, withFlagRules } from "../model/distribution.ts";
import { type Problem, problem } from "../model/problems.ts";
import { hasComponentArguments, type SpecSettings } from "../model/spec.ts";
import { pathsOf } from "../spec/files.ts";

export async function restrictionProblems(
  spec: SpecSettings & FeatureSpec,
  dir: SpecDir,
): Promise<Problem[]> {
  if (!hasComponentArguments(spec) && Object.keys(spec.featureGates ?? {}).length === 0) return [];
  const { flagWarnings } = await import("../spec/flag-warnings.ts");
  return (await flagWarnings(await withFlagRules(spec), dir))
    .filter(isNotEnforced)
    .map((warning) => problem("RestrictionNotEnforced", warning));
}

/** Warns of each file whose edit the cluster does not use. */
async function rejectedEditProblems(spec: SpecSettings, dir: SpecDir): Promise<Problem[]> {
  return (await pathsOf(spec, "input"))
    .filter((path) => ignoredEditOf(path, dir))
    .filter((path) => digestOf(originalOf(path, dir.path)) !== digestOf(copyOf(path, dir.path)))
    .map((path) => ({
      ...problem("EditIgnored", "", `${resolve(dir.path, path)} has an edit that was not applied`),
      remedy: "correct the file if it needs that, and repeat its argument to 'up'",
    }));
}

/** A control plane of static pods reports those of its manifests, in place of the spec's. */
export async function clusterRestrictionProblems(
  dir: SpecDir,
  cluster: ClusterFile,
  components: readonly ComponentStatus[],
): Promise<Problem[]> {
  const edits = await rejectedEditProblems(cluster, dir);
  if (!(await distributionOf(cluster)).controlPlane(dir).readsManifests)
    return [...edits, ...(await restrictionProblems(cluster, dir))];
  const ofNodes = { ...cluster, apiServerArgs: [], controllerManagerArgs: [], schedulerArgs: [] };
  const warnings = components.flatMap(({ name, unenforced = [] }) =>
    unenforced.map((warning) => `${name.replace(/^kube-/, "")}: ${warning}`),
  );
  return [
    ...edits,
    ...(await restrictionProblems(ofNodes, dir)),
    ...Array.from(new Set(warnings), (warning) => problem("RestrictionNotEnforced", warning)),
  ];
}
