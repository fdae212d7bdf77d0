import type { ComponentStatus } from "../../platform/component.ts";
import { isNotEnforced } from "../components/model/unused-flags.ts";
import { hasKubeadmFiles } from "../kubeadm/node.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type Problem, problem } from "../model/problems.ts";
import { hasComponentArguments, type SpecSettings } from "../model/spec.ts";
import type { FeatureSpec } from "../model/upgrade.ts";

export async function restrictionProblems(
  spec: SpecSettings & FeatureSpec,
  dataDir: string,
): Promise<Problem[]> {
  if (!hasComponentArguments(spec) && Object.keys(spec.featureGates ?? {}).length === 0) return [];
  const { flagWarnings } = await import("../components/warnings.ts");
  return (await flagWarnings(spec, dataDir))
    .filter(isNotEnforced)
    .map((warning) => problem("RestrictionNotEnforced", warning));
}

/** The control plane of a kind cluster reports those of its manifests, in place of the spec's. */
export async function clusterRestrictionProblems(
  dir: { path: string },
  cluster: ClusterFile,
  components: readonly ComponentStatus[],
): Promise<Problem[]> {
  if (!hasKubeadmFiles(dir, cluster)) return restrictionProblems(cluster, dir.path);
  const ofNodes = { ...cluster, apiServerArgs: [], controllerManagerArgs: [], schedulerArgs: [] };
  const warnings = components.flatMap(({ name, unenforced = [] }) =>
    unenforced.map((warning) => `${name.replace(/^kube-/, "")}: ${warning}`),
  );
  return [
    ...(await restrictionProblems(ofNodes, dir.path)),
    ...Array.from(new Set(warnings), (warning) => problem("RestrictionNotEnforced", warning)),
  ];
}
